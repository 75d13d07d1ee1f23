# SPDX-License-Identifier: Apache-2.0
"""Moves the tensors of one stage as Gloo's point-to-point messages.

If a host sent all its messages at once, they would fill its queue, and the acknowledgements for the flows into it would
wait there too. Some flows then starve, above all under BBR, and links stand idle at the end. So in its k-th turn a host
sends only to the k-th host after it, and receives from the k-th before it. It asks for one short piece at a time.
"""

from __future__ import annotations

import time
from typing import Any

import torch
import torch.distributed as dist

from mergewise_torch.quantized.transport import Stage

# Longer pieces fill the queues, and shorter ones cost more calls. At 100 Mbit/s, this time carries 61 KiB.
PIECE_SECONDS = 0.005
SMALLEST_PIECE = 64 << 10  # bytes
# A piece leaves only once its receiver asks for it, so it must last many round trips to keep the link busy.
PIECE_ROUND_TRIPS = 24
MEMORY_SECONDS = 0.25  # The measured rate is the mean over about so much time of transfers.
PINGS = 5

Gloo = Any  # a ProcessGroupGloo, for whose methods PyTorch has no types


def round_trip_seconds(gloo: Gloo) -> float:
    """Returns the time of a round trip from the first rank to its farthest peer. It is a collective.

    That rank asks one peer at a time for a message, since many pings at once would measure the CPUs and not the link.
    """
    ping, times = torch.zeros(1, device="cpu"), torch.zeros(PINGS, gloo.size(), device="cpu")
    for turn in range(PINGS):
        if gloo.rank() > 0:
            gloo.send([ping], 0, 0).wait()
            continue
        for peer in range(1, gloo.size()):
            start = time.perf_counter()
            gloo.recv([ping], peer, 0).wait()
            times[turn, peer] = time.perf_counter() - start
    gloo.broadcast([times]).wait()
    return float(times.amin(0).max())


class Pace:
    """Fits the size of the pieces to the link, for transfers that all peers run in the same order.

    Both ends must cut a message alike. So each peer only makes a `proposal`, which travels with its next pieces.
    """

    def __init__(self, round_trip: float) -> None:
        self._seconds = max(PIECE_SECONDS, PIECE_ROUND_TRIPS * round_trip)
        self.piece_bytes = self.proposal = SMALLEST_PIECE

    def update(self, proposals: list[int], size: int, seconds: float) -> None:
        """Takes the other peers' proposals, and the bytes that this rank has just received in so many seconds."""
        # The largest proposal is that of the rank that has waited least for late ranks.
        self.piece_bytes = max(self.proposal, *proposals)
        weight = min(seconds / MEMORY_SECONDS, 1)
        self.proposal = max(
            round((1 - weight) * self.proposal + weight * size / seconds * self._seconds), SMALLEST_PIECE
        )


class Transfer:
    def __init__(self, stage: Stage, rank: int) -> None:
        self.is_round = stage.is_round
        messages, self._own = stage.messages(rank)
        place = stage.peers.index(rank)
        later = [*stage.peers[place + 1 :], *stage.peers[:place]]
        self._sends = [(peer, messages[peer][0]) for peer in later]
        self._receives = [(peer, messages[peer][1]) for peer in reversed(later)]

    def run(self, gloo: Gloo, tag: int, pace: Pace | None) -> list[dist.Work]:
        """Returns once everything has arrived here, with the sends that the caller must still wait for.

        With a `pace`, all messages must have the same size. Without one, they all leave at once.
        """
        sent: Messages = []
        landed: Messages = []
        for (target, values), (source, place) in zip(self._sends, self._receives, strict=True):
            sent.append((target, values.cpu()))
            landed.append((source, place if place.device.type == "cpu" else torch.empty_like(place, device="cpu")))
        if pace is None or not sent:
            works = _exchange(gloo, tag, sent, landed, max(len(sent), 1), 0)[0]
        else:
            size, start = sent[0][1].numel(), time.perf_counter()
            count = max(round(size / pace.piece_bytes), 1)
            works, proposals = _exchange(
                gloo, tag, _cut(sent, count), _cut(landed, count), max(pace.piece_bytes // size, 1), pace.proposal
            )
            pace.update(proposals, size * len(sent), time.perf_counter() - start)
        if self._own is not None:
            self._own[1].copy_(self._own[0])
        for (_, place), (_, values) in zip(self._receives, landed, strict=True):
            if values is not place:
                place.copy_(values)
        return works


Messages = list[tuple[int, torch.Tensor]]  # each with its peer


def _cut(messages: Messages, count: int) -> Messages:
    return [(peer, piece) for peer, values in messages for piece in values.tensor_split(count)]


def _exchange(
    gloo: Gloo, tag: int, sent: Messages, landed: Messages, in_flight: int, proposal: int
) -> tuple[list[dist.Work], list[int]]:
    """Returns the sends, and the proposal that came with each received piece.

    Gloo does not wake a receive whose sender dies in the middle of it. So a piece is followed by a short message, for
    which the receiver waits first. That message holds the proposal.
    """
    own, theirs = torch.tensor([proposal], device="cpu"), torch.empty(len(landed), dtype=torch.int64, device="cpu")
    sends: list[dist.Work] = []
    pieces = list(zip(sent, landed, theirs.unbind(), strict=True))
    for first in range(0, len(pieces), in_flight):
        receives = []
        for (target, piece), (source, place), trailer in pieces[first : first + in_flight]:
            receives += [gloo.recv([place], source, tag), gloo.recv([trailer], source, tag)][::-1]
            sends += [gloo.send([piece], target, tag), gloo.send([own], target, tag)]
        for work in receives:
            work.wait()
    return sends, theirs.tolist()
