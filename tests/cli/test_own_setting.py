# SPDX-License-Identifier: Apache-2.0
"""The advice starts from the framework that the user runs, and `simulate` takes the lists that `run` takes."""

import json
import re
from pathlib import Path

import pytest
from processes import result_of

JOB = "--model resnet50 --batch 64 --gpu v100 --nodes 4 --network-gbps 10"
LLAMA = "--model llama_3_8b --batch 1 --sequence-length 1024 --gpu h100 --nodes 4 --gpus-per-node 8 --network-gbps 400"


@pytest.fixture(autouse=True)
def empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(program, command, code=0):
    done = program.run(*command.split(), COLUMNS="400")
    assert done.returncode == code, done.stderr
    return done


def simulated(program, flags):
    run(program, f"simulate {flags} -o out")
    result = result_of(Path("out"))
    return result["cases"], result["advice"]["settings"][0]


def step(setting, key):
    return setting["candidates"][setting[key]]["step_ns"]


@pytest.mark.parametrize(
    ("stated", "pattern", "option"),
    [
        ("megatron", r"--ddp-bucket-size (\d+) --overlap-grad-reduce$", "bucket_size={}"),
        (
            "megatron --option distributed_optimizer=true",
            r"--ddp-bucket-size (\d+) .*--overlap-param-gather",
            "bucket_size={}",
        ),
        ("deepspeed", r'"reduce_bucket_size": (\d+)', "reduce_bucket_size={}"),
        ("horovod --option fusion_bytes=1GiB", r"HOROVOD_CYCLE_TIME=([\d.]+)\n.*THRESHOLD=1073741824", "cycle_ns={}ms"),
    ],
)
def test_the_frameworks_settings_give_the_promised_step(program, stated, pattern, option):
    slow_cycle = " --option cycle_ns=100ms" if "horovod" in stated else ""
    cases, setting = simulated(program, f"{JOB} --strategy {stated}{slow_cycle}")
    assert step(setting, "baseline") == pytest.approx(cases[0]["predicted_ns"])
    assert step(setting, "advised") < 0.98 * step(setting, "baseline")
    assert "DistributedDataParallel" not in setting["code"] and "mergewise." not in setting["code"]
    value = re.search(pattern, setting["code"])[1]
    cases, again = simulated(program, f"{JOB} --strategy {stated} --option {option.format(value)}")
    assert cases[0]["predicted_ns"] == pytest.approx(step(setting, "advised"), rel=1e-4)
    assert again["outcome"] == "keep"


def test_a_sharded_optimizer_decides_whether_the_job_fits(program):
    cases, setting = simulated(program, f"{LLAMA} --strategy megatron --option distributed_optimizer=true")
    baseline = setting["candidates"][setting["baseline"]]
    assert baseline["fits"] and baseline["step_ns"] == pytest.approx(cases[0]["predicted_ns"])
    _, setting = simulated(program, f"{LLAMA} --strategy megatron")
    assert setting["outcome"] == "too_large" and "--use-distributed-optimizer" in setting["action"]


def test_a_list_of_an_option_begins_with_the_present_value(program):
    cases, setting = simulated(program, f"{JOB} --strategy horovod --option cycle_ns=50ms,1ms")
    assert [case["options"]["cycle_ns"] for case in cases] == [50_000_000, 1_000_000]
    assert step(setting, "baseline") == pytest.approx(cases[0]["predicted_ns"])


def test_an_option_goes_to_the_strategy_that_has_it_and_batches_are_jobs(program):
    cases, _ = simulated(program, JOB.replace("64", "16,64") + " --strategy ddp,horovod --option cycle_ns=2ms")
    assert [(case["workload"]["batch"], case["options"].get("cycle_ns")) for case in cases] == [
        (batch, cycle) for batch in (16, 64) for cycle in (None, 2_000_000)
    ]


def test_strategy_and_option_change_only_the_strategies_of_a_config(program):
    cases, _ = simulated(program, "standard --model resnet18 --strategy ddp,horovod --option cycle_ns=2ms")
    assert [(case["strategy"], case["options"].get("cycle_ns")) for case in cases] == [
        ("ddp", None),
        ("horovod", 2_000_000),
    ] * 3


