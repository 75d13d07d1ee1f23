# SPDX-License-Identifier: Apache-2.0
"""Tells which checkpointing library is calling state_dict() or load_state_dict().

These libraries take any object with the two methods, and assume that it is the same on all ranks. They pass it no
argument, so only the call stack tells what they are doing. If a release renames the functions below, loading raises an
error and loses nothing silently.
"""

import inspect
from collections.abc import Iterator
from pathlib import Path
from types import FrameType

import torch.distributed as dist


def wants_a_template() -> bool:
    """Whether torch.distributed.checkpoint.load() is asking for a state_dict, only to overwrite its values."""
    for frame in _frames():
        if frame.f_globals.get("__name__") == "torch.distributed.checkpoint.state_dict_loader":
            return True
        if frame.f_code.co_name == "load_state_dict":  # The user's own method, which gets the loaded values.
            return False
    return False


def accelerate_file(registered: object, label: str) -> Path | None:
    """Returns this rank's file in the checkpoint, if Accelerate is saving or loading the registered object.

    Accelerate calls state_dict() on all ranks, but stores only the first rank's.
    """
    for frame in _frames():
        if frame.f_globals.get("__name__") == "accelerate.checkpointing" and frame.f_code.co_name in (
            "save_custom_state",
            "load_custom_state",
        ):
            arguments = frame.f_locals
            if arguments.get("obj") is registered and {"path", "index"} <= arguments.keys():
                return Path(arguments["path"]) / f"mergewise-{label}{arguments['index']}-rank{dist.get_rank()}.pt"
    return None


def _frames() -> Iterator[FrameType]:
    frame = inspect.currentframe()
    while frame is not None:
        yield frame
        frame = frame.f_back
