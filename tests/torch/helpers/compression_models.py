# SPDX-License-Identifier: Apache-2.0
"""What the cases of the compression hook share: a model with dictated gradients, and ranks simulated in one process."""

import contextlib
import unittest
import warnings

import torch
import torch.distributed as dist
from mergewise_torch import compression
from mergewise_torch.compressing import Codec
from torch import nn
from torch.nn.parallel import DistributedDataParallel

# Every compressor, and every option that changes what is sent.
SPECS = [
    "fp16",
    "bf16",
    "fp16,memory=residual",
    "topk,density=0.05",
    "topk,density=0.05,memory=none,messages=2",
    "topk,density=0.05,entries=compact",
    "topk,density=0.05,entries=compact,memory=none",
    "dgc,density=0.05",
    "dgc,density=0.02,warm_up=2,clip=3,vectors=sparse",
    "randk,density=0.1",
    "randk,density=0.1,memory=residual",
    "randk,density=0.1,indices=sent,seed=7",
    "qsgd",
    "qsgd,bucket=0,memory=residual",
    "signsgd",
    "ef_signsgd",
    "onebit",
    "onebit,scale=group",
    "signum",
    "terngrad",
]
# With CAP, DDP makes 12 buckets of these, of which most have two tensors.
SHAPES = [shape for layer in range(11) for shape in [(33 + 2 * layer, 31), (7 + layer,)]] + [(4099,), (1,)]
CAP = 4000 / 2**20
if torch.__version__ < "2":
    dist._DEFAULT_FIRST_BUCKET_BYTES = 4000  # Newer versions apply the cap to the first bucket too.
# The ranks have no pytest.
raises = unittest.TestCase().assertRaisesRegex


class Dictated(nn.Module):
    """The gradient of each parameter is the tensor that forward() gets under its name."""

    def __init__(self, shapes=SHAPES):
        super().__init__()
        for index, shape in enumerate(shapes):
            self.register_parameter(f"p{index}", nn.Parameter(torch.zeros(shape)))

    def forward(self, gradients):
        return sum((getattr(self, name) * gradient).sum().float() for name, gradient in gradients.items())


def drawn(model, step, rank=None):
    generator = torch.Generator().manual_seed(1000 * step + (dist.get_rank() if rank is None else rank))
    return {
        name: torch.randn(parameter.shape, generator=generator).to(parameter.dtype)
        for name, parameter in model.named_parameters()
    }


def hooked(model, spec, ddp_options=None, **options):
    ddp = DistributedDataParallel(model, **{"bucket_cap_mb": CAP, **(ddp_options or {})})
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "with . ranks")
        state, hook = compression(model, spec, as_optimizer=True, **options)
    ddp.register_comm_hook(state, hook)
    return ddp, state


def means(ddp, gradients, scaler=None):
    ddp.zero_grad(set_to_none=True)
    loss = ddp(gradients)
    (loss if scaler is None else scaler.scale(loss)).backward()
    return {
        name: parameter.grad.clone() for name, parameter in ddp.module.named_parameters() if parameter.grad is not None
    }


@contextlib.contextmanager
def our_warnings():
    """Yields a list that has the texts of Mergewise's warnings once the block has ended."""
    texts = []
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        yield texts
    texts += [str(warning.message) for warning in caught if str(warning.message).startswith("mergewise")]


def residuals(state):
    return state.state_dict()["residuals"]


def assert_equal(found, expected, what="", tolerance=0.0):
    assert found.keys() == expected.keys(), (what, found.keys(), expected.keys())
    for name, tensor in found.items():
        torch.testing.assert_close(
            tensor, expected[name], rtol=0, atol=tolerance, msg=lambda text, name=name: f"{what}, {name}: {text}"
        )


def assert_same_on_all_ranks(tensors, what=""):
    own = torch.cat([tensor.flatten().float() for tensor in tensors.values()]).view(torch.int32)
    first = own.clone()
    dist.broadcast(first, 0)
    assert torch.equal(own, first), what


class Simulated:
    """All ranks in one process, with the memory kept by name."""

    def __init__(self, spec, ranks=None):
        self.spec, self.ranks = spec, ranks or dist.get_world_size()
        self.memory = [{} for _ in range(self.ranks)]

    def means(self, buckets, gradients, iteration):
        """`gradients` has a dictionary for each rank."""
        result = {}
        for names in buckets:
            like = [gradients[0][name] for name in names]
            codec = Codec(self.spec, [tensor.shape for tensor in like], self.ranks, first_id=len(result))
            messages = torch.stack(
                [self._message(codec, names, gradients[rank], rank, iteration) for rank in range(self.ranks)]
            )
            if codec.summed_as is not None:
                messages = messages.view(codec.summed_as).double().sum(0).to(codec.summed_as).view(torch.uint8)
            mean = torch.empty(codec.elements)
            codec.decompress(messages, mean, iteration=iteration)
            for name, tensor, piece in zip(names, like, mean.split([t.numel() for t in like]), strict=True):
                result[name] = piece.view(tensor.shape).to(tensor.dtype)
        return result

    def _message(self, codec, names, gradients, rank, iteration):
        sizes = [codec.state_floats * gradients[name].numel() for name in names]
        kept = self.memory[rank]
        memory = torch.cat([kept.get(name, torch.zeros(size)) for name, size in zip(names, sizes, strict=True)])
        message = codec.new_message(iteration)
        flat = torch.cat([gradients[name].flatten().float() for name in names])
        codec.compress(flat, memory, message, rank=rank, iteration=iteration)
        kept.update(zip(names, memory.split(sizes), strict=True))
        return message