def test_horovods_export_has_the_tuned_cycle(program):
    plan = f"plan {JOB} --strategy horovod --option cycle_ns=tuned"
    tuned = json.loads(run(program, f"{plan} --format json").stdout)["tuned"]["cycle_ns"]
    variables = json.loads(run(program, f"{plan} --export horovod").stdout)["environment"]
    assert float(variables["HOROVOD_CYCLE_TIME"]) == pytest.approx(tuned / 1e6)
    assert variables["HOROVOD_FUSION_THRESHOLD"].isdigit()


def test_one_compressor_gives_no_verdict_on_the_others(program):
    text = run(
        program,
        "simulate --model vgg16 --batch 64 --gpu v100 --nodes 8 --gpus-per-node 8 --network-gbps 25 "
        "--compressor ef_signsgd",
    ).stdout
    assert "Nothing is worth a change" not in text and "Only the named compressors were compared" in text


def test_run_says_when_another_gpu_stands_in(program):
    done = run(program, "run --model resnet18 --gpu A100-PCIE-40GB --link 500,4 --dry-run")
    assert "layer times of a100" in done.stderr


@pytest.mark.parametrize(
    ("command", "said"),
    [
        ("run --model resnet18 --gpu v100,a100 --dry-run", "names several GPUs"),
        ("run --model resnet18 --bucket-size 5", "--bucket-cap-mb"),
        (f"simulate {JOB} --bucket-size 5", "--bucket-cap-mb"),
        ("run quickstart --runs 3", "--launches"),
        ("run unet.yaml", "--model"),
        ("run resnet50", "write --model resnet50"),
    ],
)
def test_a_wrong_word_is_answered_with_the_right_one(program, command, said):
    Path("unet.yaml").write_text(
        "schema: mergewise/model/1\nname: unet\ntensors: [{name: a, bytes: 4, backward_us: 1}]\n"
    )
    assert said in run(program, command, 2).stderr


@pytest.mark.parametrize("job", [JOB, JOB.replace("gbps 10", "gbps 100 --gpus-per-node 8")])
@pytest.mark.parametrize("present", ["1ms", "100ms"])
def test_an_advised_cycle_still_gains_when_it_is_a_little_off(program, job, present):
    _, setting = simulated(program, f"{job} --strategy horovod --option cycle_ns={present}")
    if setting["outcome"] == "keep":
        assert present == "1ms" and "5 % off" in setting["action"]
        return
    options = setting["candidates"][setting["advised"]]["options"]
    for factor in (0.95, 1.05):
        near = options | {"cycle_ns": round(factor * options["cycle_ns"])}
        flags = " ".join(f"--option {name}={value}" for name, value in near.items())
        cases, _ = simulated(program, f"{job} --strategy horovod {flags}")
        assert cases[0]["predicted_ns"] < step(setting, "baseline")


def test_horovods_conclusion_has_the_step_with_a_stated_compressor(program):
    (case,), setting = simulated(program, JOB.replace("gbps 10", "gbps 2") + " --strategy horovod --compressor fp16")
    assert f"With the lossy fp16, your setting takes {case['predicted_ns'] / 1e6:.0f} ms" in setting["headline"]


@pytest.mark.parametrize(
    ("flags", "dtype"),
    [
        ("--arithmetic bf16", "bf16"),
        ("--arithmetic fp16", "fp16"),
        ("--arithmetic fp32", "fp32"),
        ("--arithmetic bf16 --grad-dtype fp32", "fp32"),
    ],
)
def test_deepspeed_reduces_in_the_type_of_its_arithmetic(program, flags, dtype):
    job = f"{JOB.replace('v100', 'a100')} {flags} --strategy deepspeed"
    (case,), _ = simulated(program, job)
    assert case["workload"].get("grad_dtype", "fp32") == dtype
    assert json.loads(run(program, f"plan {job} --json").stdout)["iteration_ns"] == pytest.approx(case["predicted_ns"])
    assert ("communication_data_type" in run(program, f"simulate {job},ddp").stderr) == (dtype != "fp32")
