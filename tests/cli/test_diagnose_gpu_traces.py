# SPDX-License-Identifier: Apache-2.0
"""diagnose on public traces of real GPUs, against the figures of an independent prototype and of HTA."""

import json
from pathlib import Path
from typing import Any

import pytest
from needs import reference_or_skip

pytestmark = pytest.mark.extended

# Our keys, and those of expected.json without their unit.
OF_RANK = {
    "step": "step",
    "tail": "tail",
    "cost": "gain_if_free",
    "busy": "gradient_comm_busy",
    "exposed": "uncovered",
    "idle": "device_idle",
    "missing_kernels": "unexplained_gaps",
    "other_busy": "other_comm",
}
OF_FILE = {
    "span": "span",
    "compute": "compute",
    "busy": "comm_busy",
    "exposed": "uncovered",
    "exposed_with_memsets_as_compute": "uncovered_memset_as_compute",
}

# The causes in their order, and what is unsure.
VERDICTS = {
    "resnet50_4xmi300": (["late_rank", "idle_device", "buckets"], []),
    "resnet50_4xmi300_merged": (["late_rank", "idle_device", "buckets"], []),
    "resnet50_2xa100": (["idle_device", "buckets"], ["missing_ranks", "mostly_waiting"]),
    "recsys_8xa100": (["idle_device", "other_collectives", "buckets"], ["missing_ranks", "mostly_waiting"]),
    "recsys_2xv100": (["other_collectives", "idle_device", "buckets"], ["missing_ranks", "compiled"]),
    "recsys_16xa100": (
        ["buckets", "other_collectives"],
        ["missing_ranks", "kernels_missing", "latency_unknown", "tensors_do_not_add_up"],
    ),
    "per_tensor_2xv100": (["idle_device", "collectives"], ["missing_ranks"]),
}


def traces() -> Path:
    return reference_or_skip("gpu_traces/expected.json") / "gpu_traces"


def near(milliseconds: float) -> Any:
    return pytest.approx(1e6 * milliseconds, rel=0.02, abs=1e4)


def check_rank(ours: dict[str, Any], expected: dict[str, Any]) -> None:
    assert {key: ours[f"{key}_ns"] for key in OF_RANK} == {
        key: near(expected[f"{name}_ms"]) for key, name in OF_RANK.items()
    }
    for part, milliseconds in expected["tail_mean_ms"].items():
        assert ours["tail"][f"{part}_ns"] == near(milliseconds), part
    for bucket, theirs in zip(ours["buckets"], expected["buckets"], strict=True):
        assert bucket["bytes"] == theirs["bytes"]
        for key in ("ready", "start", "end", "transfer"):
            assert bucket[f"{key}_ns"] == near(theirs[f"{key}_ms"]), key


@pytest.mark.parametrize("name", VERDICTS)
def test_figures_and_verdicts(program: Any, tmp_path: Path, name: str) -> None:
    expected = json.loads((traces() / "expected.json").read_text())["traces"][name.removesuffix("_merged")]
    found = program.json("diagnose", traces() / name, "--format", "json", "--out", tmp_path)
    assert ([cause["cause"] for cause in found["causes"]], [doubt["id"] for doubt in found["unsure"]]) == VERDICTS[name]
    assert (found["late_rank"], found["bucket_cap_mb_list"]) == (3 if "mi300" in name else None, None)
    ranks = {str(rank["rank"]): rank for rank in found["ranks"]}
    assert ranks.keys() == expected["whole_file"].keys()
    for rank in expected.get("ranks", []):
        assert found["steps"] == rank["steps"]
        check_rank(ranks[str(rank["rank"])], rank)
    for rank, theirs in expected["whole_file"].items():
        ours = ranks[rank]["whole_file"]
        assert {key: ours[f"{key}_ns"] for key in OF_FILE} == {
            key: near(theirs[f"{of}_ms"]) for key, of in OF_FILE.items()
        }
        assert 100 * ours["overlap"] == pytest.approx(theirs["overlap_pct"], abs=0.01)
        # HTA fails on the MI300 traces.
        peer = expected["peer_hta_0.5.0"].get(rank, {"overlap_pct": expected["ours_by_hta_rules_overlap_pct"][rank]})
        assert 100 * ours["overlap_by_hta_rules"] == pytest.approx(peer["overlap_pct"], abs=0.0051)


@pytest.mark.parametrize(
    ("paths", "reason"),
    [
        (["resnet18_no_comm"], "has no collectives"),
        (["sampled_128"], "no gradient events"),
        (["resnet50_2xa100", "recsys_2xv100"], "different runs"),
    ],
)
def test_refusals(program: Any, tmp_path: Path, paths: list[str], reason: str) -> None:
    done = program.run("diagnose", *(traces() / path for path in paths), "--out", tmp_path)
    assert done.returncode == 2
    assert reason in done.stderr


def test_import_finds_resnet50_without_shapes(program: Any) -> None:
    done = program.run("import", "torch-trace", traces() / "resnet50_2xa100/rank0.json.gz")
    assert "161 tensors, 25557032 parameters" in done.stderr


def test_import_does_not_blame_the_host_for_missing_kernels(program: Any) -> None:
    done = program.run("import", "torch-trace", traces() / "recsys_16xa100/rank0.json.gz", "--batch", 8192)
    assert "kernels are missing" in done.stderr
    assert "profiler slows down" not in done.stderr
