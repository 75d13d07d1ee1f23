# SPDX-License-Identifier: Apache-2.0
"""With --framework, the advice has only what that framework can set, and compares with its default."""

import ast
import json

import pytest
from processes import result_of
from schemas import validator

BERT = "--model bert_base --batch 32 --gpu v100 --cluster ethernet_10g --ranks 8"
LLAMA = "--model llama_3_8b --sequence-length 2048 --accumulation 4 --gpu h100 --gpus-per-node 8 --strategy fsdp"
OWN_WORDS = {
    "pytorch": "DistributedDataParallel(",
    "trainer": "TrainingArguments(",
    "accelerate": "DistributedDataParallelKwargs(",
    "lightning": "DDPStrategy(",
}


@pytest.fixture
def ask(program, tmp_path):
    def advice_for(flags):
        (advice,) = program.json("simulate", *flags.split(), "-o", tmp_path / "out", "--json")["advice"]["settings"]
        ast.parse(advice["code"])
        chosen = {key: advice["candidates"][advice[key]] for key in ("baseline", "advised")}
        return {**advice, **chosen, "said": " ".join(advice["notes"])}

    return advice_for


@pytest.mark.parametrize("framework", OWN_WORDS)
def test_each_framework_gets_its_own_arguments(ask, framework):
    advice = ask(f"{BERT} --strategy ddp --compressor bf16 --option bucket_cap_mb=500 --framework {framework.upper()}")
    assert [name for name, words in OWN_WORDS.items() if words in advice["code"]] == [framework]
    assert any(row["bucket_cap_mb_list"] for row in advice["candidates"]) == (framework in ("pytorch", "lightning"))
    assert "--framework" not in advice["said"]


def test_trainers_default_looks_for_unused_parameters(program, ask):
    planned = program.json("plan", *BERT.split(), "--strategy", "ddp", "--option=find_unused_parameters=true", "--json")
    baseline = ask(f"{BERT} --framework trainer")["baseline"]
    assert (baseline["label"], baseline["step_ns"]) == ("Trainer's default", planned["iteration_ns"])


@pytest.mark.parametrize("has_unused", [False, True])
def test_the_cost_of_looking_for_unused_parameters_is_named(program, ask, tmp_path, has_unused):
    # As in BART, a small tensor is registered late and ready last, so it holds back the buckets after it.
    tensors = [
        {"name": f"{index}.weight", "shape": [2048, 2048], "backward_ms": 10, "registered": index}
        for index in reversed(range(12))
    ]
    tensors.append({"name": "norm.weight", "shape": [2048], "backward_ms": 0.1, "registered": 12})
    (tmp_path / "net.yaml").write_text(
        json.dumps(
            {
                "schema": "mergewise/model/1",
                "name": "net",
                "forward_ms": 60,
                "find_unused_parameters": has_unused,
                "tensors": tensors,
            }
        )
    )
    job = f"--model {tmp_path}/net.yaml --nodes 2 --network-gbps 15"
    advice = ask(f"{job} --framework trainer --compressor none")
    steps = [
        program.json("plan", *job.split(), "--strategy", "ddp", f"--option=find_unused_parameters={finds}", "--json")[
            "iteration_ns"
        ]
        for finds in ("true", "false")
    ]
    assert advice["baseline"]["step_ns"] == pytest.approx(steps[0])
    assert (f"=False` alone would save {100 * (1 - steps[1] / steps[0]):.1f} %" in advice["said"]) != has_unused


@pytest.mark.parametrize(
    ("framework", "default"),
    [("trainer", ("bf16", "last")), ("accelerate", ("bf16", "last")), ("lightning", ("fp32", "always"))],
)
def test_a_sharded_job_is_compared_with_the_frameworks_default(ask, framework, default):
    advice = ask(f"{LLAMA} --nodes 2 --network-gbps 100 --framework {framework}")
    assert tuple(advice["baseline"]["sharding"][key] for key in ("reduce_dtype", "gradient_sync")) == default
    assert all(row["sharding"]["reshard_after_backward"] for row in advice["candidates"])
    assert "ZeRO-" in advice["said"] and "communication" in advice["header"]
    assert "tokens/s" in advice["said"] or "tokens/s" in advice["header"]
    assert ("In plain PyTorch" in advice["said"]) == (framework == "lightning")


def test_a_default_that_sums_many_ranks_in_bf16_is_replaced_where_a_key_allows_it(ask):
    job = f"{LLAMA} --nodes 16 --network-gbps 3200 --compressor none --framework"
    assert ask(f"{job} accelerate")["advised"]["sharding"]["reduce_dtype"] == "fp32"
    trainer = ask(f"{job} trainer")
    assert trainer["advised"]["sharding"]["reduce_dtype"] == "bf16"
    assert "Trainer reduces in 16 bits" in trainer["said"] and "more than 64 ranks are inexact" in trainer["said"]


def test_a_stored_simulation_is_advised_again_for_any_framework(program, ask, tmp_path):
    direct = ask(f"{BERT} --framework accelerate")
    again = ("diagnose", tmp_path / "out", "--advice", "--json", "--framework")
    assert program.json(*again, "lightning")["settings"][0]["code"] == ask(f"{BERT} --framework lightning")["code"]
    assert "`--framework`" in ask(BERT)["said"]
    assert program.json(*again, "accelerate")["settings"][0]["code"] == direct["code"]


def test_a_run_is_advised_for_the_framework_and_later_for_another(program, make_config, tmp_path):
    done = program.run("run", make_config(strategies=["ddp", "wfbp"]), "--framework", "trainer", "-o", tmp_path / "out")
    assert done.returncode == 0, done.stderr
    result = result_of(tmp_path / "out")
    validator("result").validate(result)
    assert result["advice"]["settings"][0]["framework"] == "trainer"
    again = program.json("diagnose", tmp_path / "out", "--advice", "--json", "--framework", "lightning")
    assert again["settings"][0]["framework"] == "lightning" and "Trainer's" not in json.dumps(again)


@pytest.mark.parametrize(
    ("flags", "said"),
    [
        ("--framework lightning2", "'lightning'"),
        ("--framework trainer --option bucket_cap_mb_list=[1,5]", "single cap"),
    ],
)
def test_what_cannot_be_set_is_refused(program, tmp_path, flags, said):
    done = program.run("simulate", *f"{BERT} {flags}".split(), "-o", tmp_path)
    assert done.returncode == 2 and said in done.stderr
