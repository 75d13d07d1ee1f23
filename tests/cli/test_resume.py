# SPDX-License-Identifier: Apache-2.0
"""`run --resume` keeps the finished cases, measures the rest, and rejects a run whose setup has changed."""

import json
import os
import re
import shutil
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

import jsonschema
import pytest
from processes import ROOT, lines_until, ranks_of, result_of


def test_a_killed_run_goes_on_after_its_finished_sets_on_another_host(
    program: Any, make_config: Callable[..., Path], tmp_path: Path
) -> None:
    make_config("slow", tensors=[(4000, 40.0)])
    config = make_config(
        "quick",
        strategies=["single"],
        compressors=["none", "fp16"],
        workloads=[{"file": "quick.model.yaml"}, {"file": "slow.model.yaml"}],
    )
    out = tmp_path / "out"
    process = program.start("run", config, "--out", out, "--resume", SLURMD_NODENAME="n1")
    lines_until(process, "slow, 2 ranks: measuring")
    os.kill(ranks_of(process.pid)[0], signal.SIGKILL)
    table = process.communicate(timeout=60)[0].split("Result:")[0]
    before = result_of(out)
    finished = [case for case in before["cases"] if case["status"] == "ok"]
    assert 2 <= len(finished) < 4 and "Job: quick, batch 2, 2 ranks on n1." in table and " fp16 " in table

    done = program.run("run", config, "--out", out, "--resume", "--budget", "10m", SLURMD_NODENAME="n2")
    assert done.returncode == 0, done.stderr
    assert f"resuming after {len(finished)} finished cases" in done.stderr and "quick" not in done.stderr
    steps = re.findall(r"(?m)^single\D*(?:fp16)? +1 +([\d.]+) ", table)
    assert len(steps) == 2 and all(f" {step}" in done.stdout for step in steps)
    assert "2 ranks on n1, and later on n2." in done.stdout
    after = result_of(out)
    # The diagnosis is made anew at the end, where it can point to the other sets' compressors.
    kept, then = ([case | {"diagnosis": None} for case in cases] for cases in (after["cases"], finished))
    assert after["complete"] and kept[: len(then)] == then
    assert [case["hosts"] for case in after["cases"][len(finished) :]] == [["n2", "n2"]] * (4 - len(finished))
    assert [after[key] for key in ("started", "environment")] == [before[key] for key in ("started", "environment")]
    assert [run["kept_cases"] for run in after["resumed"]] == [len(finished)]
    schema = json.loads((ROOT / "docs/schema/result.schema.json").read_text())
    schema["$defs"]["profile"] = json.loads((ROOT / "docs/schema/profile.schema.json").read_text())
    jsonschema.Draft202012Validator(schema).validate(after)
    profiles = {case["profile"] for case in after["cases"]}
    assert set(after["profiles"]) == profiles == {calibration["profile"] for calibration in after["calibrations"]}
    assert 2 * len(after["order"]) == sum(len(case["samples_ns"]) for case in after["cases"])
    events = json.loads((out / "trace.json").read_text())["traceEvents"]
    processes = [event["pid"] for event in events if event["name"] == "process_name"]
    assert len(set(processes)) == len(processes) == 4 * 3


