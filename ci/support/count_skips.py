#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Counts skipped tests by reason: `count_skips.py DIRECTORY`, which has logs of `pytest -rs` and of GoogleTest."""

import re
import sys
from collections import Counter
from pathlib import Path

PYTEST = re.compile(r"^SKIPPED \[(\d+)\] \S+?(?::\d+)?: (.*)$", re.MULTILINE)
# The reason is the first line after the place. A test that gives none has its verdict there.
GTEST = re.compile(r"^\S+:\d+: Skipped\n(?!\[  SKIPPED)(.+)?|^\S+:\d+: Skipped$", re.MULTILINE)


def count(directory: Path) -> Counter[str]:
    reasons: Counter[str] = Counter()
    for log in sorted(directory.iterdir()):
        text = log.read_text(encoding="utf-8", errors="replace")
        if log.suffix == ".ctest":
            reasons.update(reason or "no reason was given" for reason in GTEST.findall(text))
        else:
            for number, reason in PYTEST.findall(text):
                reasons[reason] += int(number)
    return reasons


def main() -> None:
    reasons = count(Path(sys.argv[1]))
    print(f"{'skipped':<14} {sum(reasons.values())}")
    for reason, number in reasons.most_common():
        print(f"{number:>14} {reason}")


if __name__ == "__main__":
    main()
