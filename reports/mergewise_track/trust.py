# SPDX-License-Identifier: Apache-2.0
"""Words the doubts that Mergewise recorded about its own times. They never change an exit code."""

from collections import Counter
from collections.abc import Mapping

from mergewise_report.lists import listed

from mergewise_track.cases import printable

# Results without the key `trust` are distrusted for these flags. A cause that is not listed is shown by its name.
MEANINGS = {
    "few_samples": "got fewer than 10 samples",
    "unstable": "did not settle during warm-up",
    "machine_bound": "measured the machine instead of the emulated link",
    "host_bound": "measured the host instead of the GPU",
    "drift": "drifted during the measurement",
}


def summary(cases: Mapping[str, dict[str, list[str]]]) -> dict[str, object]:
    """Returns the JSON key `trust` in the form that a result has. Each case, by its name, has its sides' flags."""
    counts: Counter[str] = Counter()
    sides: dict[str, set[str]] = {}
    for case in cases.values():
        counts.update({flag for flags in case.values() for flag in flags})
        for side, flags in case.items():
            for flag in flags:
                sides.setdefault(flag, set()).add(side)
    parts = []
    for flag, count in sorted(counts.items()):
        side = "both sides" if len(sides[flag]) > 1 else min(sides[flag]) and f"the {min(sides[flag])} side"
        parts.append(
            f"{count} case{'s' * (count > 1)} {MEANINGS.get(flag, 'had a warning')} "
            f"(flag {printable(flag)}{f', on {side}' * bool(side)})"
        )
    names = [name for name, case in cases.items() if case]
    whose = f"the time{'s' * (len(names) > 1)} of {listed(names, 1)}" if 0 < len(names) < len(cases) else "these times"
    return {
        "level": "distrusted" if counts else "trusted",
        "causes": sorted(counts),
        "text": f"Do not trust {whose}: {'; '.join(parts)}." * bool(parts),
    }
