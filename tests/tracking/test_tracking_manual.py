# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of docs/tracking.md. tests/launchers/test_nightly_job.py runs those of its nightly job."""

import os
import re
import subprocess
from pathlib import Path

import nccl_samples
import pytest
from samples import ROOT, name, run_result
from test_examples import COMMIT, install, script

PAGE = (ROOT / "docs/tracking.md").read_text()
NIGHTLY = re.search(r"(?s)### Repeat a run every night\n.*?(?=\n### )", PAGE)[0]
REST = PAGE.replace(NIGHTLY, "")


def shell(command):
    variables = {"COMMIT": COMMIT, "URL": "https://example.com/a/b"}
    return subprocess.run(
        ["sh", "-c", command], capture_output=True, text=True, timeout=600, check=False, env=os.environ | variables
    )


def test_the_page_links_to_the_recipe_and_has_no_script_that_no_test_runs():
    assert "](../examples/ci/slurm-cluster.sh)" in NIGHTLY and (ROOT / "examples/ci/slurm-cluster.sh").is_file()
    assert "```" not in PAGE


@pytest.mark.slow
def test_the_displayed_commands_run_in_their_order(monkeypatch):
    monkeypatch.setenv("PATH", f"{install('installed').parent}:{Path('tools').absolute()}", prepend=":")
    Path("log").write_text(nccl_samples.log())
    script("tools/all_reduce_perf", "cat log")
    shell("git init -q && git -c user.name=ci -c user.email=ci@example.com commit -q --allow-empty -m a")
    ab, launches, compare, add, check = re.findall(r"(?m)^    (\S.*)", REST)
    assert "No regression" in shell(ab).stdout
    for command in (launches, launches.replace("-o base", "-o new"), "mergewise run ci"):
        assert shell(command).returncode == 0
    assert shell(compare).returncode != 2 and "single on net" in Path("compare.html").read_text()
    assert f"Added 1 case to {COMMIT}." in shell(add).stdout
    assert "1 of the 8 entries" in shell(check).stdout and f"/a/b/commit/{COMMIT}" in Path("history.html").read_text()


def test_the_history_commands_in_its_sentences_run(mergewise):
    Path("night.json").write_text(run_result("r1"))
    mergewise("history add night.json --label v1")
    commands = re.findall(r"`(?:history )?((?:add|baseline|show|check) [^`]+)`", REST)
    assert len(commands) >= 5
    for command in sorted(commands, key=lambda text: text.startswith("add")):
        words = [
            word.strip("'").replace("LABEL", "v1").replace("CASE", name("ddp"))
            for word in re.findall(r"'.*?'|\S+", command)
        ]
        assert mergewise("history", *words).code == 0, command
