# SPDX-License-Identifier: Apache-2.0
"""Several launches of one config get one verdict, whether `run --launches` or a launcher started them."""

import json
import math
import shutil
import signal
from pathlib import Path
from typing import Any

import pytest
from page_text import page_of
from processes import ROOT, result_of

pytestmark = pytest.mark.gated


def launched(program: Any, config: Path, out: Path, *numbers: int) -> None:
    for number in numbers:
        done = program.run("run", config, "--out", out / f"launch-{number}")
        assert done.returncode == 0, done.stderr


def test_the_intervals_of_three_launches_are_those_between_them(program: Any, make_config: Any, tmp_path: Path) -> None:
    done = program.run("run", make_config(strategies=["single", "ddp", "wfbp"]), "--launches", 3, "--out", tmp_path)
    assert done.returncode == 0 and "3 launches together" in done.stdout, done.stderr
    pooled = json.loads((tmp_path / "launches.json").read_text())
    assert pooled["results"] == [f"launch-{number}/result.json" for number in (1, 2, 3)]
    assert program.json("rank", tmp_path, "--json") == pooled == program.json("report", tmp_path, "--json")
    # tests/unit/verdict/paired_launches_test.cpp has the coverage of these intervals.
    (ranking,) = pooled["verdict"]["rankings"]
    steps = {row["label"]: row for row in ranking["rows"]}
    change = steps["wfbp"]["change"]
    assert (pooled["verdict"]["basis"], ranking["baseline"]) == ("launches", 1)
    assert 1 + change["value"] == pytest.approx(steps["wfbp"]["step_ns"] / steps["ddp"]["step_ns"])
    assert 1 + change["value"] == pytest.approx(math.sqrt((1 + change["low"]) * (1 + change["high"])))
    orders = [result_of(tmp_path / f"launch-{number}")["order"] for number in (1, 2, 3)]
    assert not orders[0] == orders[1] == orders[2]


def test_a_stopped_second_run_leaves_the_finished_one(program: Any, make_config: Any, tmp_path: Path) -> None:
    out = tmp_path / "out"
    # A launch must last long enough for the signal to arrive within the run, also on a busy machine.
    config = make_config(tensors=[(4000, 20.0), (400, 20.0)], strategies=["single", "ddp"])
    command = ("run", config, "--launches", 3, "--out", out)
    assert program.run(*command).returncode == 0
    finished = program.run("report", out, "--format", "csv").stdout
    second = program.start(*command)
    assert any(line.startswith("launch 2 of") for line in second.stderr)
    second.send_signal(signal.SIGTERM)  # A shell's background job ignores SIGINT.
    second.communicate(timeout=120)
    shown = program.run("report", out, "--format", "csv")
    assert shown.stdout == finished and "a later run there is not among them" in shown.stderr
    assert "pool 3 launches" in page_of(out / "launches.json")
    ranked = program.run("rank", out, "--format", "json")
    assert ranked.returncode == 2 or json.loads(ranked.stdout)["launches"] == 2


def test_a_replaced_launch_is_not_pooled_until_they_are_ranked_again(
    program: Any, make_config: Any, tmp_path: Path
) -> None:
    config, out = make_config(strategies=["single", "ddp"]), tmp_path / "out"
    launched(program, config, out, 1, 2)
    pooled = program.run("rank", out, "--format", "csv").stdout
    launched(program, config, out, 2)
    assert program.run("report", out, "--format", "csv").stdout == pooled
    next(out.glob("launch-2/result-*.json")).unlink()
    refused = program.run("report", out, "--format", "csv")
    assert refused.returncode == 2 and "is another run than" in refused.stderr


def test_launches_that_were_started_one_by_one_are_pooled(program: Any, make_config: Any, tmp_path: Path) -> None:
    config, out = make_config(strategies=["single", "ddp"]), tmp_path / "my runs"
    launched(program, config, out, 10)
    alone = program.run("rank", out)
    assert alone.returncode == 2 and "has one launch" in alone.stderr
    assert program.run("run", out / "launch-10", "--out", out / "launch-9").returncode == 0
    (out / "launch-notes").mkdir()
    done = program.run("rank", out)
    assert done.returncode == 0 and "2 launches together" in done.stdout, done.stderr
    pooled = json.loads((out / "launches.json").read_text())
    assert pooled["results"] == ["launch-9/result.json", "launch-10/result.json"]


