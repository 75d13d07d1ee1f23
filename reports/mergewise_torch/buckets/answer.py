# SPDX-License-Identifier: Apache-2.0
"""From the trial to the caps that are returned, and the paragraph that says why."""

import statistics
from collections import Counter
from dataclasses import asdict, dataclass
from typing import Any

from mergewise_torch.buckets.contender import Arguments, Contender
from mergewise_torch.buckets.gain import gain_of
from mergewise_torch.buckets.planner import ALWAYS_SMALL_FIRST
from mergewise_torch.buckets.subject import TAKES_LIST

WORTH = 0.01  # A smaller gain is no reason to change anything.
LONGEST_CAPS = 120  # characters in the paragraph


@dataclass(frozen=True)
class Answer:
    caps: Arguments  # empty: what the user has stays
    text: str
    settled: bool  # False where more time might have given another answer
    contenders: list[dict[str, Any]]  # for those who want to check


def answer_of(contenders: list[Contender], own_caps: bool) -> Answer:
    today, *rivals = contenders
    record = [asdict(contender) for contender in contenders]
    name, yours = ("Your buckets", "your setting") if own_caps else ("DDP's default", "your default")
    same = {"bucket_cap_mb": 25} if ALWAYS_SMALL_FIRST and not own_caps else {}
    best_of = "the best there is" if TAKES_LIST else "the best that this PyTorch takes"
    leave = f"{yours} is within 1 % of {best_of}: leave it."
    if not rivals or rivals[0].built == today.built:
        return Answer(same, f"{name} {_ms(statistics.median(today.step_ns))}; {leave}", True, record)
    rival = rivals[0]
    gain = gain_of(today.step_ns, rival.step_ns, len(rivals))
    count = f"{len(rival.built)} buckets" if len(rival.built) > 1 else "one bucket"
    interval = f"{100 * gain.low:.1f} to {100 * gain.high:.1f} %"
    if gain.low > 0 and gain.part >= WORTH:
        these = "these" if len(rival.built) > 1 else "this"
        text = (f"{name} {_ms(gain.before)}, {these} {count} {_ms(gain.after)} ({100 * gain.part:.1f} % faster, "
                f"{interval}){_as_typed(rival.buckets.caps)}.")
        if Counter(rival.buckets.sizes) - Counter(rival.built):
            text += " DDP built other buckets of it than were planned; these are the ones that were measured."
        return Answer(rival.buckets.caps, text, True, record)
    text = f"{name} {_ms(gain.before)}, the best other plan ({count}) {_ms(gain.after)} (a gain of {interval}); "
    promised = 1 - min(other.buckets.predicted_ns for other in rivals) / today.buckets.predicted_ns
    if gain.high < WORTH:
        return Answer(same, text + leave, True, record)
    if promised < WORTH:
        return Answer(same, text + "by the model " + leave, True, record)
    return Answer(same, text + "that cannot be told from noise: leave it, or try a larger budget.", False, record)


def _ms(nanoseconds: float) -> str:
    return f"{nanoseconds / 1e6:.{0 if nanoseconds >= 1e8 else 1 if nanoseconds >= 1e7 else 2}f} ms"


def _as_typed(caps: Arguments) -> str:
    """All digits or nothing, since a cap that is rounded up closes its bucket a tensor later. The file has them all."""
    text = ": " + ", ".join(f"{name}={value}" for name, value in caps.items())
    return text if len(text) <= LONGEST_CAPS else ""
