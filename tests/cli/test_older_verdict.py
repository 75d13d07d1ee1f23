# SPDX-License-Identifier: Apache-2.0
"""The loader of older results ranks in Python. It must come to the verdict that the binary stores."""

import json
from dataclasses import asdict
from pathlib import Path
from typing import Any

import pytest
from mergewise_report.document import read
from mergewise_report.launches import result_or_launches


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


@pytest.mark.parametrize(
    "keys",
    [
        {"strategies": ["ddp", "wfbp", "single", "optimal", "robust", "dear"], "compressors": ["none", "topk"]},
        {
            "strategies": ["ddp", {"ddp": {"cap_bytes": ["1MiB", "9MiB"]}}, "priority"],
            "ranks": [2, 8],
            "workloads": [{"model": "resnet18", "batch": 32, "comm_ratio": [0.5, 2]}],
        },
        {"strategies": ["wfbp", "single", "mg_wfbp"], "bandwidths_gbps": [1, 10, 100]},
        {
            "strategies": ["ddp", "fsdp", "deepspeed"],
            "clusters": ["h100_nvlink"],
            "workloads": [{"model": "llama_3_8b", "batch": 1, "sequence_length": 512}],
        },
    ],
    ids=["compressors", "ratios", "no baseline", "memory"],
)
def test_a_simulation_is_ranked_as_the_binary_ranks_it(program: Any, tmp_path: Path, keys: dict[str, Any]) -> None:
    config = {
        "name": "c",
        "workloads": [{"model": "resnet18", "batch": 32}],
        "clusters": ["ethernet_10g"],
        "ranks": [8],
    }
    (tmp_path / "c.json").write_text(json.dumps(config | keys))
    assert program.run("simulate", tmp_path / "c.json", "--no-report", "-o", tmp_path).returncode == 0
    check_agreement(tmp_path / "result.json")


def test_a_run_and_its_launches_are_ranked_as_the_binary_ranks_them(
    program: Any, make_config: Any, tmp_path: Path
) -> None:
    config = make_config(
        tensors=[(40000, 2)] * 4,
        strategies=["ddp", "wfbp", "single", "dear"],
        link={"a_us": 1000, "gbps": 0.2},
        iterations={"block": 1, "max": 10},
    )
    assert program.run("run", config, "--launches", 2, "--no-report", "-o", tmp_path).returncode == 0
    check_agreement(tmp_path / "launches.json")
    # An older result stores no interval between two cases of one plan.
    check_agreement(tmp_path / "launch-1/result.json", "low", "high")
