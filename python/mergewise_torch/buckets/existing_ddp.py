# SPDX-License-Identifier: Apache-2.0
"""Handles DDPs that already wrap the model: it reads their arguments, and hides the search's steps from them."""

import contextlib
import gc
from collections.abc import Callable, Iterator
from functools import partial

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

from mergewise_torch import internals
from mergewise_torch.buckets.snapshot import Snapshot
from mergewise_torch.buckets.tensor_backup import checksum
from mergewise_torch.errors import BucketError
from mergewise_torch.heap import live_objects
from mergewise_torch.ranks.group import Ranks
from mergewise_torch.search.candidate import Arguments
from mergewise_torch.search.model_info import CAPS, SIGNATURE


def ddps_around(module: torch.nn.Module) -> list[DistributedDataParallel]:
    """Returns all live DDPs that hold a parameter of this module. It scans the heap, since nothing links to them."""
    gc.collect()
    ours = {id(parameter) for parameter in module.parameters()}
    return [
        ddp
        for ddp in live_objects(DistributedDataParallel)
        if getattr(ddp, "reducer", None) is not None and any(id(other) in ours for other in ddp.parameters())
    ]


def arguments_of(ddp: DistributedDataParallel) -> Arguments:
    """Returns the arguments with which a DDP was constructed, leaving out the defaults."""
    apart = {"self", "module", "process_group", "device_mesh", "broadcast_buffers", "forward_sync_buffers", *CAPS}
    arguments = {
        name: getattr(ddp, name)
        for name, argument in SIGNATURE.items()
        if name not in apart and getattr(ddp, name, argument.default) != argument.default
    }
    if not ddp.broadcast_buffers:
        arguments["forward_sync_buffers" if "forward_sync_buffers" in SIGNATURE else "broadcast_buffers"] = False
    if ddp.process_group is not dist.group.WORLD:
        arguments["process_group"] = ddp.process_group
    return {**arguments, **internals.live_caps(ddp)}


def buffer_arguments(module: torch.nn.Module, arguments: Arguments, passed: Arguments, ranks: Ranks) -> Arguments:
    """Replaces forward_sync_buffers=False by broadcast_buffers=False if the ranks' buffers differ.

    A DDP does not record which of the two it was given. Only the deprecated broadcast_buffers=False keeps a new DDP
    from overwriting the buffers.
    """
    if "forward_sync_buffers" in passed or arguments.get("forward_sync_buffers") is not False:
        return arguments
    checksums = ranks.run_and_gather(lambda: [checksum(buffer) for buffer in module.buffers()])
    if all(other == checksums[0] for other in checksums):
        return arguments
    return {"broadcast_buffers" if name == "forward_sync_buffers" else name: value for name, value in arguments.items()}


@contextlib.contextmanager
def suspend_existing_ddp(
    module: torch.nn.Module, ddps: list[DistributedDataParallel], snapshot: Snapshot
) -> Iterator[dict[int, torch.nn.Parameter]]:
    """Hides the search's backward passes from the user's DDPs, and from hooks that act on a finished gradient.

    A DDP records every backward pass through its parameters, and with a static graph it would never reduce again. So
    the model gets aliases of its parameters, which share their memory, until the snapshot is restored. This yields the
    aliases, keyed by the id() of the original parameters.
    """
    trained = [parameter for parameter in module.parameters() if parameter.requires_grad]
    if not ddps and not any(map(internals.acts_on_gradient, trained)):
        yield {}
        return
    aliases = {id(parameter): internals.alias_parameter(parameter) for parameter in trained}
    snapshot.substitute(aliases)
    for parameter in trained:
        parameter.requires_grad_(False)  # The step may still refer to the originals, as for a weight penalty.
    attributes = [dict(vars(ddp)) for ddp in ddps]
    try:
        for ddp in ddps:
            vars(ddp)["forward"] = partial(_only_without_gradients, ddp.forward)
        yield aliases
    finally:
        for ddp, before in zip(ddps, attributes, strict=True):
            vars(ddp).clear()
            vars(ddp).update(before)


def _only_without_gradients(forward: Callable[..., object], /, *args: object, **kwargs: object) -> object:
    if torch.is_grad_enabled():
        raise BucketError(
            "find_buckets: step called your own DistributedDataParallel, so it never called m; expected "
            "step(m) to call the m that it is given"
        )
    return forward(*args, **kwargs)
