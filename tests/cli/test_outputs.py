# SPDX-License-Identifier: Apache-2.0
"""A command's output does not destroy its inputs or earlier results."""

import json
import os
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


def test_a_measured_result_is_never_deleted(program, make_config, tmp_path):
    for count, name in enumerate("aabc", 1):
        done = program.run("run", make_config(name, ranks=[1], strategies=["single"]), "--out", tmp_path)
        assert names_in(tmp_path) == list("aabc"[:count]) and result_of(tmp_path)["name"] == name
        assert len(list(tmp_path.glob("trace*.json"))) == count
        assert ("Older: " in done.stdout) == (count > 1)
    (tmp_path / "d.yaml").write_text(
        "{name: d, workloads: [{file: a.model.yaml}], strategies: [single], clusters: [ethernet_10g], ranks: [2]}"
    )
    program.run("simulate", tmp_path / "d.yaml", "--out", tmp_path)
    assert names_in(tmp_path) == ["a", "a", "b", "c", "d"]


def test_runs_of_one_second_keep_their_results_traces_and_pages(program, make_config, tmp_path):
    config, out, run_ids = make_config(ranks=[1], strategies=["single"]), tmp_path / "out", []
    for _ in range(3):
        done = program.run("run", config, "--out", out)
        run_ids.append(result_of(out)["run_id"])
        (out / "report.html").write_text(run_ids[-1])
        os.utime(out / "result.json", (0, 0))
    assert "result-19700101T000000Z-2.json" in done.stdout
    for time, run_id in zip(("-19700101T000000Z", "-19700101T000000Z-2", ""), run_ids, strict=True):
        assert json.loads((out / f"result{time}.json").read_text())["run_id"] == run_id
        assert (out / f"report{time}.html").read_text() == run_id and (out / f"trace{time}.json").exists()


def test_a_simulation_replaces_only_an_equal_one(program, make_config, tmp_path):
    flags = ("--model", tmp_path / "small.model.yaml", "--cluster", "ethernet_10g", "--ranks", 2, "--out", tmp_path)
    for size, expected in [(4000, 1), (4000, 1), (8000, 2)]:
        make_config(tensors=[(size, 1.0)])
        assert program.run("simulate", *flags).returncode == 0
        assert len(names_in(tmp_path)) == expected


def test_older_launches_still_open_after_later_runs(program, make_config, tmp_path):
    config, out, pooled = make_config(strategies=["single", "ddp"]), tmp_path / "out", []
    for launches in (3, 2, 3):
        done = program.run("run", config, "--launches", launches, "--out", out)
        assert done.returncode == 0 and ("Older: " in done.stdout) == bool(pooled)
        pooled.append(json.loads((out / "launches.json").read_text()))
        (out / "report.html").write_text(pooled[-1]["run_ids"][0])
    assert "Older: " not in program.run("rank", out).stdout, "the same ranking needs no copy"
    files = sorted(out.glob("launches-*.json"), key=lambda file: file.stem)
    for file, before in zip(files, pooled[:2], strict=True):
        again = program.json("report", file, "--json")
        assert (again["run_ids"], again["verdict"]) == (before["run_ids"], before["verdict"])
        assert (out / f"{file.stem.replace('launches', 'report')}.html").read_text() == before["run_ids"][0]
    assert len(list(out.glob("launch-*/result*.json"))) == 3 + 2 + 3


@pytest.mark.slow
def test_a_second_recommendation_keeps_the_files_of_the_first(program, make_config, tmp_path):
    make_config()
    out = tmp_path / "out"
    command = ("recommend", "--file", tmp_path / "small.model.yaml", "--ranks", 2, "--budget", "10s", "--out", out)
    assert program.run(*command).returncode == 0
    first = {stem: (out / f"{stem}.json").read_text() for stem in ("result", "trace", "plan", "profile")}
    assert "Older: " in program.run(*command).stdout
    for stem, text in first.items():
        assert [file.read_text() for file in out.glob(f"{stem}-*T*Z.json")] == [text]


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
def test_an_older_profile_is_kept(program, tmp_path):
    (tmp_path / "p.json").write_text("older")
    command = ["calibrate", "--file", ROOT / "configs/models/tiny.yaml", "--out", tmp_path / "p.json"]
    process = program.start(*command, "--ranks", 2, "--budget", "10m", "--largest", "16MiB")
    lines_until(process, "measuring all_reduce, round 1 of")
    process.terminate()
    end(process, 60)
    assert program.run(*command, "--ranks", 1, "--largest", "1KiB").returncode == 0
    assert [file.read_text() for file in tmp_path.glob("p-*.json")].count("older") == 1
    (tmp_path / "p.json").unlink()
    (tmp_path / "p.json").write_text("before a whole one")
    assert program.run(*command, "--ranks", 2, "--largest", "1KiB", "--budget", "5s").returncode == 0
    assert "before a whole one" in [file.read_text() for file in tmp_path.glob("p-*.json")]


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
