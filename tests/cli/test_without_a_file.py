# SPDX-License-Identifier: Apache-2.0
"""simulate and plan with --model, --cluster and --ranks give what the same entries of a config give."""

import json
import shutil
from pathlib import Path

import pytest
from processes import ROOT

FLAGS = ["--model", "resnet18", "--cluster", "ethernet_10g", "--ranks", "8"]


@pytest.fixture(autouse=True)
def empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def flags(**changes):
    given = dict(zip(FLAGS[::2], FLAGS[1::2], strict=True)) | {f"--{key}": value for key, value in changes.items()}
    return [word for flag, value in given.items() if value for word in (flag, value)]


def test_simulate_gives_the_cases_of_the_same_config(program):
    Path("same.yaml").write_text(
        json.dumps(
            {
                "name": "same",
                "workloads": [{"model": "resnet18", "batch": 16}],
                "clusters": ["aws_p4d", "ethernet_10g"],
                "ranks": [8, 16],
                "strategies": ["ddp", "optimal"],
                "accelerators": ["h100"],
                "grad_dtype": "bf16",
            }
        )
    )
    given = flags(cluster="aws_p4d,ethernet_10g", ranks="08,16", batch="16", strategy="ddp,optimal", accelerator="h100")
    cases = program.json("simulate", *given, "--grad-dtype", "bf16", "--json")["cases"]
    assert len(cases) == 8 and cases == program.json("simulate", "same.yaml", "--json")["cases"]


@pytest.mark.parametrize(
    "more", [[], ["--compressor", "topk,density=0.01"], ["--compressor", "int8"]], ids=["dense", "topk", "int8"]
)
def test_plan_gives_the_buckets_and_the_time_of_simulate(program, more):
    cases = {case["strategy"]: case for case in program.json("simulate", *FLAGS, *more, "--json")["cases"]}
    assert Path("out/resnet18-ethernet_10g-8/result.json").exists()
    for strategy, given in (("robust", []), ("mg_wfbp", ["--strategy", "MG-WFBP"])):
        plan = program.json("plan", *FLAGS, *more, *given, "--json")
        assert plan["strategy"] == strategy and plan["groups"] == cases[strategy]["plan"]["groups"]
        assert plan["iteration_ns"] == cases[strategy]["predicted_ns"]


def test_plan_says_what_it_assumed_and_that_the_model_does_not_fit(program):
    done = program.run("plan", *flags(model="llama_3_8b", cluster="h100_nvlink"), "--export", "ddp")
    assert json.loads(done.stdout)["bucket_cap_mb_list"]
    assert "llama_3_8b, batch 1, on h100, 8 ranks" in done.stderr and "cannot fit into the GPU's" in done.stderr


def test_the_conclusion_has_the_saving_against_ddp(program):
    given = flags(strategy="optimal,ddp", model="resnet50", batch="64", compressor="none")
    result = program.json("simulate", *given, "--json")
    best, ddp = (case["predicted_ns"] for case in result["cases"])
    (advice,) = result["advice"]["settings"]
    advised = advice["candidates"][advice["advised"]]["step_ns"]
    assert best <= advised <= best / 0.98**2  # A cap must save 2 %, and a list 2 % more.
    saving = f"{100 * (1 - advised / ddp):.1f} %"
    assert f"is predicted to save {saving} of the step." in program.run("simulate", *given).stdout
    both = program.json("simulate", *given, "--ranks", "1", "--json")["advice"]["headline"]
    assert both == f"A change pays in 1 of 2 jobs. It is predicted to save up to {saving} without loss."


def test_files_work_as_model_and_cluster_and_are_not_overwritten(program):
    model = shutil.copy(ROOT / "configs/models/tiny.yaml", "my model.yaml")
    cluster = shutil.copy(ROOT / "configs/clusters/ethernet_10g.yaml", "ethernet_10g.yaml")
    assert program.run("simulate", *flags(model=model, cluster=cluster)).returncode == 0
    for file in (model, cluster):
        before = Path(file).read_text()
        assert program.run("plan", *flags(model=model, cluster=cluster), "-o", file).returncode == 2
        assert Path(file).read_text() == before


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["simulate"], "CONFIG is required, or else --model"),
        (["plan"], "--profile is required, or else --model"),
        (["simulate", "suite", "--ranks", "8"], "--gpu or --cluster is missing"),
        (["plan", "--profile", "p.json", *FLAGS], "expected either --profile or the flags"),
        (["simulate", *flags(cluster="")], "--cluster is missing"),
        (["simulate", *flags(ranks="8,8")], "--ranks: '8' is given twice"),
        (["simulate", *flags(model="resnet5")], "mergewise: unknown model 'resnet5', did you mean 'resnet50'?"),
        (["plan", *flags(cluster="h100")], "mergewise: unknown cluster 'h100', did you mean 'h100_nvlink'?"),
        (["plan", *flags(cluster="no.yaml")], "--cluster: there is no file 'no.yaml'"),
        (["plan", *flags(cluster="h100_nvlink", ranks="12")], "has 8 GPUs per node"),
        (["plan", *flags(ranks="8,16")], "a plan is made for one model, batch, cluster and number of ranks"),
        (["plan", *flags(model=f"{ROOT}/configs/models/tiny.yaml", batch="4")], "has its own batch size"),
    ],
)
def test_bad_flags_are_rejected_in_their_own_terms(program, words, said):
    done = program.run(*words)
    assert done.returncode == 2 and said in done.stderr and "command line:" not in done.stderr
