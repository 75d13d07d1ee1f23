# SPDX-License-Identifier: Apache-2.0
"""The results, plans and history that 66fd6398 wrote for the config `standard` open with all that they store."""

import csv
import json
import lzma
import shutil
from pathlib import Path
from typing import Any

import pytest
from page_text import page_of
from processes import ROOT, result_of

pytestmark = pytest.mark.gated

OLD = ROOT / "tests/golden/old_results/66fd6398"


@pytest.fixture
def stored(tmp_path: Path) -> Path:
    directory = Path(shutil.copytree(OLD, tmp_path / "stored"))
    for name, document in json.loads(lzma.decompress((OLD / "files.json.xz").read_bytes())).items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(json.dumps(document))
    return directory


@pytest.mark.parametrize(
    "name", ["launches/launches.json", "launches/launch-1/result.json", "compressed/result.json", "predicted.json"]
)
def test_a_ranking_is_shown_as_stored(program: Any, stored: Path, name: str) -> None:
    file = stored / name
    rows = [row for ranking in json.loads(file.read_text())["verdict"]["rankings"] for row in ranking["rows"]]
    assert rows and (name.startswith("compressed") or sum("bf16" in row["label"] for row in rows) >= 2)
    printed = list(csv.DictReader(program.run("report", file, "--format", "csv").stdout.splitlines()))
    page, is_pooled_anew = page_of(file), file.name == "launches.json"
    for row in rows:
        own = printed[row["case"]]
        assert (own["label"], own["needs"]) == (row["label"], row["needs"])
        assert float(own["step_ns"]) == pytest.approx(row["step_ns"], rel=0.005 if is_pooled_anew else 1e-6)
        assert row["label"] in page


def test_its_launches_get_todays_verdict_with_nearly_their_steps(program: Any, stored: Path) -> None:
    def steps(launches: dict[str, Any]) -> dict[int, float]:
        return {row["case"]: row["step_ns"] for ranking in launches["verdict"]["rankings"] for row in ranking["rows"]}

    then = json.loads((stored / "launches/launches.json").read_text())
    now = program.json("report", stored / "launches", "--json")
    assert steps(now) == pytest.approx(steps(then), rel=0.005)
    assert program.json("rank", stored / "launches", "--json") == now


def test_a_split_plan_is_read_as_saved(program: Any, stored: Path) -> None:
    (profile,) = result_of(stored / "launches/launch-1")["profiles"].values()
    (stored / "profile.json").write_text(json.dumps(profile))
    flags = ("--profile", stored / "profile.json", "--strategy", "plan", "--option", f"file={stored / 'plan.json'}")
    now, then = program.json("plan", *flags, "--json"), json.loads((stored / "plan.json").read_text())
    assert all(now[key] == then[key] for key in ("tensors", "groups", "sends"))


def test_a_plan_with_16_bit_weights_is_made_again_from_its_result(program: Any, stored: Path) -> None:
    """The strategy `plan` has never accepted such a file."""
    options = ("--option", "distributed_optimizer=true", "--option", "param_dtype=bf16")
    now = program.json("plan", stored / "launches/launch-1", "--strategy", "megatron", *options, "--json")
    then = json.loads((stored / "plan_bf16.json").read_text())
    assert all(now[key] == then[key] for key in ("tensors", "groups", "gather_dtype"))


@pytest.mark.parametrize("name", ["history.db", "history.json"])
def test_its_history_opens_whole_and_goes_on(program: Any, stored: Path, name: str) -> None:
    history, then = ("--db", stored / "new.db"), json.loads((stored / "history.json").read_text())
    if name.endswith(".db"):
        shutil.copyfile(stored / name, stored / "new.db")
    else:
        assert program.run("history", "import", stored / name, *history).returncode == 0
    assert program.json("history", "export", *history) == then
    added = program.run("history", "add", stored / "launches/launch-2", "--label", "night2", *history)
    assert added.returncode == 0, added.stderr
    now = program.json("history", "export", *history)
    assert now["series"] == then["series"] and now["additions"][:-1] == then["additions"]
    assert now["additions"][-1]["label"] == "night2"
