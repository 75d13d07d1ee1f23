# SPDX-License-Identifier: Apache-2.0
"""Checks ci/gate.toml, and prints the listed tests that .ci/run would not run otherwise, one on each line.

Usage: .venv/bin/python ci/gate.py, after ci/build.sh. It exits with 1 if a command or a public Python function has no
test in the list, or if a listed test does not exist.
"""

import contextlib
import importlib
import io
import sys
from collections.abc import Iterable, Iterator, Mapping
from enum import Enum, auto

import pytest
import tomllib
from changed import FIRST_TIER
from reference import ROOT, SourceError, output_of, subcommands

# A section of the list has the patterns of the tests for each of its names.
Listing = Mapping[str, Mapping[str, list[str]]]


class Tier(Enum):
    FIRST = auto()  # This includes the tests marked `gated`, which .ci/run selects by that marker.
    SECOND = auto()
    NIGHTLY = auto()


class Collector:
    """A plugin of pytest that notes the tier of every collected test."""

    def __init__(self) -> None:
        self.tiers: dict[str, Tier] = {}

    def pytest_itemcollected(self, item: pytest.Item) -> None:
        marks = {mark.name for mark in item.iter_markers()}
        first = item.nodeid.startswith(FIRST_TIER) and not marks & {"slow", "extended"}
        self.tiers[item.nodeid] = Tier.NIGHTLY if "nightly" in marks else Tier.FIRST if first else Tier.SECOND


def collect(patterns: Iterable[str]) -> dict[str, Tier]:
    """All tests in the files of these patterns."""
    files = sorted({ROOT / pattern.partition("::")[0] for pattern in patterns})
    arguments = ["-c", str(ROOT / "pytest.ini"), "--collect-only", "-qq", *(str(one) for one in files if one.exists())]
    collector = Collector()
    with contextlib.redirect_stdout(io.StringIO()) as said:
        status = pytest.main(arguments, plugins=[collector])
    if status not in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
        raise SourceError(f"pytest cannot collect the listed files:\n{said.getvalue()}")
    return collector.tiers


def commands(*words: str) -> list[str]:
    """The commands that have no subcommands, such as `plan` and `history add`."""
    below = subcommands(output_of(*words, "--help"))
    return [command for name in below for command in commands(*words, name)] or [" ".join(words)]


def python_api() -> list[str]:
    sys.path.insert(0, str(ROOT / "python"))
    packages = map(importlib.import_module, ("mergewise", "mergewise_torch"))
    public = {name: getattr(package, name) for package in packages for name in package.__all__}
    return [
        name
        for name, value in public.items()
        if callable(value) and not (isinstance(value, type) and issubclass(value, Exception))
    ]


def patterns_of(listing: Listing) -> list[str]:
    return sorted({pattern for section in listing.values() for patterns in section.values() for pattern in patterns})


def matches(pattern: str, test: str) -> bool:
    return test == pattern or test.startswith((f"{pattern}::", f"{pattern}["))


def faults(listing: Listing, required: Mapping[str, list[str]], tiers: Mapping[str, Tier]) -> Iterator[str]:
    for section in {**required, **listing}:
        listed = listing.get(section, {})
        names = required.get(section, list(listed))
        for name in names:
            if not listed.get(name):
                yield f"`{name}` has no test in the gate: list one under [{section}]"
        for name in sorted(listed.keys() - names):
            yield f"[{section}] has `{name}`, which the product does not have: correct the name"
    for pattern in patterns_of(listing):
        found = {tier for test, tier in tiers.items() if matches(pattern, test)}
        if not found:
            yield f"there is no test {pattern}: list the one that replaced it"
        elif found == {Tier.NIGHTLY}:
            yield f"{pattern} runs only nightly: list a test of the first two tiers"


def sample(listing: Listing, tiers: Mapping[str, Tier]) -> list[str]:
    patterns = patterns_of(listing)
    return [test for test, tier in tiers.items() if tier is Tier.SECOND and any(matches(one, test) for one in patterns)]


def main() -> int:
    try:
        listing = tomllib.loads((ROOT / "ci/gate.toml").read_text(encoding="utf-8"))
        tiers = collect(patterns_of(listing))
        found = list(faults(listing, {"commands": commands(), "python": python_api()}, tiers))
    except (SourceError, tomllib.TOMLDecodeError) as error:
        found = [str(error)]
    if found:
        print(*(f"ci/gate.toml: {fault}" for fault in found), sep="\n", file=sys.stderr)
        return 1
    print(*sample(listing, tiers), sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