@pytest.fixture(scope="module")
def whole(program: Any, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("whole")
    (folder / "model.yaml").write_text(
        "{schema: mergewise/model/1, name: net, batch: 1, forward_ms: 1,"
        " tensors: [{name: t, bytes: 400, backward_ms: 1}]}"
    )
    (folder / "config.yaml").write_text(
        "{name: whole, workloads: [{file: model.yaml}], strategies: [single],"
        " ranks: [1], iterations: {block: 2, max: 10}}"
    )
    assert program.run("run", folder / "config.yaml", "--out", folder).returncode == 0
    return folder


@pytest.fixture
def folder(whole: Path, tmp_path: Path) -> Path:
    """A copy of a whole run and its inputs, which are thereby reached by other paths."""
    return shutil.copytree(whole, tmp_path / "copy")


def refusal(program: Any, folder: Path, *arguments: object) -> str:
    before = {file: file.read_bytes() for file in folder.iterdir()}
    done = program.run("run", folder / "config.yaml", "--out", folder, "--resume", *arguments)
    assert done.returncode == 2 and done.stderr.count(f"cannot resume {folder}/result.json") == 1, done.stderr
    assert {file: file.read_bytes() for file in folder.iterdir()} == before
    return done.stderr


def change_machine(folder: Path, key: str, change: Callable[[Any], object]) -> None:
    result = result_of(folder)
    (machine,) = result["setup"]["machines"]
    machine[key] = change(machine[key])
    (folder / "result.json").write_text(json.dumps(result))


def test_a_whole_result_is_not_measured_again_where_memory_differs_a_little(program: Any, folder: Path) -> None:
    change_machine(folder, "memory_bytes", lambda size: size - (1 << 20))
    before = result_of(folder)
    done = program.run("run", folder / "config.yaml", "--out", folder, "--resume", "--format", "json")
    assert done.returncode == 0 and "connecting" not in done.stderr, done.stderr
    assert json.loads(done.stdout) == result_of(folder) and result_of(folder)["cases"] == before["cases"]
    assert result_of(folder)["complete"]


def test_resuming_a_finished_run_changes_nothing(program: Any, disproved_costs: Path, tmp_path: Path) -> None:
    run = ("run", disproved_costs, "--out", tmp_path, "-v")
    first = program.run(*run, COLUMNS="400")
    before = result_of(tmp_path)
    assert "The plans for topk assume" in first.stdout, first.stderr
    for starts in (1, 2):
        assert program.run(*run, "--resume", COLUMNS="400").stdout == first.stdout
        after = result_of(tmp_path)
        assert len(after.pop("resumed")) == starts and after == before
    assert not list(tmp_path.glob("result-*"))


def test_a_result_of_another_method_is_refused(program: Any, folder: Path) -> None:
    (folder / "result.json").write_text(json.dumps(result_of(folder) | {"method": 9}))
    assert "`method` 9, and this release has" in refusal(program, folder)


def test_a_kept_case_that_the_budget_cut_short_still_asks_for_more(program: Any, folder: Path) -> None:
    result = result_of(folder)
    result["cases"][0].update(stopped="budget", flags=["few_samples"])
    (folder / "result.json").write_text(json.dumps(result))
    done = program.run("run", folder / "config.yaml", "--out", folder, "--resume")
    assert "on an idle machine with a larger --budget" in done.stdout, done.stderr


@pytest.mark.parametrize(
    ("key", "value", "words"),
    [
        ("processor", "Z80", 'the CPU was "Z80"'),
        ("cores", 999, "the number of cores was 999"),
        ("gpu", "V100", 'the GPU was "V100" and is now not set'),
        ("memory_bytes", 65536, "the memory in bytes was 65536"),
        ("link_gbps", 25, "the network speed in Gbit/s was 25"),
    ],
)
def test_another_kind_of_machine_is_refused(program: Any, folder: Path, key: str, value: object, words: str) -> None:
    change_machine(folder, key, lambda _: value)
    assert words in refusal(program, folder)


@pytest.mark.parametrize(
    ("file", "old", "new", "words"),
    [
        ("config.yaml", "max: 10", "max: 12", "the config's `iterations.max` was 10 and is now 12"),
        ("model.yaml", "backward_ms: 1", "backward_ms: 2", 'the model was "net (batch 1'),
        ("result.json", '"schema"', "", "it is damaged"),
        ("result.json", '"setup"', '"other"', "no `setup`"),
        ("result.json", '"samples_ns"', '"other"', "it is damaged"),
    ],
)
def test_a_changed_file_is_refused(program: Any, folder: Path, file: str, old: str, new: str, words: str) -> None:
    (folder / file).write_text((folder / file).read_text().replace(old, new))
    assert words in refusal(program, folder)


def test_another_number_of_ranks_is_refused_once(program: Any, folder: Path) -> None:
    assert "the number of ranks was 1 and is now 3" in refusal(program, folder, "--ranks", 3)


def test_launches_cannot_be_resumed(program: Any, folder: Path) -> None:
    done = program.run("run", folder / "config.yaml", "--out", folder, "--resume", "--launches", 2)
    assert done.returncode == 2 and "--launches" in done.stderr and "--resume" in done.stderr


@pytest.mark.parametrize("recorded", [True, False])
def test_other_numbers_of_ranks_on_each_host_are_refused(program: Any, folder: Path, recorded: bool) -> None:
    assert program.run("run", folder / "config.yaml", "--out", folder, "--ranks", 2).returncode == 0
    result = result_of(folder)
    assert result["setup"].pop("ranks_per_host") == [2]
    if recorded:
        result["setup"]["ranks_per_host"] = [1, 1]
    else:
        result["cases"][0]["hosts"] = ["n1", "n2"]
    (folder / "result.json").write_text(json.dumps(result))
    assert "ranks on each host was [1,1] and is now [2]" in refusal(program, folder, "--ranks", 2)
