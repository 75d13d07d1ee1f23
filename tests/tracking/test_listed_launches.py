# SPDX-License-Identifier: Apache-2.0
"""A directory of launches counts those that launches.json lists, and later ones of the same benchmark."""

import json
import re
from pathlib import Path

import pytest
from mergewise_track.readers.files import files_of
from samples import ROOT, name, result


def launch(number, second, run_id=None, config=None):
    Path(f"out/launch-{number}").mkdir(parents=True, exist_ok=True)
    Path(f"out/launch-{number}/result.json").write_text(
        json.dumps(
            {
                "started": f"2026-01-01T00:00:{second:02}Z",
                "run_id": run_id or f"r{number}",
                "config": config or {"accumulation": 1},
                "cases": [{"summary": {"median_ns": 100 + second}}],
            }
        )
    )


def taken():
    return [int(file.parent.name[-1]) for file in files_of(Path("out"), []) if file.name == "result.json"]


@pytest.mark.parametrize(
    "keys", [{"run_ids": ["r1", "r2", "r3"]}, {"cases": [{"medians_ns": [130, 110, 120]}]}], ids=["ids", "medians"]
)
def test_listed_launches_count_in_any_order(tmp_path, monkeypatch, keys):
    monkeypatch.chdir(tmp_path)
    for number, second in enumerate([30, 10, 20, 5, 40], 1):
        launch(number, second)
    launch(6, 50, config={"accumulation": 2})
    results = [f"launch-{number}/result.json" for number in (1, 2, 3)]
    Path("out/launches.json").write_text(json.dumps({"launches": 3, "results": results, **keys}))
    assert taken() == [1, 2, 3, 5]
    launch(1, 59, "of a newer run that was stopped")
    assert taken() == [1]


def test_launches_that_a_later_run_has_set_aside_do_not_count(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for number in (1, 2, 3):
        launch(number, number)
        Path(f"out/launch-{number}/result.json").rename(f"out/launch-{number}/result-20260101T000000Z.json")
    launch(1, 59, "of a newer run that was stopped")
    assert files_of(Path("out"), []) == [Path("out/launch-1/result.json")]


def test_the_keys_that_make_another_benchmark_are_those_of_rank(tmp_path, monkeypatch):
    """Tracking works without the binary, so it has its own list of the facts that may differ."""
    monkeypatch.chdir(tmp_path)
    source = (ROOT / "bench/verdict/stored_launch.cpp").read_text()
    allowed = re.findall(r'"config\.(\w+)"', re.search(r"kMayDifferInLaunches\[\]\{([^}]*)\}", source)[1])
    keys = json.loads((ROOT / "docs/schema/config.schema.json").read_text())["properties"]
    assert "iterations" in allowed
    launch(1, 10)
    Path("out/launches.json").write_text(
        json.dumps({"launches": 1, "results": ["launch-1/result.json"], "run_ids": ["r1"]})
    )
    for key in keys:
        launch(2, 20, config={"accumulation": 1, key: {"mode": 2}})
        assert taken() == ([1, 2] if key in (*allowed, "budget", "deadline", "description") else [1]), key


def test_a_reused_directory_has_only_its_newest_run(mergewise):
    stamp = "-20260101T000000Z"
    files = {"launch-1/result.json": result({"ddp": 1}), "launches.json": "{}", "trace.json": '{"traceEvents": []}'}
    for older in (f"launch-1/result{stamp}.json", f"launch-1/result{stamp}-2.json"):
        files[older] = result({"wfbp": 1})
    for companion in ("launch-1/bucket_caps.json", f"bucket_caps{stamp}-4711.json", f"launches{stamp}.json"):
        files[companion] = '{"ddp": [25]}'
    for kind in ("plan", "profile"):
        files[f"{kind}.json"] = files[f"{kind}{stamp}.json"] = json.dumps({"a": 1, "schema": f"mergewise/{kind}/1"})
    for file, text in files.items():
        Path("out", file).parent.mkdir(parents=True, exist_ok=True)
        Path("out", file).write_text(text)
    done = mergewise("history add out --label n --json")
    assert json.loads(done.out)["left_out"] == [] and not done.err
    assert list(mergewise("history check --json").cases) == [name("ddp")]
