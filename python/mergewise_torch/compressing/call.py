# SPDX-License-Identifier: Apache-2.0
"""Defines compression(), which validates its arguments before the first step and creates the hook's state."""

from __future__ import annotations

import numbers
import warnings

import torch
import torch.distributed as dist

from mergewise_torch import internals
from mergewise_torch.compressing.codec import Codec
from mergewise_torch.compressing.feedback import FeedbackState
from mergewise_torch.compressing.parameters import Parameters
from mergewise_torch.compressing.quantized_state import QuantizedState
from mergewise_torch.compressing.self_check import SelfCheck
from mergewise_torch.compressing.settings import Settings, settings_of
from mergewise_torch.compressing.state import CompressionState
from mergewise_torch.compressing.wrappers import PYTHON_REDUCER, Wrappers
from mergewise_torch.kernels import library
from mergewise_torch.kernels.arguments import COMPRESSED_TYPES
from mergewise_torch.moved import public_names
from mergewise_torch.quantized.devices import has_kernels

VOTES = ("signsgd", "signum")

__getattr__ = public_names(__name__, "compression")


def make_hook(
    model: torch.nn.Module,
    spec: str,
    process_group: dist.ProcessGroup | None,
    scaler: torch.amp.GradScaler | None,
    start: int,
    apart: bool,
    as_optimizer: bool,
    options: dict[str, object],
) -> CompressionState:
    if not isinstance(model, torch.nn.Module):
        raise TypeError(f"the model is a {type(model).__name__}, expected a torch.nn.Module")
    settings = settings_of(spec, apart=apart, **options)
    start, scaler = checked_start(start), enabled_scaler(scaler)
    check_votes(settings, as_optimizer, scaler)
    parameters = Parameters(model)
    if any(map(torch.nn.parameter.is_lazy, parameters.by_name.values())):
        raise ValueError("the model has parameters that are not initialized yet: run one forward pass first")
    if not dist.is_initialized():
        raise ValueError("torch.distributed is not initialized: call init_process_group() before compression()")
    wrappers = Wrappers(model, parameters, checked_group(process_group))
    if wrappers.use_python_reducer():
        raise ValueError(PYTHON_REDUCER)
    return new_state(model, parameters, wrappers, settings, scaler, start)


def new_state(
    model: torch.nn.Module,
    parameters: Parameters,
    wrappers: Wrappers,
    settings: Settings,
    scaler: torch.amp.GradScaler | None,
    start: int,
) -> CompressionState:
    """Returns the state for a compressor, whose caveats it gives as warnings. It starts no collective."""
    group = wrappers.likely_group()
    if settings.id == "none":
        return CompressionState(parameters, settings, wrappers, start)
    if settings.id == "bf16" and torch.__version__ < "2.1" and dist.get_backend(group) == "gloo":
        raise ValueError(
            f"Gloo cannot all-reduce bf16 in PyTorch {torch.__version__}: use 'fp16', or PyTorch 2.1 or later"
        )
    trained = [parameter for parameter in parameters.trained if parameter.dtype in COMPRESSED_TYPES]
    for device in {parameter.device for parameter in trained}:
        (has_kernels if settings.bits else library.check_device)(device)  # The first tells the user if there are none.
    state: CompressionState
    if settings.bits:
        state = QuantizedState(parameters, settings, wrappers, start)
    else:
        codec = Codec(settings, [parameter.shape for parameter in trained], dist.get_world_size(group))
        _warn_if_no_smaller(codec)
        state = (
            FeedbackState(model, parameters, settings, wrappers, start, codec.state_floats, scaler)
            if codec.state_floats
            else CompressionState(parameters, settings, wrappers, start)
        )
    state.self_checks.append(SelfCheck(settings, trained))
    return state


def checked_start(start: object) -> int:
    if isinstance(start, bool) or not isinstance(start, numbers.Integral):
        raise TypeError(f"start is {start!r}, expected a whole number of dense steps")
    if start < 0:
        raise ValueError(f"start is {start}, expected 0 or more dense steps")
    return int(start)


def enabled_scaler(scaler: torch.amp.GradScaler | None) -> torch.amp.GradScaler | None:
    if scaler is not None and not internals.is_scaler(scaler):
        raise TypeError(f"scaler is a {type(scaler).__name__}, expected the training's torch.amp.GradScaler")
    return scaler if scaler is not None and scaler.is_enabled() else None


def check_votes(settings: Settings, as_optimizer: bool, scaler: torch.amp.GradScaler | None) -> None:
    if settings.id not in VOTES:
        return
    if as_optimizer is not True:
        raise ValueError(
            f"'{settings.id}' is an optimizer, not a drop-in: every gradient becomes 1 or -1, so it needs plain SGD "
            "without momentum or clipping, at about a hundredth of the usual learning rate; pass as_optimizer=True "
            "if the training is set up so, or use ef_signsgd or onebit"
        )
    if scaler is not None:
        raise ValueError(
            f"'{settings.id}' returns 1 or -1 whatever the loss scale is, and the GradScaler would "
            "divide that by the scale: train without a scaler, or use ef_signsgd or onebit"
        )


def checked_group(group: object) -> dist.ProcessGroup | None:
    if group is not None and not isinstance(group, dist.ProcessGroup):
        raise TypeError(f"process_group is {group!r}, expected a process group that has this rank")
    return group


def _warn_if_no_smaller(codec: Codec) -> None:
    settings, ranks = codec.settings, codec.ranks
    if ranks == 1 or settings.id in ("fp16", "bf16") or codec.elements == 0:
        return
    message = codec.message_bytes(int(settings.option("warm_up", "0")))
    # In a ring, a rank sends P - 1 messages in an all-gather, and 2 (P - 1) / P of one in an all-reduce.
    reduced = 2 * (ranks - 1) / ranks
    sent, fp16 = message * (ranks - 1 if codec.summed_as is None else reduced), 2 * codec.elements * reduced
    if sent >= fp16:
        warnings.warn(
            f"with {ranks} ranks, '{settings.text}' sends {sent:.0f} bytes per rank and step, which is no "
            f"less than the {fp16:.0f} of fp16: use 'int8', whose bytes do not grow with the ranks",
            stacklevel=5,
        )
