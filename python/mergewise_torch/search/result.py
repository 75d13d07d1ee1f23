# SPDX-License-Identifier: Apache-2.0
"""Chooses the bucket sizes from the measured candidates, and writes the summary for the user. It needs no PyTorch."""

import re
import statistics
from collections import Counter
from dataclasses import dataclass

from mergewise_torch.search.candidate import Arguments, Candidate
from mergewise_torch.search.speedup import MIN_SPEEDUP, Speedup, paired_speedup

MAX_CAPS_LENGTH = 120  # The summary leaves out a list of caps that has more characters.


@dataclass(frozen=True)
class SearchResult:
    caps: Arguments  # empty if the user's setting stays
    text: str


@dataclass(frozen=True)
class MessageOptions:
    """The parts of the summary that differ between find_buckets() and tune(), and between PyTorch releases."""

    takes_list: bool = True
    always_small_first: bool = False
    more: str = "a larger budget"


def choose_result(measured: list[Candidate], own_caps: bool, options: MessageOptions) -> SearchResult:
    """Chooses the first candidate if it is significantly faster, and else the baseline, which is `measured[0]`."""
    baseline, *candidates = measured
    name, yours = ("Your buckets", "your setting") if own_caps else ("DDP's default", "your default")
    same = {"bucket_cap_mb": 25} if options.always_small_first and not own_caps else {}
    best_of = "the best plan" if options.takes_list else "the best that this PyTorch takes"
    leave = f"{yours} is within 1 % of {best_of}: leave it."
    if not candidates or candidates[0].built == baseline.built:
        return SearchResult(same, f"{name} {format_ms(statistics.median(baseline.step_ns))}; {leave}")
    candidate = candidates[0]
    gain = paired_speedup(baseline.step_ns, candidate.step_ns, len(candidates))
    count = format_bucket_count(candidate.built)
    interval = f"{100 * gain.low:.1f} to {100 * gain.high:.1f} %"
    if gain.low > 0 and gain.fraction >= MIN_SPEEDUP:
        these = "these" if len(candidate.built) > 1 else "this"
        text = (
            f"{name} {format_ms(gain.before)}, {these} {count} {format_ms(gain.after)} "
            f"({100 * gain.fraction:.1f} % faster, {interval}){format_caps(candidate.buckets.caps)}."
        )
        return SearchResult(candidate.buckets.caps, text + _mismatch_note(candidate))
    text = (
        f"{name} {format_ms(gain.before)}, the best other plan ({count}) {format_ms(gain.after)} "
        f"(a gain of {interval}); "
    )
    predicted = 1 - min(other.buckets.predicted_ns for other in candidates) / baseline.buckets.predicted_ns
    if gain.high < MIN_SPEEDUP:
        return SearchResult(same, text + leave)
    if predicted < MIN_SPEEDUP:
        return SearchResult(same, text + "by the performance model " + leave)
    return SearchResult(same, text + f"that cannot be told from noise: leave it, or try {options.more}.")


def forced_result(measured: list[Candidate], own_caps: bool, strategy: str, types: int) -> SearchResult:
    """Chooses the candidate `measured[1]` even if it is slower. `types` is the number of gradient dtypes."""
    baseline, candidate = measured
    text = f"Training with the plan of {strategy}, {format_bucket_count(candidate.built or candidate.buckets.sizes)}"
    text += f"{format_caps(candidate.buckets.caps)}. "
    name = "your buckets" if own_caps else "DDP's default"
    if candidate.step_ns:
        gain = paired_speedup(baseline.step_ns, candidate.step_ns)
        text += f"It takes {format_ms(gain.after)} against {format_ms(gain.before)} with {name} ({compared(gain)})."
        text += _mismatch_note(candidate)
    else:
        text += f"There were too few steps to time it against {name}."
    if types > 1 and strategy != "ddp":
        text += (
            f" DDP cannot build the plan of {strategy} itself, since the gradients have {types} types, which "
            "share one list of caps: these buckets are the best such list that was found."
        )
    return SearchResult(candidate.buckets.caps, text)


def compared(gain: Speedup) -> str:
    part, low, high = 100 * gain.fraction, 100 * gain.low, 100 * gain.high
    return (
        f"{part:.1f} % faster, {low:.1f} to {high:.1f} %"
        if low > 0
        else f"{-part:.1f} % slower, {-high:.1f} to {-low:.1f} %"
        if high < 0
        else f"no clear difference: a gain of {low:.1f} to {high:.1f} %"
    )


def format_bucket_count(sizes: list[int]) -> str:
    return f"{len(sizes)} buckets" if len(sizes) > 1 else "one bucket"


def _mismatch_note(candidate: Candidate) -> str:
    if Counter(candidate.buckets.sizes) - Counter(candidate.built):
        return " DDP built other buckets of it than were planned; these are the ones that were measured."
    return ""


def format_ms(nanoseconds: float) -> str:
    return f"{nanoseconds / 1e6:.{0 if nanoseconds >= 1e8 else 1 if nanoseconds >= 1e7 else 2}f} ms"


def without_caps(text: str) -> str:
    """Removes the list that format_caps() has put into a summary."""
    return re.sub(r": bucket_cap_mb_list=\[[^]]*]", "", text)


def format_caps(caps: Arguments) -> str:
    """Formats the caps with all digits, or returns "" if that is too long.

    They must not be rounded, because a cap that is rounded up closes its bucket one tensor later.
    """
    text = ": " + ", ".join(f"{name}={value}" for name, value in caps.items())
    return text if len(text) <= MAX_CAPS_LENGTH else ""
