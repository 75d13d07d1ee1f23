# SPDX-License-Identifier: Apache-2.0
"""Makes every timeline begin with its forward pass.

A plan that sends during the next forward pass is recorded from its backward pass on. Steps repeat, so the part before
the forward pass can be drawn behind it.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from mergewise_report.causes import Mark
from mergewise_report.spans import Span


@dataclass(frozen=True)
class Rotation:
    start_ns: float = 0
    length_ns: float = 0

    def spans(self, spans: tuple[Span, ...]) -> tuple[Span, ...]:
        if not self.start_ns:
            return spans
        return tuple(
            replace(
                span,
                begin_ns=begin,
                end_ns=end,
                stages=tuple(stage for stage in self.spans(span.stages) if begin <= stage.begin_ns < end),
            )
            for span in spans
            for begin, end in self._pieces(span.begin_ns, span.end_ns)
        )

    def marks(self, marks: Iterable[Mark]) -> tuple[Mark, ...]:
        return tuple(Mark(mark.cause, *piece) for mark in marks for piece in self._pieces(mark.begin_ns, mark.end_ns))

    def _pieces(self, begin: float, end: float) -> Iterator[tuple[float, float]]:
        if not self.start_ns or begin >= self.start_ns:
            yield begin - self.start_ns, end - self.start_ns
            return
        yield begin + self.length_ns - self.start_ns, min(end, self.start_ns) + self.length_ns - self.start_ns
        if end > self.start_ns:
            yield 0, end - self.start_ns


def rotation_of(spans: tuple[Span, ...]) -> Rotation:
    forward, backward = (
        min((span.begin_ns for span in spans if span.activity == activity), default=None)
        for activity in ("forward", "backward")
    )
    if forward is None or backward is None or forward <= backward:
        return Rotation()
    return Rotation(forward, max(span.end_ns for span in spans))


def from_forward(spans: tuple[Span, ...]) -> tuple[Span, ...]:
    return rotation_of(spans).spans(spans)
