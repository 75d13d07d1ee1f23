# SPDX-License-Identifier: Apache-2.0
"""Gives every test its tier, makes the first tier the default, and finds the build."""

import os
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parent
FIRST_TIER = [ROOT / name for name in ("tests/cli", "tests/tracking", "python/tests", "reports/tests")]


def newest_build() -> Path:
    built = [build for build in (ROOT / "build/release", ROOT / "build") if (build / "bin/mergewise").exists()]
    return max(built, key=lambda build: (build / "bin/mergewise").stat().st_mtime, default=ROOT / "build/release")


BUILD = Path(os.environ.get("MERGEWISE_BUILD") or newest_build()).absolute()
os.environ["MERGEWISE_BUILD"] = str(BUILD)
if BUILD.resolve() != (ROOT / "build/release").resolve():
    os.environ.setdefault("MERGEWISE_PROGRAM", str(BUILD / "bin/mergewise"))
os.environ["PATH"] = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path()])
os.environ["MERGEWISE_REPORT"] = "off"  # A report takes longer than most tests.
# The width of whichever terminal started pytest must not reach the programs under test.
os.environ.pop("COLUMNS", None)
os.unsetenv("COLUMNS")  # Importing readline, as pytest does, sets it without telling os.environ.


def pytest_configure(config: pytest.Config) -> None:
    """Whoever names a file or a marker gets exactly that."""
    named = {Path(path).resolve() for path in config.getoption("file_or_dir") or ["."]}
    if not config.option.markexpr and named <= {ROOT, ROOT / "tests"}:
        config.option.markexpr = "first_tier"


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """The other directories import packages that the first tier does not install."""
    related = any(collection_path.is_relative_to(one) or one.is_relative_to(collection_path) for one in FIRST_TIER)
    return True if config.option.markexpr == "first_tier" and not related else None


@pytest.hookimpl(tryfirst=True)
def pytest_itemcollected(item: pytest.Item) -> None:
    marks = {mark.name for mark in item.iter_markers()}
    if "nightly" not in marks:
        first = any(map(item.path.is_relative_to, FIRST_TIER)) and not marks & {"slow", "gated", "extended"}
        item.add_marker("first_tier" if first else "second_tier")


def pytest_report_header(config: pytest.Config) -> list[str]:
    hint = "This is the first tier. Select the others with `-m second_tier` or `-m nightly` (ci/README.md)."
    return [f"build: {BUILD} (MERGEWISE_BUILD names another)"] + [hint] * (config.option.markexpr == "first_tier")
