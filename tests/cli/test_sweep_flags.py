# SPDX-License-Identifier: Apache-2.0
"""A first experiment needs only flags, concludes only what it compared, and hands its plans to a training."""

import csv
import json
import shlex
from pathlib import Path
from typing import Any

import pytest
from page_text import page_of
from processes import ROOT, result_of

pytestmark = pytest.mark.gated

JOB = ("--ranks", 2, "--link", "100,2", "--samples", 2)
SIMULATED = ("simulate", "--model", "resnet50", "--batch", 32, "--cluster", "ethernet_10g", "--ranks", 8)


def model_file(directory: Path, name: str = "mine", **keys: object) -> Path:
    tensors = [{"name": f"{index}.weight", "shape": [256, 256], "backward_ms": 1} for index in reversed(range(8))]
    (file := directory / f"{name}.yaml").write_text(
        json.dumps(
            {"schema": "mergewise/model/1", "name": name, "batch": 8, "forward_ms": 4, "tensors": tensors, **keys}
        )
    )
    return file


def labels(result: dict[str, Any]) -> set[str]:
    return {row["label"] for ranking in result["verdict"]["rankings"] for row in ranking["rows"]}


@pytest.fixture(scope="module")
def swept(program: Any, tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, str]:
    out = tmp_path_factory.mktemp("swept")
    done = program.run(
        "run",
        "--model",
        model_file(out),
        "--bucket-cap-mb",
        "0.3,1",
        "--strategy",
        "priority",
        "--comm-ratio",
        "1,2",
        *JOB,
        "--out",
        out,
        "--format",
        "csv",
    )
    assert done.returncode == 0, done.stderr
    return out, done.stdout


def test_caps_keep_their_values_and_get_the_default(swept: tuple[Path, str]) -> None:
    result = result_of(swept[0])
    assert labels(result) == {"ddp", "ddp bucket_cap_mb=0.3", "ddp bucket_cap_mb=1", "priority"}
    assert [len(case["samples_ns"]) for case in result["cases"]] == [2] * 8
    assert "ddp bucket_cap_mb=0.3" in page_of(swept[0] / "result.json")


def test_report_prints_what_run_printed(program: Any, swept: tuple[Path, str]) -> None:
    out, printed = swept
    assert program.run("report", out, "--format", "csv").stdout == printed
    steps = [float(row["step_ns"]) for row in csv.DictReader(printed.splitlines())]
    assert steps == [case["summary"]["median_ns"] for case in result_of(out)["cases"]]
    assert len(program.run("report", out, "--format", "markdown").stdout.splitlines()) == 2 + 8
    assert "ddp bucket_cap_mb=0.3" in program.run("report", out, "--format", "table").stdout


def test_plan_gives_the_measured_plan_of_one_job(program: Any, swept: tuple[Path, str]) -> None:
    words = ("plan", swept[0] / "result.json", "--strategy", "priority")
    asked = program.run(*words)
    assert asked.returncode == 2 and "--comm-ratio 2" in asked.stderr
    plan = program.json(*words, "--comm-ratio", 2, "--json")
    (case,) = (
        case
        for case in result_of(swept[0])["cases"]
        if (case["strategy"], case["workload"]["requested_comm_ratio"]) == ("priority", 2)
    )
    assert plan["tensors"] == [f"{index}.weight" for index in reversed(range(8))]
    assert (plan["groups"], plan.get("sends")) == (case["plan"]["groups"], case["plan"].get("sends"))
    assert "does not exist" in program.run("plan", swept[0] / "absent.json", "--strategy", "ddp").stderr


@pytest.mark.parametrize(
    ("flags", "cases"),
    [
        (("standard",), 3 * 15),
        (("--strategy", "ddp,xla", "--option", "threshold_bytes=1MiB,2MiB"), 3),
        (("--bucket-cap-mb", "1,5", "--ranks", "2,4"), 6),
        (("--strategy", "ddp", "--option", "bucket_cap_mb=1,5"), 1),
        (("--strategy", "ddp", "--model", "resnet18"), 2),
    ],
)
def test_lists_multiply_the_cases(program: Any, tmp_path: Path, flags: tuple[str, ...], cases: int) -> None:
    assert program.json("run", *flags, "--model", model_file(tmp_path), "--dry-run", "--json")["cases"] == cases


