# SPDX-License-Identifier: Apache-2.0
"""Defines the format of CompressionState.state_dict(), and validates such a dictionary before it is loaded."""

import math
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import torch

from mergewise_torch.atomic_file import atomic_write
from mergewise_torch.compressing.parameters import Parameters
from mergewise_torch.compressing.settings import Settings, settings_of

FORMAT = "mergewise/compression/1"
FIELDS: dict[str, type | tuple[type, ...]] = {
    "compressor": str,
    "ranks": int,
    "rank": int,
    "steps": int,
    "lossy_steps": int,
    "buckets": list,
    "scale": (int, float),
    "residuals": Mapping,
}
MISSING = -1  # The rank of a state whose residuals were not stored.
DROP = "or pass drop_residuals=True to continue without them"


def with_own_part(saved: dict[str, Any], global_rank: int) -> dict[str, Any]:
    """Adds the same content once more, under a key that no other rank has. It shares the tensors.

    torch.distributed.checkpoint stores only one rank's value of a key that several have, and loads only the keys that
    the dictionary has already. It takes a tuple as one value, so that one may have any residuals.
    """
    saved = {**saved, "marker": []}
    return {**saved, f"rank{global_rank}": (saved,)}


def own_part(saved: Any, global_rank: int) -> Any:
    """Returns this rank's state from a dictionary that torch.distributed.checkpoint may have filled."""
    own = saved.get(f"rank{global_rank}") if isinstance(saved, Mapping) else None
    if not (isinstance(own, tuple | list) and len(own) == 1 and isinstance(own[0], Mapping)):
        return saved
    # torch.save() and deepcopy keep the marker one object. Then the outer part counts, which users may have edited.
    if own[0].get("marker") is saved.get("marker"):
        return saved
    if own[0].get("steps") != saved.get("steps") and not own[0].get("residuals"):
        return {**saved, "rank": MISSING}  # A partial load has filled in only the keys that all ranks share.
    return own[0]


def write(file: Path, saved: dict[str, Any]) -> None:
    """If the job dies during the write, the previous file stays intact."""
    with atomic_write(file, fsync=True) as stream:
        torch.save(saved, stream)


def read_beside(file: Path, of_first_rank: Any) -> Any:
    """Returns what write() has added to a checkpoint that has only the first rank's state."""
    if not file.is_file():  # check_residuals() tells whether this rank can do without it.
        return of_first_rank
    saved = torch.load(file, map_location="cpu", weights_only=torch.__version__ >= "2")
    # The file is left over from an earlier checkpoint if only the first rank has saved since.
    return saved if saved["steps"] == of_first_rank.get("steps") else of_first_rank


def check_format(saved: object) -> None:
    if not isinstance(saved, Mapping) or "format" not in saved:
        raise ValueError("the saved compression state has no 'format', expected what state.state_dict() returned")
    if saved["format"] != FORMAT:
        raise ValueError(
            f"the saved compression state has the format {saved['format']!r}, expected '{FORMAT}': "
            "load it with the version of mergewise that saved it, or a later one"
        )
    damaged = [field for field, kind in FIELDS.items() if not isinstance(saved.get(field), kind)]
    if not damaged:
        sound = {
            "steps": 0 <= saved["lossy_steps"] <= saved["steps"],
            "bytes_sent": isinstance(saved.get("bytes_sent", 0), int),
            "checksum": saved.get("checksum") is None or _is_checksum(saved["checksum"]),
            "scale": 0 < saved["scale"] < math.inf,
            "buckets": _are_buckets(saved["buckets"]),
        }
        damaged = [field for field, is_sound in sound.items() if not is_sound]
    if damaged:
        raise ValueError(
            f"the saved compression state has no valid '{damaged[0]}', expected what state.state_dict() returned"
        )


def check_residuals(
    saved: Mapping[str, Any], settings: Settings, rank: int, ranks: int, parameters: Parameters, floats: int
) -> None:
    # The text is completed again, since a later version may have more options.
    if settings_of(saved["compressor"]).complete != settings.complete:
        raise ValueError(
            f"the residuals were saved with the compressor '{saved['compressor']}', but this is "
            f"'{settings.complete}': use the same one, {DROP}"
        )
    if saved["ranks"] != ranks:
        raise ValueError(
            f"the residuals were saved with {saved['ranks']} ranks, but there are {ranks}: "
            f"use the same number of ranks, {DROP}"
        )
    if saved["rank"] == MISSING:
        raise ValueError(f"the checkpoint has no residuals of rank {rank}: load one that all ranks saved, {DROP}")
    if saved["rank"] != rank and saved["residuals"]:
        raise ValueError(
            f"the residuals were saved by rank {saved['rank']}, but this is rank {rank}: "
            f"let each rank save and load its own state, {DROP}"
        )
    for name, tensor in saved["residuals"].items():
        if name not in parameters.by_name:
            raise ValueError(
                f"a residual was saved for '{name}', but the model has no such parameter: use the same model, {DROP}"
            )
        shape = [*parameters.by_name[name].shape, *([floats] if floats != 1 else [])]
        if not isinstance(tensor, torch.Tensor) or list(tensor.shape) != shape:
            problem = f"has the shape {list(tensor.shape)}" if isinstance(tensor, torch.Tensor) else "is no tensor"
            raise ValueError(
                f"the saved residual of '{name}' {problem}, expected the shape {shape}: use the same model, {DROP}"
            )


def _is_checksum(value: object) -> bool:
    return isinstance(value, int) and 0 <= value < 2**32


def _are_buckets(buckets: list[Any]) -> bool:
    if not all(isinstance(bucket, list) and bucket for bucket in buckets):
        return False
    names = [name for bucket in buckets for name in bucket]
    return all(isinstance(name, str) for name in names) and len(set(names)) == len(names)
