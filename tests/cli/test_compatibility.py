# SPDX-License-Identifier: Apache-2.0
"""The configs, results, launches, profiles and model files of earlier builds work as they did then."""

import csv
import json
import shutil
import statistics
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from page_text import page_of
from processes import ROOT, result_of

pytestmark = pytest.mark.gated

GOLDEN = ROOT / "tests/golden/old_results/d3b4bf1"
OLD = result_of(GOLDEN)
RESULTS = ROOT / "tests/golden/old_results"


def test_its_quickstart_is_understood_as_then(program: Any) -> None:
    dry_run = program.json("run", GOLDEN / "quickstart.yaml", "--ranks", 4, "--dry-run", "--json")
    assert OLD["config"].items() <= dry_run["config"].items()
    assert dry_run["cases"] == len(OLD["cases"])


@pytest.mark.parametrize("case", OLD["cases"], ids=lambda case: case["strategy"])
def test_its_profile_gives_the_same_plan_and_prediction(program: Any, tmp_path: Path, case: dict[str, Any]) -> None:
    profile = tmp_path / "profile.json"
    profile.write_text(json.dumps(OLD["profiles"][case["profile"]]))
    plan = program.json("plan", "--profile", profile, "--strategy", case["strategy"], "--format", "json")
    assert plan["groups"] == case["plan"]["groups"]
    assert plan["iteration_ns"] == pytest.approx(case["predicted_ns"], rel=1e-12)


