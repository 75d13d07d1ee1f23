# SPDX-License-Identifier: Apache-2.0
"""What a predicted ranking tells its reader to do, and how it keeps its rows comparable."""

import re

import pytest
from processes import result_of
from schemas import validator

ETHERNET = "--gpu a100 --nodes 4 --network-gbps 25 --arithmetic bf16"
BERT = f"--model bert_base {ETHERNET}"
DESKTOP = "--model resnet50 --gpu rtx4090 --gpus-per-node 4 --arithmetic bf16"


@pytest.fixture
def predict(program, tmp_path):
    """Returns the output, the cases, and the first ranking with its rows by label."""

    def simulated(flags):
        done = program.run("simulate", "standard", *flags.split(), "-o", tmp_path)
        assert done.returncode == 0, done.stderr
        result = result_of(tmp_path)
        ranking = result["verdict"]["clusters"][0]
        return " ".join(done.stdout.split()), result["cases"], ranking, {row["label"]: row for row in ranking["rows"]}

    return simulated


def test_the_advised_cap_gives_the_scores_of_its_row(program, predict, tmp_path):
    job = "--model inception_v3 --gpu rtx2080ti --nodes 8 --gpus-per-node 4 --network-gbps 10"
    text, cases, ranking, rows = predict(f"{job} --strategy tuned,single")
    validator("result").validate(result_of(tmp_path))
    assert ranking["rows"][ranking["advised_for_ddp"]]["label"] == "tuned"
    cap = re.search(r"Set `bucket_cap_mb=([\d.]+)`", text)[1]
    assert f"bucket_cap_mb={cap}" in program.run("plan", tmp_path, "--strategy", "tuned").stdout
    _, followed, _, own = predict(f"{job} --bucket-cap-mb {cap}")
    assert followed[1]["plan"]["groups"] == cases[1]["plan"]["groups"]
    assert own[f"ddp bucket_cap_mb={cap}"]["score"] == pytest.approx(rows["tuned"]["score"])


def test_a_cap_that_loses_under_an_assumption_is_not_advised(predict):
    text, _, ranking, rows = predict(f"{DESKTOP} --bucket-cap-mb 50,100")
    losers = [row for row in rows.values() if row["place"] and min(row["score"].values()) > 0]
    assert any(min(row["score"].values()) < 0.05 for row in losers) and all(row["place"] > 1 for row in losers)
    assert ranking["advised_for_ddp"] is None and "Keep DDP's default" in text


def test_rows_are_grouped_by_their_bytes_and_only_rounded_gradients_are_lossy(program, predict, tmp_path):
    _, cases, ranking, rows = predict(f"{BERT} --strategy fsdp,megatron")
    by_group = [{ranking["rows"][i]["bytes_per_parameter"] for i in group["rows"]} for group in ranking["groups"]]
    assert by_group == [{8}, {6}, {4}]
    lossy = [label for label, row in rows.items() if row["kind"] == "lossy" and not row["place"]]
    assert lossy == ["fsdp param_dtype=bf16 reduce_dtype=bf16", "ddp with the bf16 hook"]
    leaders = result_of(tmp_path)["verdict"]["headlines"][0]["leaders"]
    assert not any("rounds_gradients" in cases[index]["flags"] for index in leaders)
    plan = program.json("plan", tmp_path, "--strategy", "fsdp", "--option", "param_dtype=bf16", "--json")
    assert plan["sharding"]["reduce_dtype"] == "fp32"


def test_nothing_is_lossy_for_a_job_with_16_bit_gradients(predict):
    _, _, _, rows = predict(f"{BERT} --grad-dtype bf16 --strategy fsdp")
    assert [(bool(row["place"]), row["bytes_per_parameter"]) for row in rows.values()] == [(True, None)] * 3


@pytest.mark.parametrize("arithmetic", ["fp16", "fp32"])
def test_a_gpu_without_bf16_gathers_fp16(predict, arithmetic):
    flags = f"--model resnet50 --gpu t4 --nodes 4 --network-gbps 10 --arithmetic {arithmetic} --strategy fsdp,megatron"
    _, cases, _, rows = predict(flags)
    assert {case["gathered_dtype"] for case in cases[1:]} == {"fp32", "fp16"} and "megatron param_dtype=fp16" in rows


def test_the_hook_is_compared_with_ddp_without_the_compressor(predict):
    _, _, _, plain = predict(f"{BERT} --strategy single")
    text, _, _, rows = predict(f"{BERT} --strategy single --compressor topk")
    assert rows["ddp with the bf16 hook"]["score"] == pytest.approx(plain["ddp with the bf16 hook"]["score"])
    assert "against DDP's default with topk" in text


def test_fsdp_communicates_once_in_a_step_where_its_memory_allows(predict):
    _, cases, _, rows = predict(f"{BERT} --accumulation 8 --strategy fsdp")
    assert rows["fsdp param_dtype=fp32"]["bytes_per_parameter"] == 8
    once = cases[rows["fsdp param_dtype=fp32"]["cases"][0]]
    peak = once["memory"]["needed_bytes"]
    _, cases, _, _ = predict(f"{BERT} --accumulation 8 --strategy fsdp --gpu-memory {int(peak) - 1000}B")
    assert "sync" not in cases[1]["options"] and cases[1]["flags"] == ["sends_each_micro_batch"]


def test_fsdp_that_is_told_to_communicate_in_each_micro_batch_gets_a_warning(predict):
    text, _, _, rows = predict(f"{BERT} --accumulation 8 --strategy fsdp --option sync=always")
    assert rows["fsdp param_dtype=fp32"]["bytes_per_parameter"] == 64 and "in each micro-batch" in text


def test_the_conditions_name_the_assumed_link_also_in_a_later_summary(program, predict, tmp_path):
    for gbps, transport in ((99, "tcp"), (100, "rdma")):
        text, *_ = predict(f"--model resnet18 --gpu l4 --nodes 4 --network-gbps {gbps} --strategy ddp")
        later = " ".join(program.run("report", tmp_path, "--format", "summary").stdout.split())
        assert all(f"`--transport {transport}`" in shown and "`--accumulation 1`" in shown for shown in (text, later))


@pytest.mark.parametrize("batch", [1, 4])
def test_a_model_whose_state_exceeds_the_gpu_gets_the_command_for_sharding(predict, batch):
    text, *_ = predict(f"--model llama_3_8b --batch {batch} --gpu h100 --gpus-per-node 8 --strategy ddp")
    assert "mergewise simulate --model" in text and "smaller --batch" not in text


def test_the_page_has_one_headline_and_one_rule_for_places(program, predict, tmp_path):
    _, _, ranking, _ = predict(f"--model resnet18,resnet34 {ETHERNET} --strategy tuned,fsdp")
    assert program.run("report", tmp_path).returncode == 0
    page = (tmp_path / "report.html").read_text()
    assert 'class="overall"' not in page and "marks a shared place" not in page and ">a tie<" not in page
    assert all(group["heading"].removesuffix(":") in page for group in ranking["groups"]) and "batch norms" in page
