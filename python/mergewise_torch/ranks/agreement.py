# SPDX-License-Identifier: Apache-2.0
"""Lets ranks agree. Each casts a Vote, all get the same votes, and unanimous() draws the same conclusion on each.

The votes travel in one of two ways. agree() and gather() are collectives, for a point at which all ranks are known to
be. A Ballot goes through the job's store, for ranks that may be somewhere else, such as in a step's all-reduce.
"""

from __future__ import annotations

import hashlib
import json
import os
import time
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass, field
from typing import TypeVar

import torch
import torch.distributed as dist

from mergewise_torch import internals
from mergewise_torch.errors import BucketError, CompressionError, MergewiseError
from mergewise_torch.ranks.attempt import current_attempt, text_of

FIRST_STEP_TIMEOUT = 300.0  # seconds to wait for a rank that has not made a call
VOTE_BYTES = 4096  # Earlier releases gather as many, so ranks with different releases can still tell each other so.
PROBLEM_CHARACTERS = 500
_ABSENT = "absent"

Facts = dict[str, str]
T = TypeVar("T")


@dataclass(frozen=True)
class Vote:
    facts: Facts = field(default_factory=dict)  # These must be equal on all ranks.
    problem: str = ""  # why this rank cannot take part
    offer: dict[str, str] = field(default_factory=dict)  # what the others may read, and need not share
    rank: int = field(default_factory=dist.get_rank)
    name: str = field(default_factory=lambda: os.urandom(8).hex())  # It is unique to this vote.

    def encoded(self) -> str:
        return json.dumps({**asdict(self), "problem": self.problem[:PROBLEM_CHARACTERS]}, ensure_ascii=False)


class Disagreement(MergewiseError):
    """All ranks that have counted the votes raise the same one. `reporter` is the first rank that has voted."""

    def __init__(self, reason: str, reporter: int) -> None:
        super().__init__(reason)
        self.reporter, self.should_log = reporter, reporter == dist.get_rank()


class RankFailed(Disagreement):
    def __init__(self, vote: Vote, reporter: int) -> None:
        super().__init__(vote.problem, reporter)
        self.rank = vote.rank


class RankAbsent(Disagreement):
    def __init__(self, rank: int, seconds: float, reporter: int) -> None:
        super().__init__(f"not all ranks came to this step within {seconds:.0f} s", reporter)
        self.rank = rank


class RanksDiffer(Disagreement):
    def __init__(self, fact: str, first: Vote, other: Vote) -> None:
        ours, theirs = (vote.facts.get(fact, "the default") for vote in (first, other))
        super().__init__(f"{fact} is {ours} on rank {first.rank} and {theirs} on rank {other.rank}", first.rank)
        self.fact = fact


def unanimous(votes: list[Vote]) -> list[Vote]:
    """Returns the votes, or raises RankFailed or RanksDiffer."""
    first = votes[0]
    for vote in votes:
        if vote.problem:
            raise RankFailed(vote, first.rank)
    for vote in votes:
        for fact in {**first.facts, **vote.facts}:
            if first.facts.get(fact) != vote.facts.get(fact):
                raise RanksDiffer(fact, first, vote)
    return votes


def agree(vote: Vote, group: dist.ProcessGroup, device: torch.device) -> list[Vote]:
    """Returns the votes of the group's ranks, or raises a Disagreement. It is a collective, so the host waits."""
    if group.size() == 1:
        return unanimous([vote])
    padded = bytearray(vote.encoded().encode(errors="replace").ljust(VOTE_BYTES))
    own = torch.frombuffer(padded, dtype=torch.uint8).to(device, copy=True)
    received = own.new_empty((group.size(), VOTE_BYTES))
    group.allgather([list(received)], [own]).wait()
    texts = [bytes(row.tolist()) for row in received.cpu()]
    # PyTorch's fake backend gathers nothing but the caller's own tensor, or nothing at all.
    return unanimous([vote] * group.size() if dist.get_backend(group) == "fake" else list(map(decoded, texts)))


def gather(vote: Vote, value: T, group: dist.ProcessGroup) -> list[T]:
    """Works like agree(), but returns a value of any size from each rank, such as its measurements."""
    received = [(vote, value)] * group.size()
    dist.all_gather_object(received, (vote, value), group=group)
    unanimous([vote for vote, _ in received])
    return [value for _, value in received]


