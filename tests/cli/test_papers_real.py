# SPDX-License-Identifier: Apache-2.0
"""The config `papers_real`, in which only the link is not real."""

import json
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from processes import result_of

RIVALS = ("ddp", "wfbp", "single", "tuned", "robust")
CASES = {("none", name) for name in (*RIVALS, "mg_wfbp")} | {("topk", name) for name in (*RIVALS, "omgs", "mergecomp")}


@contextmanager
def on_one_core() -> Iterator[None]:
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {min(cores)})
    try:
        yield
    finally:
        os.sched_setaffinity(0, cores)


def write_model(directory: Path, width: int, rows: int) -> Path:
    """Six linear layers, each of which multiplies `rows` inputs for one example."""
    names = [f"layer{index}" for index in range(6)]
    layers = [
        {
            "name": name,
            "kind": "linear",
            "tensors": [f"{name}.weight"],
            "output": [rows, width],
            "inputs": rows * width,
            "activations": 2 * rows * width,
            "products": [{"m": rows, "n": width, "k": width}],
        }
        for name in names
    ]
    tensors = [{"name": f"{name}.weight", "shape": [width, width], "backward_us": 100} for name in reversed(names)]
    model = {"schema": "mergewise/model/1", "name": "mlp", "batch": 1, "forward_us": 300, "input_shape": [rows, width]}
    file = directory / "mlp.yaml"
    file.write_text(json.dumps(model | {"layers": layers, "tensors": tensors}))
    return file


@pytest.mark.parametrize(("flags", "emulates"), [([], False), (["--ranks", 8], False), (["--ranks", 1], True)])
def test_it_has_four_models_and_emulates_a_link_only_on_one_gpu(program: Any, flags: list[Any], emulates: bool) -> None:
    device = ["--device", "cuda"] if flags else []
    dry_run = program.json("run", "papers_real", *device, *flags, "--dry-run", "--json")
    groups, config = dry_run["groups"], dry_run["config"]
    assert len(groups) == 4 * 2 and not any(group["skipped"] for group in groups)
    assert {(group["compressor"].split()[0], name) for group in groups for name in group["strategies"]} == CASES
    assert config["compute"]["mode"] == "gemm" and config["compute"].get("compressors") != "simulated"
    assert bool(config.get("link")) == emulates
    assert 0 < dry_run["search_ns"] < dry_run["needed_ns"]


def test_a_short_form_verifies_and_measures_the_three_papers(program: Any, tmp_path: Path) -> None:
    model = write_model(tmp_path, width=256, rows=512)
    done = program.run("run", "papers_real", "--model", model, "--samples", 2, "-o", tmp_path, timeout=400)
    assert done.returncode == 0, done.stderr
    cases = result_of(tmp_path)["cases"]
    assert {(case["compressor"].split()[0], case["strategy"]) for case in cases} == CASES
    assert all(case["verified"] and case["samples_ns"] and case["workload"]["slowed_link"] for case in cases)
    assert re.search(
        r"Compute: real GEMMs\. Link: real, within one host, and slowed, with .*s of latency\.", done.stdout
    )
    searched = [case for case in cases if case.get("probes")]
    assert {case["strategy"] for case in searched} == {"tuned", "mergecomp"}
    assert not any("search_cut_short" in case["flags"] for case in searched)
    assert re.search(r"searching for mergecomp: \d+ candidates timed, the best gains [\d.]+ % on one", done.stderr)


@pytest.mark.slow
@pytest.mark.parametrize(("link", "is_compute"), [([], True), (["--link", "500,0.5"], False)])
def test_a_job_whose_sending_is_compute_says_so(
    program: Any, tmp_path: Path, link: list[str], is_compute: bool
) -> None:
    """All threads share one core, so a collective on the plain loopback can only take turns with the layers."""
    model = write_model(tmp_path, width=1024, rows=16)
    words = ("run", "--model", model, "--ranks", 2, "--strategy", "ddp,single", "--samples", 2, "-o", tmp_path)
    with on_one_core():
        done = program.run(*words, *link, timeout=400)
    assert done.returncode == 0, done.stderr
    assert {"sending_is_compute" in case["flags"] for case in result_of(tmp_path)["cases"]} == {is_compute}
    assert ("sending is mostly work for the cores" in " ".join(done.stdout.split())) == is_compute