def test_what_is_no_launch_of_the_same_config_is_refused(program: Any, make_config: Any, tmp_path: Path) -> None:
    def refusal() -> str:
        done = program.run("rank", out)
        assert done.returncode == 2 and "launch-2" in done.stderr and not (out / "launches.json").exists()
        shutil.rmtree(out / "launch-2")
        return done.stderr

    out = tmp_path / "out"
    launched(program, make_config(strategies=["single", "ddp"]), out, 1)
    shutil.copytree(out / "launch-1", out / "launch-2")
    assert "has the samples of" in refusal()
    launched(program, make_config(strategies=["ddp", "single"]), out, 2)
    assert "case 1 is" in refusal()
    launched(program, make_config(strategies=["single", "ddp"], link={"a_us": 10, "gbps": 1}), out, 2)
    assert "the config's `link`" in refusal()
    (out / "launch-2").mkdir()
    (out / "launch-2/result.json").write_text((out / "launch-1/result.json").read_text()[:500])
    assert "not a whole result" in refusal()


@pytest.fixture
def stored(tmp_path: Path) -> Path:
    """Has three launches, of which the tests edit the last."""
    return Path(shutil.copytree(ROOT / "tests/golden/old_results/61b4e8d3/launches", tmp_path / "launches"))


def edit_last(stored: Path, path: tuple[Any, ...], value: object) -> None:
    document = part = result_of(stored / "launch-3")
    for key in path[:-1]:
        part = part[key]
    part[path[-1]] = value
    del document["verdict"]
    (stored / "launch-3/result.json").write_text(json.dumps(document))


@pytest.mark.parametrize(
    ("path", "value", "said"),
    [
        (("setup", "networks", 0), "another", "the model"),
        (("setup", "machines", 0, "processor"), "another", "the CPU"),
        (("environment", "mergewise", "version"), "9.9", "the version of Mergewise"),
        (("config", "accumulation"), 4, "`accumulation`"),
    ],
)
def test_a_stranger_is_refused_with_its_first_difference(
    program: Any, stored: Path, path: tuple[Any, ...], value: object, said: str
) -> None:
    edit_last(stored, path, value)
    done = program.run("rank", stored)
    assert done.returncode == 2 and said in done.stderr and "launch-3" in done.stderr, done.stderr


@pytest.mark.parametrize(
    ("path", "value", "note"),
    [
        (("environment", "host", "name"), "another", ""),
        (("complete",), False, "launch-3 is not finished"),
        (("cases", 1, "status"), "failed", "launch-3"),
    ],
)
def test_other_launches_are_pooled_with_a_note(
    program: Any, stored: Path, path: tuple[Any, ...], value: object, note: str
) -> None:
    edit_last(stored, path, value)
    program.run("rank", stored)
    pooled = json.loads((stored / "launches.json").read_text())
    assert pooled["launches"] == 3 and len(pooled["notes"]) == bool(note) and note in " ".join(pooled["notes"])
    assert note in page_of(stored / "launches.json")


@pytest.mark.parametrize(
    ("ranks_per_host", "kib", "usual_ms", "last_ms", "is_pooled"),
    [
        ([2], 43, 0.3, 1.4, True),
        ([2], 43, 0.3, 8, True),
        ([2], 43, 3, 30, False),
        ([2], 8192, 1, 3.9, True),
        ([2], 8192, 1, 4.1, False),
        ([1, 1], 43, 0.3, 1.1, True),
        ([1, 1], 43, 0.3, 1.4, False),
        ([1, 1], 8192, 10, 14, True),
        ([1, 1], 8192, 10, 16, False),
        ([1, 1], 8192, 10, 6, False),
    ],
)
def test_another_network_is_refused_but_a_busy_host_is_not(
    program: Any, stored: Path, ranks_per_host: list[int], kib: int, usual_ms: float, last_ms: float, is_pooled: bool
) -> None:
    for number, ms in enumerate((usual_ms, usual_ms, last_ms), 1):
        document = result_of(stored / f"launch-{number}")
        document["setup"]["ranks_per_host"] = ranks_per_host
        for calibration in document["calibrations"]:
            calibration["points"][-1].update(bytes=kib * 1024, ns=ms * 1e6)
            del calibration["points"][:-1]
        (stored / f"launch-{number}/result.json").write_text(json.dumps(document))
    done = program.run("rank", stored, "--no-report")
    assert (done.returncode, "calibrated bandwidth" in done.stderr) == ((0, False) if is_pooled else (2, True))