def decoded(text: str | bytes) -> Vote:
    return Vote(**json.loads(text))


def deadline_for(group: dist.ProcessGroup, device: torch.device) -> float:
    """Returns the seconds to wait for a rank that may be in its step's all-reduce, which must not time out."""
    return min(FIRST_STEP_TIMEOUT, internals.timeout_of(group, device) / 2)


def problem_of(error: BaseException) -> str:
    """Describes an error of this rank in one line, without a final period."""
    text = " ".join(str(error).split()).rstrip(".")
    if isinstance(error, BucketError | Disagreement):
        return text
    rank = dist.get_rank() if dist.is_initialized() else 0
    if isinstance(error, CompressionError):
        return f"on rank {rank}, {text}"
    return f"rank {rank} raised {type(error).__name__}: {text[:PROBLEM_CHARACTERS]}"


class Ballot:
    """This rank's vote in the store. Casting it waits for no other rank.

    The ballots on one topic are matched by their order. A vote never changes, and a rank that has not voted in time is
    marked as absent in its place. So all ranks that count get the same result, whenever they do, and the absent rank's
    next vote joins the next ballot. A place that was filled before the job restarted counts as empty.
    """

    def __init__(self, topic: object, vote: Vote) -> None:
        self._attempt, self._store = current_attempt(), internals.default_store()
        name, text = _digest(topic), vote.encoded().encode(errors="replace").decode()
        while True:
            self._prefix = f"mergewise/{name}/{self._attempt.ballots[name]}"
            self._attempt.ballots[name] += 1
            if self._fill(vote.rank, text) == text:
                break

    @property
    def is_current(self) -> bool:
        return self._attempt.is_running

    def count(
        self,
        members: Sequence[int],
        seconds: float,
        check: Callable[[], None] = lambda: None,
        seconds_if_promised: float = 0,
    ) -> list[Vote]:
        """Returns the votes of these ranks, or raises a Disagreement. It waits only for ranks that have not voted yet.

        `check` runs every second of that wait, and may raise.
        """
        texts = self._wait_for(members, seconds, check)
        if (
            not texts
            and seconds_if_promised > seconds
            and all(self._attempt.has_promised(rank) or self._read([rank], waits=True) for rank in members)
        ):
            texts, seconds = self._wait_for(members, seconds_if_promised - seconds, check), seconds_if_promised
        texts = texts or [self._fill(rank, _ABSENT) for rank in members]
        votes = [decoded(text) for text in texts if text != _ABSENT]
        if len(votes) < len(members):
            raise RankAbsent(members[texts.index(_ABSENT)], seconds, votes[0].rank)
        counted = f"{self._prefix}/counted/{votes[0].name}"
        if self._store.add(counted, 1) == len(members):
            internals.store_delete(self._store, [*map(self._key_of, members), counted])
        return unanimous(votes)

    def _key_of(self, rank: int) -> str:
        return f"{self._prefix}/{rank}"

    def _wait_for(self, members: Sequence[int], seconds: float, check: Callable[[], None]) -> list[str]:
        start, checks, pause = time.monotonic(), 1, 0.001
        while not (texts := self._read(members, waits=False)) and time.monotonic() < start + seconds:
            time.sleep(pause := min(2 * pause, 0.02))
            if time.monotonic() > start + checks:
                checks += 1
                check()
        return texts

    def _read(self, members: Sequence[int], waits: bool) -> list[str]:
        """Returns what is in the places of these ranks, or nothing if one is empty."""
        keys = list(map(self._key_of, members))
        entries = internals.store_values(self._store, keys) if internals.store_has(self._store, keys) else []
        return list(map(text_of, entries)) if all(self._attempt.has_written(entry, waits) for entry in entries) else []

    def _fill(self, rank: int, text: str) -> str:
        """Writes the text unless the rank's place is taken, and returns what is there."""
        entry = ""
        while True:
            entry = internals.store_swap(self._store, self._key_of(rank), entry, self._attempt.signed(text))
            # No other rank can have voted in this rank's place, so there is no answer to wait for.
            if self._attempt.has_written(entry, waits=_ABSENT in (text, text_of(entry))):
                return text_of(entry)


def _digest(value: object) -> str:
    return hashlib.sha256(repr(value).encode()).hexdigest()[:16]
