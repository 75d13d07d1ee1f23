# SPDX-License-Identifier: Apache-2.0
"""Writes and reads each rank's state of tune() or compress_gradients(). It never communicates."""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
from torch import nn

from mergewise_torch import internals
from mergewise_torch.attachment.setup import Outcome, Request
from mergewise_torch.attachment.traffic import Counters
from mergewise_torch.compressing import callers, state_dict
from mergewise_torch.errors import BucketError

SCHEMA = "mergewise/tuning/1"
ANY_RANK = "any_rank"  # the key of a state that belongs to no single rank

State = dict[str, Any]  # Its job is None before the first step, and its verdict until there is a result.


@dataclass(frozen=True)
class Source:
    """A checkpoint to resume from: a directory, one rank's file, or what state_dict() returned."""

    name: str
    place: Path | Mapping[str, Any]
    is_file: bool = False

    def read(self, rank: int, is_portable: bool) -> State:
        """Returns a rank's state, or raises BucketError.

        If it is portable, the first rank's state serves a rank that has none from the same job.
        """
        if not is_portable:
            return self._read(rank)
        first = None
        with contextlib.suppress(BucketError):
            first = self._read(0)
        try:
            own = self._read(rank)
        except BucketError:
            if first is None:
                raise
            own = first
        return {**(own if first is None or first.get("world") == own.get("world") else first), "job": None}

    def _read(self, rank: int) -> State:
        if isinstance(self.place, Path):
            return _read_file(self.place if self.is_file else file_in(self.place, rank))
        if (entry := self.place.get(f"rank{rank}", self.place.get(ANY_RANK))) is None:
            raise BucketError(f"rank {rank} loaded another rank's state: let each rank save and load its own")
        return dict(entry[0])


@dataclass(frozen=True)
class Saved:
    """A state that has been read, and fits the call."""

    source: str
    state: State
    outcome: Outcome | None
    counters: Counters

    @classmethod
    def read(cls, source: Source, rank: int, request: Request) -> Saved:
        state = source.read(rank, request.is_portable)
        if state["question"] != request.question:
            raise BucketError(f"{source.name} was saved with {state['question']}, and this call has {request.question}")
        return cls(source.name, state, Outcome(**state["verdict"]) if state["verdict"] else None, _counters_in(state))

    @property
    def position(self) -> str:
        """What all ranks must have saved alike. Under join() they count different numbers of dense steps."""
        state = self.state
        return repr(
            (state["job"], state["steps"], self.outcome is None, self.counters.lossy_steps, state.get("replicas"))
        )

    def check_job(self, job: dict[str, object]) -> None:
        saved, ranks = self.state["job"] or job, job["ranks"]
        if saved["ranks"] != ranks:
            raise BucketError(f"{self.source} was saved by a job of {saved['ranks']} ranks, and this one has {ranks}")
        if _hashes_in(saved).isdisjoint(_hashes_in(job)):
            raise BucketError(f"{self.source} was saved for a model with other trained parameters")


def file_in(directory: Path, rank: int) -> Path:
    return directory / f"mergewise-rank{rank}.pt"


def job_of(module: nn.Module, ranks: int, reduced_ids: set[int]) -> dict[str, object]:
    """Returns the number of ranks and a hash of the trained parameters, which a checkpoint must match.

    While DDP reduces other parameters than are being trained, a match of their hash is enough too.
    """

    def hash_of(counts: Callable[[nn.Parameter], bool]) -> str:
        listed = [
            (name, tuple(parameter.shape), str(parameter.dtype))
            for name, parameter in internals.parameters_by_name(module).items()
            if counts(parameter)
        ]
        return hashlib.sha256(repr(listed).encode()).hexdigest()[:16]

    trained = hash_of(lambda parameter: parameter.requires_grad)
    reduced = hash_of(lambda parameter: id(parameter) in reduced_ids)
    return {"ranks": ranks, "parameters": trained, **({} if reduced == trained else {"reduced": reduced})}


def _hashes_in(job: dict[str, object]) -> set[object]:
    return {job[key] for key in ("parameters", "reduced") if key in job}


def as_state_dict(state: State, rank: int, tuning: object, is_portable: bool) -> State:
    if is_portable:
        return {"schema": SCHEMA, ANY_RANK: (state,)}
    if file := callers.accelerate_file(tuning, "tuning"):
        state_dict.write(file, state)
        return {"schema": SCHEMA}
    # torch.distributed.checkpoint keeps one rank's value of each key, and stores a tuple whole.
    return {"schema": SCHEMA, f"rank{rank}": (state,)}


def in_state_dict(saved: object, tuning: object) -> Source:
    if not isinstance(saved, Mapping) or saved.get("schema") != SCHEMA:
        raise ValueError(
            f"tuning.load_state_dict: the state is not of the format {SCHEMA}, expected what "
            "tuning.state_dict() returned"
        )
    if ANY_RANK not in saved and (file := callers.accelerate_file(tuning, "tuning")):
        return Source(str(file.parent), file, is_file=True)
    return Source("a loaded state", dict(saved))


def _counters_in(state: State) -> Counters:
    if "counters" in state:
        return Counters(**state["counters"])
    # Older checkpoints count no bytes, and no dense steps after the search.
    compression = state["compression"] or {}
    lossy = compression.get("earlier_steps", 0) + (compression.get("hook") or {}).get("lossy_steps", 0)
    return Counters(max(state["steps"], lossy), lossy, 0)


def _read_file(file: Path) -> State:
    if not file.is_file():
        raise BucketError(f"there is no {file}: call tuning.save() on all ranks")
    try:
        state = torch.load(file, map_location="cpu", weights_only=True)
    except Exception as error:
        raise BucketError(f"{file} cannot be read ({type(error).__name__})") from error
    if not isinstance(state, dict) or state.get("schema") != SCHEMA:
        raise BucketError(f"{file} is not of the format {SCHEMA}, expected a file of tuning.save()")
    return state