def test_a_dry_run_names_a_swept_strategy_once(program: Any, tmp_path: Path) -> None:
    done = program.run(
        "run", "--model", model_file(tmp_path), "--bucket-cap-mb", "1,5", "--strategy", "ddp,wfbp", "--dry-run"
    )
    assert " ddp (3 plans), wfbp " in done.stdout, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("flags", "said"),
    [
        (("--model", "resnet18", "--bucket-cap-mb", "1,1"), "--bucket-cap-mb"),
        (("--model", "resnet18", "--bucket-cap-mb", "-1"), "--bucket-cap-mb"),
        (("--model", "resnet18", "--strategy", "ddp", "--option", "threshold_bytes=1MiB"), "add xla"),
        (("standard", "--model", "torchvision.models:resnet18"), "mergewise export"),
        (("demo", "--model", "resnet18"), "profile"),
        ((ROOT / "tests/golden/old_results/d3b4bf1/result.json", "--model", "resnet18"), "is repeated"),
    ],
)
def test_a_wrong_flag_is_named(program: Any, flags: tuple[object, ...], said: str) -> None:
    done = program.run("run", *flags, "--dry-run")
    assert done.returncode == 2 and said in done.stderr, done.stderr


@pytest.mark.parametrize("strategy", ["ddp", "single"])
def test_one_case_gives_the_command_that_compares(program: Any, tmp_path: Path, strategy: str) -> None:
    alone = program.json(
        "run", "--model", model_file(tmp_path), "--strategy", strategy, *JOB[:-1], 10, "--out", tmp_path, "--json"
    )
    (advice,) = alone["advice"]["settings"]
    assert advice["outcome"] == "unknown" and advice["action"].startswith("To compare, run `mergewise run ")
    compared = program.json(*shlex.split(advice["action"].split("`")[1])[1:])
    assert {"ddp", strategy} <= labels(compared) and len(compared["cases"]) > 1


@pytest.mark.parametrize(("strategy", "fitted"), [("single", "single"), ("horovod", "horovod"), ("robust", "ddp")])
def test_a_measured_step_belongs_to_a_stated_rule(program: Any, tmp_path: Path, strategy: str, fitted: str) -> None:
    words = (*SIMULATED, "--out", tmp_path, "--json")
    step = program.json(*words, "--strategy", fitted)["cases"][0]["predicted_ns"]
    (advice,) = program.json(*words, "--strategy", strategy, "--step-ms", step / 1e6)["advice"]["settings"]
    assert advice["candidates"][advice["baseline"]]["step_ns"] == pytest.approx(step, rel=0.01)
    assert "transport" not in advice["headline"]


def test_unused_parameters_reach_the_advice_and_the_page(program: Any, tmp_path: Path) -> None:
    model = model_file(tmp_path, find_unused_parameters=True)
    swept = program.json("run", *JOB, "--bucket-cap-mb", 0.3, "--model", model, "--out", tmp_path / "out", "--json")
    assert [case["options"]["find_unused_parameters"] for case in swept["cases"]] == ["true", "true"]
    for command in (("run", *JOB, "--strategy", "wfbp"), ("simulate", "--cluster", "ethernet_10g", "--ranks", 8)):
        (advice,) = program.json(*command, "--model", model, "--out", tmp_path / "out", "--json")["advice"]["settings"]
        assert "DistributedDataParallel" not in advice["code"] or "find_unused_parameters=True" in advice["code"]
        assert "find_unused_parameters" in page_of(tmp_path / "out/result.json")


def test_two_results_begin_with_their_scores_over_the_shared_jobs(program: Any, tmp_path: Path) -> None:
    results = []
    for gbps, models in ((10, ["resnet50", "resnet18", "densenet121"]), (25, ["resnet50", "resnet18"])):
        (config := tmp_path / "simulate.yaml").write_text(
            json.dumps(
                {
                    "name": "site",
                    "workloads": [{"model": model, "batch": 32} for model in models],
                    "ranks": [8],
                    "strategies": ["ddp", "single"],
                    "clusters": [f"ethernet_{gbps}g"],
                }
            )
        )
        results.append(program.json("simulate", config, "--out", tmp_path / str(gbps), "--json"))
    page = page_of(tmp_path / "10/result.json", tmp_path / "25/result.json")
    table = page[page.index("Scores side by side") : page.index("The runs share 2 jobs")]
    steps = [[case["predicted_ns"] for case in result["cases"][:4]] for result in results]
    scores = [f"{100 * ((one[1] * one[3] / one[0] / one[2]) ** 0.5 - 1):+.1f}" for one in steps]
    assert f"single {' '.join(scores)}" in table and table.index("ethernet_10g") < table.index("ethernet_25g")
