# SPDX-License-Identifier: Apache-2.0
"""A directory of launches counts those that launches.json lists, and later ones of the same benchmark."""

import json
from pathlib import Path

import pytest
from mergewise_track.readers.files import files_of


def launch(number, second, run_id=None, accumulation=1):
    Path(f"out/launch-{number}").mkdir(parents=True, exist_ok=True)
    Path(f"out/launch-{number}/result.json").write_text(json.dumps({
        "started": f"2026-01-01T00:00:{second:02}Z", "run_id": run_id or f"r{number}",
        "config": {"accumulation": accumulation}, "cases": [{"summary": {"median_ns": 100 + second}}]}))


def taken():
    return [int(file.parent.name[-1]) for file in files_of(Path("out"), []) if file.name == "result.json"]


@pytest.mark.parametrize("keys", [{"run_ids": ["r1", "r2", "r3"]}, {"cases": [{"medians_ns": [130, 110, 120]}]}],
                         ids=["ids", "medians"])
def test_listed_launches_count_in_any_order(tmp_path, monkeypatch, keys):
    monkeypatch.chdir(tmp_path)
    for number, second in enumerate([30, 10, 20, 5, 40], 1):
        launch(number, second)
    launch(6, 50, accumulation=2)
    results = [f"launch-{number}/result.json" for number in (1, 2, 3)]
    Path("out/launches.json").write_text(json.dumps({"launches": 3, "results": results, **keys}))
    assert taken() == [1, 2, 3, 5]
    launch(1, 59, "of a newer run that was stopped")
    assert taken() == [1]
