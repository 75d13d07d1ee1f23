# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of the pages on tracking and microbenchmarks, and checks the outputs that they show.

tests/launchers/test_nightly_job.py runs the commands of the nightly job.
"""

import json
import re
import shutil
import subprocess
from pathlib import Path

import nccl_samples
import pytest
from named_blocks import named_blocks, unnamed_commands
from needs import BUILD
from samples import ROOT, name, run_result
from test_examples import install, script

PAGE = (ROOT / "docs/tracking.md").read_text()
REFERENCE = (ROOT / "docs/reference/tracking.md").read_text()
MICROBENCHMARKS = (ROOT / "docs/google-benchmark.md").read_text().partition("\n## Microbenchmarks\n")[2]
BLOCKS = named_blocks(PAGE)


def microbenchmark_command(words: str) -> str:
    return next(block for block in unnamed_commands(MICROBENCHMARKS) if words in block)


def shell(block: str, codes: tuple[int, ...] = (0,)) -> str:
    """Returns the output of a block's last command, which must exit with one of `codes`. The others must succeed."""
    commands = block.replace("\\\n", "").splitlines()
    for command in commands:
        done = subprocess.run(["sh", "-c", command], capture_output=True, text=True, timeout=600, check=False)
        assert done.returncode in (codes if command == commands[-1] else (0,)), command + done.stdout + done.stderr
    return done.stdout


def assert_shows(shown: str, output: str) -> None:
    """The page may wrap lines, and `...` stands for text that it leaves out."""
    pattern = ".+".join(re.escape(" ".join(part.split())) for part in shown.split("..."))
    assert re.fullmatch(pattern, " ".join(output.split())), output


def test_the_page_links_to_every_recipe():
    recipes = {file.name for file in (ROOT / "examples/ci").iterdir()} - {"README.md"}
    assert set(re.findall(r"\]\(\.\./examples/ci/(.+?)\)", PAGE)) == recipes


def test_the_pages_have_no_script_that_no_test_runs():
    """Unnamed `sh` blocks all run, whereas a named block runs only if a test asks for it."""
    tests = (ROOT / "tests/tracking/test_tracking_manual.py", ROOT / "tests/launchers/test_nightly_job.py")
    source = "".join(file.read_text() for file in tests)
    assert not [block for block in named_blocks(PAGE + REFERENCE) if f'"{block}"' not in source]
    assert not re.search(r"(?m)```|^    ", re.sub(r"(?s)```(sh|text|yaml)\n.*?```", "", PAGE + REFERENCE))


def test_the_outputs_are_those_of_the_stored_runs(mergewise):
    shutil.copytree(ROOT / "tests/golden/toy_runs", ".", dirs_exist_ok=True)
    for command in ("import eight_nights.json", "baseline --latest", "add new --label night-9"):
        assert mergewise(f"history {command}").code == 0
    compared, checked = mergewise("compare base new"), mergewise("history check")
    assert compared.code == checked.code == 1
    assert_shows(BLOCKS["output of compare"], compared.out)
    assert "Worst: ddp on toy, batch 1, 2 ranks, +18.4 %, since night-9" in " ".join(checked.out.split())


@pytest.mark.slow
def test_the_displayed_commands_run_in_their_order(monkeypatch):
    monkeypatch.setenv("PATH", f"{install('installed').parent}:{Path('tools').absolute()}", prepend=":")
    Path("log").write_text(nccl_samples.log())
    script("tools/all_reduce_perf", "cat log")
    shell("git init -q && git -c user.name=ci -c user.email=ci@example.com commit -q --allow-empty -m a")
    commit = shell("git rev-parse HEAD").strip()
    # Smaller gradients and fewer samples shorten the 30 runs.
    Path("toy.yaml").write_text(BLOCKS["model"].replace("1MiB", "1KiB"))
    compare, ab, track, baseline, backup, exact, files, nccl = (
        BLOCKS[block] for block in ("compare", "ab", "track", "baseline", "backup", "exact", "files", "nccl")
    )

    # On a busy machine, three runs may be too few for a verdict.
    assert "ddp on toy" in shell(compare, (1, 3))
    assert "Regression" in shell(ab.replace("--samples 10", "--samples 3"), (1,))
    assert "1 of the 8 entries" in shell(track, (3,))
    shell(track.splitlines()[-1] + " --repository https://example.com/a/b", (3,))
    assert f"/a/b/commit/{commit}" in Path("history.html").read_text()
    assert commit in shell(baseline)
    assert commit in shell(backup + "mergewise history list --db restored.db")

    shell(exact, (3,))
    in_ci = exact.partition(" --save")[0]
    shell(in_ci)
    assert "differs" in shell(in_ci.replace("toy.yaml", "slow.yaml"), (1,))
    shell(files, (1, 3))
    assert all("ddp on toy" in Path(f"speed.{suffix}").read_text() for suffix in ("xml", "md", "html"))
    assert "No regression" in shell(nccl)
    for block in unnamed_commands(PAGE + REFERENCE):
        shell(block)


def test_every_microbenchmark_is_listed():
    programs = re.findall(r"mergewise_benchmark\((micro_\w+)", (ROOT / "bench/micro/CMakeLists.txt").read_text())
    assert sorted(re.findall(r"(?m)^\| `(\w+)`", MICROBENCHMARKS)) == sorted(programs)


@pytest.mark.slow
def test_the_commands_for_microbenchmarks_run():
    for clone in (".", "base", "new"):
        script(
            f"{clone}/build/release/bin/micro_planners",
            f'exec "{BUILD}/bin/micro_planners" --benchmark_min_time=0.01 "$@"',
        )
    listing, run, ab = map(microbenchmark_command, ("--benchmark_list_tests", "--benchmark_out", "mergewise ab"))
    names = shell(listing)
    assert f"{listing}```\n\n```text\n{names}```" in MICROBENCHMARKS
    assert "groups=" in shell(run)
    assert [case["name"] for case in json.loads(Path("planners.json").read_text())["benchmarks"]] == names.split()
    # Runs of 10 ms can get any verdict.
    assert "plan/optimal/linear/512" in shell(ab, (0, 1, 3))


def test_the_history_commands_in_its_sentences_run(mergewise):
    Path("night.json").write_text(run_result("r1"))
    mergewise("history add night.json --label v1")
    commands = re.findall(r"`(?:history )?((?:add|baseline|show|check) [^`]+)`", PAGE + REFERENCE)
    # The test of the displayed commands runs `check --repository`.
    commands = [command for command in commands if "--repository" not in command]
    for command in sorted(commands, key=lambda text: text.startswith("add")):
        words = [
            word.strip("'").replace("LABEL", "v1").replace("CASE", name("ddp"))
            for word in re.findall(r"'.*?'|\S+", command)
        ]
        assert mergewise("history", *words).code == 0, command
