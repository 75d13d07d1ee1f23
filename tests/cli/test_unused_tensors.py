# SPDX-License-Identifier: Apache-2.0
"""A model file's unused tensors are in DDP's buckets, and the advice says what freezing them would save."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
from schemas import validator

JOB = ("--gpu", "v100", "--nodes", 4, "--network-gbps", 10)
MEBIBYTE = 1 << 20
USED = [
    {"name": f"layers.{index}.weight", "shape": [1024, 1024], "backward_ms": 1, "registered": index}
    for index in reversed(range(8))
]


def unused(mebibytes: float) -> dict[str, Any]:
    return {"name": "head.weight", "shape": [int(1024 * mebibytes), 256], "registered": 8, "unused": True}


def write(file: Path, tensors: list[dict[str, Any]], **keys: Any) -> Path:
    file.write_text(json.dumps({"schema": "mergewise/model/1", "name": "net", **keys, "tensors": tensors}))
    return file


def timed_file(directory: Path, tensors: list[dict[str, Any]], **keys: Any) -> Path:
    return write(directory / "net.yaml", tensors, **{"forward_ms": 4} | keys)


def shapes_file(directory: Path, tensors: list[dict[str, Any]], **keys: Any) -> Path:
    layer = {"name": "body", "kind": "linear", "tensors": ["body.weight"], "output": [1024], "inputs": 1024}
    layer |= {"activations": 2048, "products": [{"m": 1, "n": 1024, "k": 1024}]}
    body = {"name": "body.weight", "shape": [1024, 1024], "registered": 0}
    return write(directory / "net.yaml", [*tensors, body], times="shapes", input_shape=[1024], layers=[layer], **keys)


def simulate(program: Any, model: Path, *flags: Any) -> Any:
    return program.json("simulate", "--model", model, *JOB, *flags, "-o", model.parent / "out", "--json")


def advice_for(program: Any, model: Path, *flags: Any) -> Any:
    (advice,) = simulate(program, model, *flags)["advice"]["settings"]
    return advice | {"step_ns": advice["candidates"][advice["baseline"]]["step_ns"]}


def exported_plan(program: Any, model: Path) -> Any:
    return program.json("plan", "--model", model, *JOB, "--strategy", "ddp", "--export", "ddp")


def test_the_saving_is_that_of_the_frozen_model_and_precedes_the_compressor(program: Any, tmp_path: Path) -> None:
    advice = advice_for(program, timed_file(tmp_path, [unused(64), *USED]))
    steps = [
        advice_for(program, timed_file(tmp_path, USED, find_unused_parameters=finds))["step_ns"]
        for finds in (True, False)
    ]
    kept, dropped = (f"{100 * (1 - step / advice['step_ns']):.1f} %" for step in steps)
    assert advice["outcome"] == "compress" and re.search("freeze them.*lossy", advice["action"])
    assert re.match(rf"Freezing the unused parameters \(64.0 MiB of 96.0 MiB\).* save {kept}", advice["headline"])
    assert (f"or {dropped} if DDP then runs without" in advice["headline"]) == (
        steps[0] - steps[1] >= 0.01 * advice["step_ns"]
    )


def test_a_small_saving_precedes_only_a_lossy_advice(program: Any, tmp_path: Path) -> None:
    model = timed_file(tmp_path, [unused(1 / 16), *USED])
    lossy = advice_for(program, model, "--option", "bucket_cap_mb=500")
    assert re.match("Freezing.*less than 2 %.*lossy", lossy["action"]) and "Freezing" not in lossy["headline"]
    lossless = advice_for(program, model, "--option", "bucket_cap_mb=500", "--compressor", "none")
    assert "Freezing" in " ".join(lossless["notes"])
    assert "Freezing" not in lossless["headline"] + lossless["action"]


def test_a_run_sends_them_and_names_the_saving(program: Any, tmp_path: Path) -> None:
    model = timed_file(tmp_path, [unused(8), *USED[-2:]])
    flags = ("--ranks", 2, "--bucket-cap-mb", 1, "--samples", 10, "--no-report", "-o", tmp_path / "out", "--json")
    result = program.json("run", "--model", model, *flags)
    validator("result").validate(result)
    for profile in result["profiles"].values():
        assert [(one["bytes"], one.get("unused")) for one in profile["tensors"]] == [
            (8 * MEBIBYTE, True),
            *2 * [(4 * MEBIBYTE, None)],
        ]
    (advice,) = result["advice"]["settings"]
    assert "Freezing the unused parameters (8.0 MiB of 16.0 MiB)" in json.dumps(advice)


def test_they_cost_a_weight_and_a_bucket_but_no_update(program: Any, tmp_path: Path) -> None:
    results = [simulate(program, shapes_file(tmp_path, tensors), "--strategy", "ddp") for tensors in ([], [unused(64)])]
    without, with_unused = (result["cases"][0]["memory"]["needed_bytes"] for result in results)
    assert with_unused - without == 2 * 64 * MEBIBYTE
    assert len({profile["optimizer_ns"] for result in results for profile in result["profiles"].values()}) == 1


@pytest.mark.parametrize("kind", ["times", "shapes"])
def test_a_described_model_keeps_them(program: Any, tmp_path: Path, kind: str) -> None:
    model = timed_file(tmp_path, [unused(64), *USED]) if kind == "times" else shapes_file(tmp_path, [unused(64)])
    validator("model").validate(json.loads(model.read_text()))
    plan = exported_plan(program, model)
    assert plan["find_unused_parameters"] and "head.weight" in plan["groups"][0]
    copy = tmp_path / "copy.yaml"
    copy.write_text(program.run("describe", model, "--format", "yaml").stdout)
    assert exported_plan(program, copy)["groups"] == plan["groups"]
    assert "Freezing the unused parameters (64.0 MiB of" in advice_for(program, copy)["headline"]


def test_older_files_keep_their_buckets(program: Any, tmp_path: Path) -> None:
    timed = timed_file(tmp_path, USED, find_unused_parameters=True)
    assert sum(exported_plan(program, timed)["bucket_bytes"]) == 32 * MEBIBYTE
    assert "Freezing" not in json.dumps(advice_for(program, timed))
    frozen = [{"name": "head.weight", "shape": [65536, 256]}]
    shapes = shapes_file(tmp_path, [], traits={"unused_parameters": ["head.weight"]}, frozen_tensors=frozen)
    assert exported_plan(program, shapes)["bucket_bytes"] == [4 * MEBIBYTE]
    assert "hold only after you freeze them" in advice_for(program, shapes)["assumptions"]


@pytest.mark.parametrize(
    ("tensors", "message"),
    [
        ([unused(1)], "all tensors are unused"),
        ([unused(1) | {"backward_ms": 1}, *USED], "'head.weight' is unused but has a backward time"),
    ],
)
def test_a_contradictory_file_is_rejected(program: Any, tmp_path: Path, tensors: Any, message: str) -> None:
    done = program.run("describe", timed_file(tmp_path, tensors))
    assert done.returncode == 2 and message in " ".join(done.stderr.split())
