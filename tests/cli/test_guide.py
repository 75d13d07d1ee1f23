# SPDX-License-Identifier: Apache-2.0
"""Runs the examples of the guide's pages as they stand there, and compares their output with what the pages show."""

import os
import re
import shutil
import sys
from pathlib import Path
from typing import Any

import pytest
from named_blocks import named_blocks
from needs import installed_nsys, need_nvtx_recorder, skip_or_fail
from processes import ROOT

sys.path.insert(0, str(ROOT / "ci/figures"))

import guide_pages  # noqa: E402
from tutorial_page import StepFailed, excerpt_of, with_outputs  # noqa: E402

# These commands measure nothing, so they print the same on every machine.
EXACT = re.compile(r"mergewise simulate |.*--dry-run")
# The first columns of a table's head, a heading, and the paths of written files depend on no measurement.
STEADY = re.compile(
    r"(?m)^(?:\[0\])? ?((?:strategy|setting|bucket|case|host|ranks|Time \(%\))  +\S+ +\S+"
    r"|Exposed time \(|(?:Report|Export): \S+)"
)
OUTPUT = "device\n\nhead\nrow\nbound\n\nadvice\npath\n"


def text_of(name: str) -> str:
    return (ROOT / "docs" / name).read_text(encoding="utf-8")


def steady_parts(output: str) -> set[str]:
    return {" ".join(part.split()) for part in STEADY.findall(output)}


def follow(name: str, directory: Path, program: Any, nsys: Path | None = None) -> None:
    page = guide_pages.guide_of(name, text_of(name))
    examples = guide_pages.examples_of(page)
    assert len(examples) == page.count("```text") > 0, "every output needs its command"
    for example, output in zip(examples, guide_pages.outputs_of(page, directory, program.path, nsys), strict=True):
        remedy = f"{example.command}: run ci/figures.sh guide"
        if EXACT.match(example.command):
            assert output == example.shown, remedy
        else:
            assert steady_parts(output) >= steady_parts(example.shown) != set(), remedy


@pytest.mark.extended
@pytest.mark.parametrize("name", [name for name in guide_pages.PAGES if name != "nsight.md"])
def test_the_examples_print_what_the_page_shows(program: Any, tmp_path: Path, name: str) -> None:
    if "ci/cluster.sh" in text_of(name) and os.geteuid() != 0:
        skip_or_fail("emulated hosts need root")
    follow(name, tmp_path, program)


@pytest.mark.extended
@pytest.mark.parametrize("may_install", [False, pytest.param(True, marks=pytest.mark.nightly)])
def test_the_examples_for_nsight_systems(program: Any, tmp_path: Path, may_install: bool) -> None:
    need_nvtx_recorder(program.path)
    if not (may_install or shutil.which("nsys") or (ROOT / "build/nsys-env").is_dir()):
        pytest.skip("only the nightly tests download Nsight Systems")
    follow("nsight.md", tmp_path, program, Path(installed_nsys()))


def test_the_worked_example_agrees_with_the_demo() -> None:
    table = named_blocks(text_of("report.md"))["worked example"]
    worked = [int(value) for value in re.findall(r"(?m)(\d+) (?:ms|%) \|$", table)]
    step, compute, exposed, communication, hidden, share = worked
    assert (exposed, hidden, share) == (step - compute, communication - exposed, round(100 * hidden / communication))
    (row,) = re.findall(r"(?m)^ddp +3 +(4[\d.]+) .* baseline +(\d+) % +([\d.]+)", text_of("tutorial.md"))
    assert [step, share, exposed] == pytest.approx(list(map(float, row)), rel=0.03)


@pytest.mark.parametrize(
    ("excerpt", "shown"),
    [
        ("^head .. ^row ; ^path", "...\nhead\nrow\n...\npath\n"),
        ("^device ; ^head ..", "device\n\nhead\nrow\nbound\n...\n"),
        ("^advice ..", "...\nadvice\npath\n"),
    ],
)
def test_an_excerpt_marks_what_it_omits(excerpt: str, shown: str) -> None:
    assert excerpt_of(OUTPUT, excerpt) == shown


@pytest.mark.parametrize("excerpt", ["^gone", "^head .. ^gone", "^path ; ^head"])
def test_an_excerpt_that_no_longer_matches_fails(excerpt: str) -> None:
    with pytest.raises(StepFailed, match="no line matches"):
        excerpt_of(OUTPUT, excerpt)


def test_only_the_outputs_are_rewritten() -> None:
    example = "```sh\na\n```\n\n```text\n{}```\n"
    page = f"```sh\nsrun\n```\n\n{example}\n<!-- excerpt: b -->\n\n{example}"
    assert guide_pages.with_outputs(page.format("", "old\n"), ["1\n", "`2`\n"]) == page.format("1\n", "`2`\n")


def test_the_tutorial_shortens_only_new_outputs() -> None:
    page = "\n## 2. Run\n\n<!-- excerpt: ^row -->\n\n```sh\na\n```\n\n```text\n{}```\n"
    assert with_outputs(page.format("old\n"), {"a\n": OUTPUT}) == page.format("...\nrow\n...\n")
    assert with_outputs(page.format("old\n"), {}) == page.format("old\n")
