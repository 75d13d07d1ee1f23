# SPDX-License-Identifier: Apache-2.0
"""A command's output does not destroy its inputs or earlier results."""

import json
import shutil
import signal
import subprocess
import sys

import pytest
from processes import ROOT, end, lines_until, result_of


@pytest.mark.parametrize(
    ("source", "command"),
    [
        ("tests/golden/planner/edge_ddp_cap.json", "plan --strategy wfbp --profile link.json --output result.json"),
        ("configs/models/tiny.yaml", "calibrate --file link.yaml --out result.json"),
        ("configs/models/tiny.yaml", "recommend --file link.yaml --out ."),
        ("configs/quickstart.yaml", "run link.yaml --out ."),
        ("configs/simulate.yaml", "simulate link.yaml --out ."),
        ("tests/golden/old_results/d3b4bf1/result.json", "html link.json -o result.json"),
    ],
)
def test_an_output_never_replaces_its_input(program, tmp_path, monkeypatch, source, command):
    shutil.copy(ROOT / source, tmp_path / "result.json")
    (tmp_path / f"link{(ROOT / source).suffix}").symlink_to("result.json")
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "reports"))
    start = [sys.executable, "-m", "mergewise_report"] if command.startswith("html") else [program.path]
    done = subprocess.run(
        [*start, *command.split()], cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False
    )
    assert done.returncode == 2 and "is the file to read" in done.stderr, done.stderr
    assert (tmp_path / "result.json").read_bytes() == (ROOT / source).read_bytes()


def names_in(folder):
    return sorted(json.loads(file.read_text())["name"] for file in folder.glob("result*.json"))


def test_an_older_result_is_kept_unless_it_has_the_same_config(program, make_config, tmp_path):
    for name, expected in [("a", ["a"]), ("a", ["a"]), ("b", ["a", "b"]), ("c", ["a", "b", "c"])]:
        done = program.run("run", make_config(name, ranks=[1], strategies=["single"]), "--out", tmp_path)
        assert names_in(tmp_path) == expected and result_of(tmp_path)["name"] == name
        assert len(list(tmp_path.glob("trace*.json"))) == len(expected)
        assert ("Older: " in done.stdout) == (name != "a")
    (tmp_path / "d.yaml").write_text(
        "{name: d, workloads: [{file: a.model.yaml}], strategies: [single], clusters: [ethernet_10g], ranks: [2]}"
    )
    program.run("simulate", tmp_path / "d.yaml", "--out", tmp_path)
    assert names_in(tmp_path) == ["a", "b", "c", "d"]


def test_a_run_that_measured_nothing_replaces_nothing(program, make_config, tmp_path):
    (tmp_path / "result.json").write_text("older")
    process = program.start("run", make_config(tensors=[(4, 20000.0)], ranks=[1]), "--out", tmp_path)
    lines_until(process, "preparing")
    process.terminate()
    process.send_signal(signal.SIGINT)
    code, errors = end(process, 60)
    assert code == 3 and "nothing was measured" in errors and "result.json" not in errors
    assert [file.read_text() for file in tmp_path.glob("result*")] == ["older"]


def test_an_unfinished_run_keeps_the_older_result_of_its_own_config(program, long_config, tmp_path):
    for _ in range(2):
        process = program.start("run", long_config, "--out", tmp_path)
        lines_until(process, "measuring")
        process.terminate()
        end(process, 60)
    assert names_in(tmp_path) == ["long", "long"]


@pytest.mark.parametrize("on_this_host", [True, False])
def test_two_runs_into_one_folder_both_keep_theirs(program, make_config, long_config, tmp_path, on_this_host):
    model = tmp_path / "long.model.yaml"
    model.write_text(json.dumps(json.loads(model.read_text()) | {"forward_ms": 100}))
    process = program.start("run", long_config, "--ranks", 1, "--out", tmp_path)
    if on_this_host:
        lines_until(process, "measuring")
        done = program.run("run", make_config(ranks=[1]), "--out", tmp_path)
    else:  # It knows nothing of the lock. This comes before the first run's first sample.
        lines_until(process, "connecting")
        (tmp_path / "result.json").write_text('{"name": "small"}')
        lines_until(process, "measuring")
    process.terminate()
    _, errors = end(process, 60)
    assert names_in(tmp_path) == ["long", "small"]
    assert f"{tmp_path}/result-" in (done.stdout if on_this_host else errors)


@pytest.mark.slow
def test_an_older_profile_is_kept_until_a_calibration_is_whole(program, tmp_path):
    (tmp_path / "p.json").write_text("older")
    command = ["calibrate", "--file", ROOT / "configs/models/tiny.yaml", "--out", tmp_path / "p.json"]
    process = program.start(*command, "--ranks", 2, "--budget", "10m", "--largest", "16MiB")
    lines_until(process, "measuring all_reduce, round 1 of")
    process.terminate()
    end(process, 60)
    assert program.run(*command, "--ranks", 1, "--largest", "1KiB").returncode == 0
    assert [file.read_text() for file in tmp_path.glob("p-*.json")] == ["older"]


def test_launches_keep_clear_of_another_run(program, make_config, long_config, tmp_path):
    process = program.start("run", long_config, "--ranks", 1, "--launches", 2, "--out", tmp_path)
    lines_until(process, "measuring")
    done = program.run("run", make_config(ranks=[1]), "--launches", 2, "--out", tmp_path)
    process.terminate()
    end(process, 60)
    assert done.returncode == 0, done.stderr
    (launches,) = tmp_path.glob("launches*.json")
    assert {case["workload"] for case in json.loads(launches.read_text())["cases"]} == {"small"}


def test_a_reproduction_spares_the_published_files(program, tmp_path):
    (tmp_path / "traces").mkdir()
    (tmp_path / "traces/times.json").write_text("{}")
    done = program.run("reproduce", "omgs", "--reference", tmp_path, "--out", tmp_path / "traces/times.json")
    assert done.returncode == 2 and "is the file to read" in done.stderr


@pytest.mark.slow
def test_a_profilers_trace_and_an_older_plan_are_kept(program, make_config, tmp_path):
    make_config()
    for older in ("alone", "beside a result"):
        for stem in ("trace", "plan"):
            (tmp_path / f"{stem}.json").write_text(older)
        program.run("recommend", "--file", tmp_path / "small.model.yaml", "--ranks", 2, "--out", tmp_path)
        assert [file.read_text() for file in tmp_path.glob("*-*.json")].count(older) == 2
