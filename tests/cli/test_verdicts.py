# SPDX-License-Identifier: Apache-2.0
"""The terminal, the result and the page have the same doubts, and the demo's answer is clear."""

import json
from pathlib import Path
from typing import Any

import pytest
from page_text import page_of
from processes import ROOT, result_of

DEMO_PROFILE = ROOT / "configs/profiles/demo.json"
PINNED_COMPRESSORS = ["none", "int8", "topk"]


def simulated(program: Any, directory: Path, **config: object) -> tuple[str, list[dict[str, Any]]]:
    (directory / "s.yaml").write_text(json.dumps({"name": "s", **config}))
    done = program.run("simulate", directory / "s.yaml", "--no-report", "--out", directory)
    assert done.returncode == 0, done.stderr
    return done.stdout, result_of(directory)["cases"]


@pytest.mark.slow
def test_distrust_reaches_the_file_and_the_page_but_not_the_exit_code(program: Any, tmp_path: Path) -> None:
    line = {"model": "linear", "a_ns": 5e8, "b_ns_per_byte": 8}
    (tmp_path / "p.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "p",
                "forward_ns": 1000,
                "ranks": 2,
                "all_reduce": line,
                "tensors": [{"name": name, "bytes": 400, "backward_ns": 1000} for name in "ab"],
            }
        )
    )
    (tmp_path / "r.yaml").write_text(
        json.dumps(
            {
                "name": "r",
                "workloads": [{"profile": "p.json"}],
                "strategies": ["wfbp", "ddp"],
                "ranks": [2],
                "link": {"a_us": 1, "gbps": 1000},
                "iterations": {"block": 5, "max": 10},
            }
        )
    )
    done = program.run("run", tmp_path / "r.yaml", "--no-report", "--out", tmp_path)
    assert done.returncode == 0, done.stderr
    result = result_of(tmp_path)
    assert "machine_bound" in result["trust"]["causes"] and len(result["comparisons"]) == 1
    text = page_of(tmp_path / "result.json")
    assert done.stdout.splitlines()[0].endswith("Gloo")
    assert result["trust"]["text"].partition(": ")[2] in done.stdout.partition("\nWarnings:\n- Do not trust ")[2]
    assert result["trust"]["text"] in text and "costs are pinned" in text


def test_llama_fits_only_when_it_is_sharded(program: Any, tmp_path: Path) -> None:
    llama = {"model": "llama_3_8b", "batch": 1, "sequence_length": 512}
    said, cases = simulated(
        program,
        tmp_path,
        workloads=[llama],
        strategies=["ddp", "deepspeed", "fsdp"],
        clusters=["h100_nvlink"],
        ranks=[8],
    )
    assert ["exceeds_memory" in case["flags"] for case in cases] == [True, False, False]
    assert cases[0]["predicted_ns"] > 0 and cases[0]["memory"]["available_bytes"] == 80 * 2**30
    assert 20 * 8.03e9 < cases[0]["memory"]["needed_bytes"] < 161e9
    assert "\n\n1 of 3 cases cannot fit into the GPU's memory: llama_3_8b at length 512 with ddp" in said


def test_activations_count_and_an_accelerator_need_not_state_its_memory(program: Any, tmp_path: Path) -> None:
    lines = (ROOT / "configs/accelerators/v100.yaml").read_text().replace("name: v100", "name: mine").splitlines(True)
    (tmp_path / "mine.yaml").write_text("".join(line for line in lines if not line.startswith("memory_bytes:")))
    _, cases = simulated(
        program,
        tmp_path,
        workloads=[{"model": "resnet50", "batch": batch} for batch in (256, 2048)],
        accelerators=["v100", "mine.yaml"],
        strategies=["ddp"],
        clusters=["ethernet_10g"],
        ranks=[8],
    )
    too_large = [case for case in cases if "exceeds_memory" in case["flags"]]
    assert [(case["workload"]["batch"], case["accelerator"]) for case in too_large] == [(2048, "v100")]
    assert [case["memory"]["available_bytes"] for case in cases] == [32 * 2**30, None] * 2


def test_the_demos_profile_is_its_model_and_promises_clear_gains(program: Any, tmp_path: Path) -> None:
    _, (built_in,) = simulated(
        program,
        tmp_path,
        workloads=[{"model": "densenet121", "batch": 96}],
        strategies=["ddp"],
        clusters=["ethernet_1g"],
        ranks=[2],
    )
    _, (ddp, optimal, int8, _, topk, _) = simulated(
        program,
        tmp_path,
        workloads=[{"profile": str(DEMO_PROFILE)}],
        strategies=["ddp", "optimal"],
        compressors=PINNED_COMPRESSORS,
    )
    assert ddp["plan"]["group_bytes"] == built_in["plan"]["group_bytes"]
    layers = built_in["workload"]
    assert ddp["compute_alone_ns"] == pytest.approx(layers["forward_ns"] + layers["backward_ns"], rel=1e-4)
    assert max(int8["predicted_ns"], topk["predicted_ns"]) < 0.8 * optimal["predicted_ns"]
    assert optimal["predicted_ns"] < 0.9 * ddp["predicted_ns"]


@pytest.mark.nightly
def test_the_demo_measures_the_plans_that_its_profile_predicts(program: Any, tmp_path: Path) -> None:
    _, predicted = simulated(
        program,
        tmp_path,
        workloads=[{"profile": str(DEMO_PROFILE)}],
        strategies=["ddp", "wfbp", "single", "mg_wfbp", "omgs", "mergecomp", "tuned"],
        compressors=PINNED_COMPRESSORS,
    )
    done = program.run("run", "demo", "-v", "--no-report", "--out", tmp_path / "demo", timeout=240)
    assert done.returncode in (0, 3) and "pinned by the profile" in done.stdout, done.stderr
    measured = result_of(tmp_path / "demo")["cases"]
    plans = {(case["strategy"], case["compressor"]): case["plan"]["groups"] for case in predicted if case["plan"]}
    assert len(measured) == 9
    assert all(case["plan"]["groups"] == plans[case["strategy"], case["compressor"]] for case in measured)
