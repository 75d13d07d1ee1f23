# SPDX-License-Identifier: Apache-2.0
"""Records the functions that Transformers runs in place of a GPU's fused kernels as one layer each."""

from __future__ import annotations

import contextlib
import functools
import math
import sys
from collections.abc import Callable, Iterator, Sequence
from typing import Any
from unittest import mock

import torch

from mergewise_export.shapes import layers
from mergewise_export.shapes.fake import tensors_in
from mergewise_export.shapes.gpu_kernels import fuse
from mergewise_export.shapes.layers import Gemm, Layer
from mergewise_export.shapes.recorder import Recorder

# A scan's description takes its arguments. It gives a tensor like the result, the products, and whether the
# function also returns a last state.
_Scan = tuple[torch.Tensor, list[Gemm], bool]


def _in_chunks(values: torch.Tensor, state: int, chunk: int, scores: int) -> list[Gemm]:
    """Each chunk has causal attention with `scores` matrices of scores, and one more product with the state."""
    batch, length, heads, width = values.shape
    count, seen = batch * heads * math.ceil(length / chunk), (chunk + 1) // 2
    return [
        Gemm(chunk, seen, state, scores * count),
        Gemm(chunk, width, seen, count),
        Gemm(chunk, width, state, (scores + 1) * count),
    ]


def _mamba(values: Any, _step: Any, decay: Any, *_: Any, return_last_state: bool = False, **_options: Any) -> _Scan:
    batch, width, length = values.shape
    return values, [Gemm(length, width, decay.shape[-1], batch)], return_last_state


def _mamba2(
    values: Any, _step: Any, _decay: Any, keys: Any, _queries: Any, chunk_size: int, *_: Any, **options: Any
) -> _Scan:
    return values, _in_chunks(values, keys.shape[-1], chunk_size, 1), options.get("return_final_states", False)


def _delta_rule(query: Any, key: Any, value: Any, *_: Any, chunk_size: int = 64, **_options: Any) -> _Scan:
    return value, _in_chunks(value, key.shape[-1], chunk_size, 2), True


_SCANS: dict[str, Callable[..., _Scan]] = {
    "mamba_selective_scan": _mamba,
    "mamba2_chunk_scan": _mamba2,
    "torch_chunk_gated_delta_rule": _delta_rule,
    "chunk_kimi_delta_attention": _delta_rule,
    "rwkv_linear_attention": lambda _decay, _first, _key, value, **_: (value, [], True),
    "_rnn_scan": lambda hidden_states, *_, **_options: (hidden_states, [], True),
}


def _kernel(
    recorder: Recorder, layer: Layer, operands: list[torch.Tensor], like: torch.Tensor, shape: Sequence[int]
) -> torch.Tensor:
    def run() -> tuple[torch.Tensor, list[torch.Tensor]]:
        result = like.new_empty(shape)
        return result.normal_() if recorder.has_values(result) else result, [result]

    return fuse(recorder, layer, operands, run)


def _scan(recorder: Recorder, name: str, /, *args: Any, **options: Any) -> Any:
    like, gemms, has_state = _SCANS[name](*args, **options)
    recorder.assume("Recurrent layers count as fused kernels, such as those of `mamba_ssm` or `fla`.")
    layer = Layer("attention" if gemms else "other", gemms=gemms)
    result = _kernel(recorder, layer, tensors_in([*args, *options.values()]), like, like.shape)
    return (result, None) if has_state else result


def _flash_attention(
    recorder: Recorder, module: Any, query: Any, key: Any, value: Any, *args: Any, **options: Any
) -> Any:
    recorder.assume("Attention takes the time of flash attention, since this model cannot use PyTorch's own.")
    layer = layers.attention(query, value, bool(getattr(module, "is_causal", False)), options.get("sliding_window"))
    # Without flash attention, such a model saves its probabilities in fp32 and in 16 bits, and any capped scores.
    # Those with sinks keep their softmax in 16 bits.
    copies = (2 if hasattr(module, "sinks") else 3) + bool(options.get("softcap"))
    layer.masked = copies * math.prod(query.shape[:-1]) * key.shape[-2]
    learned = [
        one for one in tensors_in([getattr(module, "sinks", None), *args, *options.values()]) if one.requires_grad
    ]
    batch, heads, positions, _ = query.shape
    shape = (batch, positions, heads, value.shape[-1])
    return _kernel(recorder, layer, [query, key, value, *dict.fromkeys(learned)], value, shape), None


@contextlib.contextmanager
def fused_stand_ins(recorder: Recorder) -> Iterator[None]:
    replaced: dict[tuple[Any, str], Any] = {}
    for module in recorder.modules[0].modules():
        if not type(module).__module__.startswith("transformers.models."):
            continue
        code = sys.modules[type(module).__module__]
        for owner, names in ((code, vars(code)), (module, vars(type(module)))):
            replaced |= {(owner, name): functools.partial(_scan, recorder, name) for name in _SCANS if name in names}
        only_flash = getattr(module, "_supports_flash_attn", False) and not module._supports_sdpa
        if only_flash and "eager_attention_forward" in vars(code):
            replaced[code, "eager_attention_forward"] = functools.partial(_flash_attention, recorder)
    with contextlib.ExitStack() as stack:
        for (owner, name), function in replaced.items():
            stack.enter_context(mock.patch.object(owner, name, function))
        yield
