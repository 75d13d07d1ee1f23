# SPDX-License-Identifier: Apache-2.0
"""The loader of older results ranks in Python. It must come to the verdict that an earlier binary stored."""

import json
import lzma
from dataclasses import asdict
from pathlib import Path
from typing import Any

import pytest
from mergewise_report.document import read
from mergewise_report.launches import result_or_launches

RANKED = Path(__file__).parents[1] / "golden/old_results/0a833ed2/ranked.json.xz"


def with_numbered_labels(verdict: Any) -> dict[str, Any]:
    """A label only identifies a strategy across jobs, so its first case can stand for it."""
    found, firsts = asdict(verdict), {}
    for row in (row for table in (*found["rankings"], *found["scores"]) for row in table["rows"]):
        row["label"] = firsts.setdefault(row["label"], row.get("case"))
    return found


def comparable(value: Any, skipped: tuple[str, ...], is_expected: bool) -> Any:
    if isinstance(value, dict):
        return {key: comparable(item, skipped, is_expected) for key, item in value.items() if key not in skipped}
    if isinstance(value, tuple):
        return [comparable(item, skipped, is_expected) for item in value]
    return pytest.approx(value, rel=1e-4, abs=1e-6) if is_expected and isinstance(value, float) else value


def check_agreement(file: Path, *skipped: str) -> None:
    stored, document = result_or_launches(read(file)).verdict, json.loads(file.read_text())
    del document["verdict"]
    document.pop("results", None)
    file.write_text(json.dumps(document))
    derived = result_or_launches(read(file)).verdict
    assert any(len(ranking.rows) > 1 for ranking in stored.rankings)
    skipped += ("hidden", "compression_ns", "latency_ns")  # These stand beside a score, and rank nothing.
    assert comparable(with_numbered_labels(derived), skipped, False) == comparable(
        with_numbered_labels(stored), skipped, True
    )


@pytest.fixture(scope="module")
def ranked(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("ranked")
    for path, document in json.loads(lzma.decompress(RANKED.read_bytes())).items():
        (directory / path).parent.mkdir(exist_ok=True)
        (directory / path).write_text(json.dumps(document))
    return directory


@pytest.mark.parametrize("name", ["compressors", "ratios", "no_baseline", "memory"])
def test_a_simulation_is_ranked_as_the_binary_ranked_it(ranked: Path, name: str) -> None:
    check_agreement(ranked / f"{name}.json")


def test_a_run_and_its_launches_are_ranked_as_the_binary_ranked_them(ranked: Path) -> None:
    check_agreement(ranked / "launches.json")
    # An older result stores no interval between two cases of one plan.
    check_agreement(ranked / "launch-1/result.json", "low", "high")