@pytest.mark.parametrize(
    "release",
    [GOLDEN, RESULTS / "b025aeb5", RESULTS / "ea9cab31/launch-1"],
    ids=lambda release: release.relative_to(RESULTS).parts[0],
)
def test_its_result_becomes_a_report_with_every_case(tmp_path: Path, release: Path) -> None:
    page = tmp_path / "report.html"
    done = subprocess.run(
        [sys.executable, "-m", "mergewise_report", "html", release / "result.json", "-o", page],
        cwd=ROOT / "reports",
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    text = page.read_text().replace(",", "")
    for case in result_of(release)["cases"]:
        assert case["strategy"] in text
        if case["status"] != "skipped":
            median = case["summary"]["median_ns"]
            assert f"{median / (1e6 if median >= 1e6 else 1e3):.4g}" in text


@pytest.mark.parametrize("name", ["900433b/exported.yaml", "b025aeb5/shapes.json", "ea9cab31/model.yaml"])
def test_a_model_file_is_described_as_then(program: Any, name: str) -> None:
    file = RESULTS / name
    then = json.loads(file.with_name("described.json").read_text())
    if then["times_from"] == f"file {file.name}":  # A model without a `source` is named by the path that was given.
        then["times_from"] = f"file {file}"
    assert then.items() <= program.json("describe", file, "--json").items()


@pytest.mark.parametrize("release", ["900433b", "b025aeb5", "ea9cab31"])
def test_a_simulation_keeps_its_advice_its_plans_and_its_times(program: Any, tmp_path: Path, release: str) -> None:
    file = RESULTS / release / "simulated.json"
    then = json.loads(file.read_text())
    assert program.json("diagnose", file, "--advice", "--json") == then["advice"]
    assert then["advice"]["settings"][0]["headline"] in page_of(Path(shutil.copy(file, tmp_path)))
    for case in then["cases"]:
        (tmp_path / "profile.json").write_text(json.dumps(then["profiles"][case["profile"]]))
        plan = program.json("plan", "--profile", tmp_path / "profile.json", "--strategy", case["strategy"], "--json")
        assert plan["groups"] == case["plan"]["groups"]
        assert plan["iteration_ns"] == pytest.approx(case["predicted_ns"], rel=1e-12)


def test_a_sharded_plan_without_the_settings_of_fsdp2_keeps_its_times(program: Any, tmp_path: Path) -> None:
    file = Path(shutil.copy(RESULTS / "06a7b063/fsdp.json", tmp_path))
    then = json.loads(file.read_text())
    assert then["cases"][1]["plan"]["sharded"] and "sharding" not in then["cases"][1]["plan"]

    def row_of_fsdp(*command: object) -> str:
        done = program.run(*command)
        assert done.returncode == 0, done.stderr
        return next(" ".join(line.split()) for line in done.stdout.splitlines() if line.startswith("fsdp "))

    assert row_of_fsdp("report", file, "--format", "table").startswith("fsdp 4 179.00 94.00 46 % -3.2 %")
    assert row_of_fsdp("diagnose", file, "--no-report") == "fsdp 179.00 94.00 94.00 9.00 28.00 18.00 39.00"
    assert "simple schedule" in " ".join(program.run("report", file, "--format", "table").stdout.split())
    assert "179" in page_of(file)
    assert program.run("compare", "--exact", file, shutil.copy(file, tmp_path / "copy.json")).returncode == 0

    (tmp_path / "profile.json").write_text(json.dumps(then["profiles"][then["cases"][1]["profile"]]))
    (tmp_path / "fsdp.yaml").write_text(json.dumps(then["config"] | {"workloads": [{"profile": "profile.json"}]}))
    now = program.json("simulate", tmp_path / "fsdp.yaml", "-o", tmp_path / "now", "--json")
    assert [case["predicted_ns"] for case in now["cases"]] == [185e6, 175e6]
    done = program.run("compare", "--exact", file, tmp_path / "now")
    assert "not comparable fsdp on blocks" in " ".join(done.stdout.split()) and "1 same" in done.stdout, done.stderr


def steps_by_label(rows: list[dict[str, Any]]) -> dict[str, float]:
    """Today's rule pools the rounds of older launches, so their steps differ slightly from the stored ones."""
    return {row["label"]: row["step_ns"] for row in rows}


def test_its_launches_are_pooled_by_the_page_and_by_rank(program: Any, tmp_path: Path) -> None:
    """That release stored no verdict, and its launches.json names no files."""
    file = shutil.copytree(RESULTS / "ea9cab31", tmp_path / "stored") / "launches.json"
    then = json.loads(file.read_text())["cases"]
    steps = [statistics.geometric_mean(case["medians_ns"]) for case in then]
    page = page_of(file)
    assert "pool 2 launches" in page and all(f"{step / 1e6:.2f} ms" in page for step in steps)
    shown = program.json("report", file, "--json")
    now = program.json("rank", file.parent, "--json")
    assert [case["medians_ns"] for case in now["cases"]] == [case["medians_ns"] for case in then]
    ranked = {row["case"]: row["step_ns"] for ranking in shown["verdict"]["rankings"] for row in ranking["rows"]}
    assert shown == now and ranked == pytest.approx(dict(enumerate(steps)), rel=0.03)


def test_verdicts_ordered_plans_and_run_ids_are_read_as_stored(program: Any, tmp_path: Path) -> None:
    stored = Path(shutil.copytree(RESULTS / "61b4e8d3", tmp_path / "stored"))
    launches, then = stored / "launches", result_of(stored / "launches/launch-1")
    assert "pool 3 launches" in page_of(launches / "launches.json")
    assert program.json("report", launches / "launch-1", "--format", "json")["verdict"] == then["verdict"]
    pooled = json.loads((launches / "launches.json").read_text())["verdict"]["rankings"][0]["rows"]
    rows = program.json("report", launches, "--json")["verdict"]["rankings"][0]["rows"]
    assert steps_by_label(rows) == pytest.approx(steps_by_label(pooled), rel=0.03)

    again = program.json("run", launches / "launch-1/result.json", "--samples", 1, "--out", tmp_path, "--json")
    assert [case["plan"] for case in again["cases"]] == [case["plan"] for case in then["cases"]]
    plan = program.json("plan", launches / "launch-1", "--strategy", "priority", "--json")
    assert all(plan[key] == json.loads((stored / "plan.json").read_text())[key] for key in ("tensors", "sends"))

    history = ("--db", tmp_path / "history.db")
    assert program.run("history", "import", stored / "history.json", *history).returncode == 0
    assert program.json("history", "export", *history) == json.loads((stored / "history.json").read_text())
    added = program.run("history", "add", launches / "launch-1", "--label", "again", *history)
    assert "holds only runs that were added as launch-1" in " ".join(added.stdout.split()), added.stderr


def test_rows_facts_and_split_plans_are_read_as_stored(program: Any, tmp_path: Path) -> None:
    stored = Path(shutil.copytree(RESULTS / "70046147", tmp_path / "stored"))
    then, now = result_of(stored), program.json("report", stored, "--format", "json")
    assert (now["verdict"], now["facts"]) == (then["verdict"], then["facts"])
    table, page = program.run("report", stored, "--format", "table").stdout, page_of(stored / "result.json")
    assert all(f"\n{row['label']} " in table and row["label"] in page for row in then["verdict"]["rows"])
    option = f"file={stored / 'plan.json'}"
    (profile,) = then["profiles"].values()
    (tmp_path / "profile.json").write_text(json.dumps(profile))
    read = program.json(
        "plan", "--profile", tmp_path / "profile.json", "--strategy", "plan", "--option", option, "--json"
    )
    saved = json.loads((stored / "plan.json").read_text())
    assert all(read[key] == saved[key] for key in ("tensors", "groups", "sends", "iteration_ns"))
    exported = json.loads((stored / "history.json").read_text())
    assert program.run("history", "import", stored / "history.json", "--db", tmp_path / "new.db").returncode == 0
    for database in (stored / "history.db", tmp_path / "new.db"):
        assert program.json("history", "export", "--db", database) == exported


@pytest.mark.slow
def test_todays_standard_continues_the_series_that_it_had_without_16_bit_weights(program: Any, tmp_path: Path) -> None:
    stored = Path(shutil.copytree(RESULTS / "70046147", tmp_path / "stored"))
    flags = ("--model", stored / "model.yaml", "--comm-ratio", 1.5, "--samples", 1, "--out", tmp_path / "out")
    night = program.json("run", "standard", *flags, "--json")
    # Another machine would have series of its own.
    then = result_of(stored)
    night |= {key: then[key] for key in ("environment", "setup", "facts")}
    (tmp_path / "night.json").write_text(json.dumps(night))
    history = ("--db", stored / "history.db")
    before = program.json("history", "export", *history)["series"]
    assert program.run("history", "add", tmp_path / "night.json", "--label", "night2", *history).returncode == 0
    after = program.json("history", "export", *history)["series"]
    added = [series["name"] for series in after if series not in before]
    assert len(after) == len(before) + 2 == len(night["cases"])
    assert len(added) == 2 and all("param_dtype=bf16" in name for name in added)


def test_split_plans_and_a_sweep_on_a_slowed_link_keep_their_verdict(program: Any, tmp_path: Path) -> None:
    stored = Path(shutil.copytree(RESULTS / "e3412326", tmp_path / "stored"))
    launches, then = stored / "launches", result_of(stored / "launches/launch-1")
    for file in (launches / "launch-1/result.json", stored / "simulated.json"):
        assert "dear" in page_of(file)
        printed = list(csv.DictReader(program.run("report", file, "--format", "csv").stdout.splitlines()))
        rankings = json.loads(file.read_text())["verdict"]["rankings"]
        for row in (row for ranking in rankings for row in ranking["rows"]):
            own = printed[row["case"]]
            assert (own["label"], int(own["place"]), own["needs"]) == (row["label"], row["place"], row["needs"])
            assert float(own["step_ns"]) == pytest.approx(row["step_ns"])
    pooled = json.loads((launches / "launches.json").read_text())["verdict"]["rankings"][0]["rows"]
    page = page_of(launches / "launches.json")
    assert all(f"{row['step_ns'] / 1e6:.2f} ms" in page or f"{row['step_ns'] / 1e6:.1f} ms" in page for row in pooled)
    rows = program.json("report", launches, "--json")["verdict"]["rankings"][0]["rows"]
    assert steps_by_label(rows) == pytest.approx(steps_by_label(pooled), rel=0.03)

    again = program.json("run", launches / "launch-1/result.json", "--samples", 1, "--out", tmp_path, "--json")
    assert [case["plan"] for case in again["cases"]] == [case["plan"] for case in then["cases"]]
    for new, old in zip(again["cases"], then["cases"], strict=True):
        assert new["workload"] == old["workload"] | {key: new["workload"][key] for key in ("accumulation", "link_gbps")}
