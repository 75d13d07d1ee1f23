# SPDX-License-Identifier: Apache-2.0
"""What a run says before it measures anything, and what it leaves on the terminal."""

import json
import signal
import subprocess
from pathlib import Path
from typing import Any

import pytest
from processes import end, lines_until, result_of
from terminals import in_terminal

FEW = {"block": 1, "max": 2}


def without_ranks(config: Path) -> Path:
    keys = json.loads(config.read_text())
    del keys["ranks"]
    config.write_text(json.dumps(keys))
    return config


def test_a_config_without_ranks_takes_all_of_a_launcher(program: Any, make_config: Any, tmp_path: Path) -> None:
    config = without_ranks(make_config(strategies=["single"], iterations=FEW))
    words = ("run", config, "-o", tmp_path, "--world-size", 3, "--rendezvous", f"file:{tmp_path / 'meet'}")
    ranks = [program.start(*words, "--rank", rank) for rank in range(3)]
    endings = [end(rank, 120) for rank in ranks]
    assert [code for code, _ in endings] == [0] * 3
    assert [case["ranks"] for case in result_of(tmp_path)["cases"]] == [3]


def test_alone_it_gets_two_ranks_and_its_link(program: Any, make_config: Any, tmp_path: Path) -> None:
    config = without_ranks(make_config(strategies=["single"], iterations=FEW, link={"a_us": 500, "gbps": 2}))
    (case,) = program.json("run", config, "-o", tmp_path, "--json")["cases"]
    assert (case["ranks"], case["link"]["gbps"]) == (2, 2)
    assert [case["ranks"] for case in program.json("simulate", config, "--json")["cases"]] == [2]


@pytest.mark.parametrize(
    ("typed", "note"),
    [
        (
            "--batch 8 --strategy omgs,ddp",
            "omgs was made for compressed gradients, and this run has none: add --compressor",
        ),
        ("--batch 8 --strategy omgs,ddp --compressor none --compressor topk", ""),
        ("--ranks 2", ""),
    ],
)
def test_an_unusual_case_gets_a_note(program: Any, typed: str, note: str) -> None:
    done = program.run("run", "--model", "resnet18", *typed.split(), "--dry-run")
    assert done.returncode == 0 and note in done.stderr
    assert note or "made for compressed" not in done.stderr


def test_a_finished_run_erases_its_progress_line(program: Any, make_config: Any, tmp_path: Path) -> None:
    command = f"{program.path} run {make_config(strategies=['single'], iterations=FEW)} -o {tmp_path} 2>&1"
    progress, _, _ = in_terminal(["sh", "-c", command], 100).partition("Device:")
    assert "measuring" in progress and progress.endswith("\r\x1b[K")


def test_an_interruption_says_what_is_missing(program: Any, make_config: Any, tmp_path: Path) -> None:
    make_config("slow", tensors=[(4000, 300.0)])
    config = make_config(
        workloads=[{"file": "small.model.yaml"}, {"file": "slow.model.yaml"}], strategies=["single", "ddp"]
    )
    process = program.start("run", config, "-o", tmp_path)
    lines_until(process, "slow, 2 ranks: verifying")
    process.send_signal(signal.SIGINT)
    code, errors = end(process, 60)
    assert code == 3 and "the run lacks 2 cases, from slow on: to finish it, add --resume" in errors
    resumed: subprocess.CompletedProcess[str] = program.run("run", config, "-o", tmp_path, "--resume")
    assert resumed.returncode == 0 and result_of(tmp_path)["complete"]
