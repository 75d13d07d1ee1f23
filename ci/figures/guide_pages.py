# SPDX-License-Identifier: Apache-2.0
"""Runs the examples of the guide's pages, for their test and for ci/figures.sh, and writes their output into the pages.

An example is an `sh` block that a `text` block follows. The examples of a page run in order, in one directory.
An `excerpt` comment above an example shortens its output, as tutorial_page.py describes.
"""

import json
import re
import shutil
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import tutorial_page
from figure_runs import check_undisturbed, idle_cores
from tutorial_page import EXCERPT, ROOT, excerpt_of

PAGES = ("running.md", "clusters.md", "report.md", "nsight.md", "models.md", "advice.md", "pytorch.md")
# Only this section of these pages belongs to the guide.
_SECTIONS = {"advice.md": "The ranking on your cluster", "pytorch.md": "Buckets from a benchmark"}
_EXAMPLE = re.compile(EXCERPT + r"```sh\n(?P<command>[^`]*)```\n\n```text\n(?P<shown>.*?)```", re.DOTALL)


@dataclass(frozen=True)
class Example:
    command: str
    excerpt: str | None
    shown: str


def guide_of(name: str, page: str) -> str:
    """Returns the part of a page's text whose examples run here."""
    return page.split(f"\n## {_SECTIONS[name]}\n")[1].partition("\n## ")[0] if name in _SECTIONS else page


def examples_of(page: str) -> list[Example]:
    return [Example(**found.groupdict()) for found in _EXAMPLE.finditer(page)]


def outputs_of(page: str, directory: Path, program: Path, nsys: Path | None) -> list[str]:
    """Runs the page's examples in an empty directory, and returns what the page should show for each."""
    environment = tutorial_page.installation(directory, program, sys.executable)
    environment["COLUMNS"] = "120"
    environment["SLURMD_NODENAME"] = "node"  # The program prints this in place of the machine's name.
    if nsys:
        environment["PATH"] += f":{nsys.parent}"
    (directory / "ci").mkdir()
    (directory / "ci/cluster.sh").symlink_to(ROOT / "ci/cluster.sh")
    tutorial_page.save_files(page, directory)
    outputs = []
    for example in examples_of(page):
        printed = tutorial_page.run(example.command, directory, environment).expandtabs()
        outputs.append(excerpt_of(printed, example.excerpt) if example.excerpt else printed)
    return outputs


def with_outputs(page: str, outputs: Sequence[str]) -> str:
    for found, output in reversed(list(zip(_EXAMPLE.finditer(page), outputs, strict=True))):
        page = page[: found.start("shown")] + output + page[found.end("shown") :]
    return page


def _check_measurements(directory: Path) -> None:
    """An excerpt can omit the program's own warning. Skipped cases are no fault, since `recommend` always has some."""
    for file in directory.glob("out/*/result.json"):
        cases = json.loads(file.read_text())["cases"]
        check_undisturbed({"cases": [case for case in cases if case.get("samples_ns")]})


def rewrite(out: Path, program: Path, nsys: Path, busy: bool, names: Sequence[str] = PAGES) -> None:
    """Runs the examples in out/guide, and rewrites the pages with their output.

    It needs root, for ci/cluster.sh. Unless `busy` is set, a disturbed run is rejected and changes no page.
    """
    pages = {}
    with idle_cores(busy):
        for name in names:
            directory = out.resolve() / "guide" / Path(name).stem
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir(parents=True)
            page = (ROOT / "docs" / name).read_text(encoding="utf-8")
            guide = guide_of(name, page)
            pages[name] = page.replace(guide, with_outputs(guide, outputs_of(guide, directory, program, nsys)))
            if not busy:
                _check_measurements(directory)
    for name, page in pages.items():
        (ROOT / "docs" / name).write_text(page, encoding="utf-8")
    if "nsight.md" in pages:  # guide_pictures.py must draw the published profile, and never a rejected one.
        shutil.copy(out / "guide/nsight/out/diagnose/diagnosis.report.html", out / "guide/nsight.html")
