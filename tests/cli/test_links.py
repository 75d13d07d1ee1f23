# SPDX-License-Identifier: Apache-2.0
"""The kinds of links, and the two step times that a user has measured."""

import json
import re
from pathlib import Path

import pytest

VGG = "--model vgg16 --batch 32 --gpu v100 "
NODES = VGG + "--nodes 4 --gpus-per-node 8 "
GEFORCE = "--model gpt2 --batch 8 --gpu rtx4090 --gpus-per-node 4 "
LLAMA = "--model llama_3_8b --batch 1 --sequence-length 2048 --gpu h100 --gpus-per-node 8 "


@pytest.fixture
def simulate(program, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return lambda flags: program.json(
        "simulate",
        *flags.split(),
        "--json",
        *(["--strategy", "ddp"] * ("--model" in flags and "--strategy" not in flags)),
    )


def profile(result):
    return result["profiles"][result["cases"][0]["profile"]]


def advice(result, index=0):
    return result["advice"]["settings"][index]


def step_ms(result, which="baseline", index=0):
    setting = advice(result, index)
    return setting["candidates"][setting[which]]["step_ns"] / 1e6


@pytest.mark.parametrize(
    ("flags", "latency_us", "gbps", "slowdown"),
    [
        ("--nodes 2 --network-gbps 100", 9.6, 100, 0.3),
        ("--nodes 2 --network-gbps 100 --transport TCP", 30.3, 30, 0.7),
        ("--nodes 2 --network-gbps 3000mbps --network-latency-us 1ms", 1000, 0.94 * 3, 0.07),
        ("--nodes 2 --network-gbps 50 --transport rdma", 9.6, 50, 0.3),
        ("--nodes 2 --cluster infiniband_100g --transport tcp", 30.3, 30, 0.7),
        ("--nodes 2 --cluster old.yaml", 20, 50, 0.7),
        ("--nodes 2 --cluster tcp.yaml", 30.3, 30, 0.7),
        ("--ranks 2 --cluster host.yaml", 5.7, 48, 0.7),
        ("--ranks 2 --gpu rtx4090", 5.7, 48, 0.7),
        ("--ranks 2 --gpu rtx4090 --node-gbps 10GBps", 5.7, 80, 0.7),
        ("--ranks 2 --gpu rtx4090 --node-link pcie", 5.7, 192, 0.3),
        ("--ranks 2 --gpu v100 --node-link pcie", 5.7, 96, 0.3),
        ("--ranks 2 --cluster a100_nvlink --node-link host", 5.7, 48, 0.7),
        ("--ranks 2 --gpu a100", 3.4, 1880, 0.3),
    ],
)
def test_the_kind_gives_the_latency_the_rate_and_the_slowdown(simulate, flags, latency_us, gbps, slowdown):
    Path("old.yaml").write_text("network: {gbps: 50, alpha_us: 20}\n")
    Path("tcp.yaml").write_text("transport: tcp\nnetwork: {gbps: 200}\n")
    Path("host.yaml").write_text("node_link: host\ngpus_per_node: 2\n")
    found = profile(simulate("--model resnet18 " + flags))
    gather = found["all_gather"]
    assert (gather["a_ns"] / 1e3, 8 / gather["b_ns_per_byte"]) == pytest.approx((latency_us, gbps))
    assert min(found["slowdown"], found.get("slowdown_ns_per_byte", 1) * gbps / 8) == pytest.approx(slowdown)
    assert found["bucket_latency_ns"] > 0 and found["bucket_copy_ns_per_byte"] > 0


def test_the_two_halves_cross_nodes_in_one_flat_ring(simulate):
    found = profile(simulate(NODES + "--network-gbps 8 --transport rdma"))
    assert found["all_gather"]["b_ns_per_byte"] == 31 and found["reduce_scatter"]["b_ns_per_byte"] == 31 / 32


def test_a_stored_profile_predicts_the_same(simulate, program):
    result = simulate(GEFORCE)
    Path("p.json").write_text(json.dumps(profile(result)))
    plan = program.json("plan", "--profile", "p.json", "--strategy", "ddp", "--json")
    assert plan["iteration_ns"] == result["cases"][0]["predicted_ns"]
    assert plan["compute_ns"] + plan["slowdown_ns"] + plan["exposed_ns"] == pytest.approx(plan["iteration_ns"])


@pytest.mark.parametrize(
    ("line", "slowdown"),
    [("", 0.7), ("includes_slowdown: true", 0), ("source: a trace, with communication beside it", 0)],
)
def test_traced_layer_times_are_not_slowed_down_twice(simulate, line, slowdown):
    Path("m.yaml").write_text(
        "schema: mergewise/model/1\nname: m\nforward_ms: 1\n"
        f"tensors: [{{name: w, shape: [64], backward_ms: 1}}]\n{line}\n"
    )
    assert profile(simulate("--model m.yaml --gpu rtx4090 --ranks 2")).get("slowdown", 0) == slowdown


def test_the_gain_on_the_other_kind_is_what_its_flag_gives(simulate):
    assumed = advice(simulate(NODES + "--network-gbps 100"))
    assert assumed["outcome"] == "keep" and "assumes RDMA" in assumed["assumptions"]
    flag, gain = re.search(r"On TCP \(`(.*?)`\).*? saves ([\d.]+) %", " ".join(assumed["notes"])).groups()
    followed = simulate(NODES + "--network-gbps 100 " + flag)
    assert 100 * (1 - step_ms(followed, "advised") / step_ms(followed)) == pytest.approx(float(gain), abs=0.06)
    assert "RDMA" not in json.dumps(advice(followed)) and "30 of the 100 Gbit/s" in advice(followed)["assumptions"]
    # On a slow line, only the headers of TCP cost anything.
    notes = " ".join(advice(simulate(NODES + "--network-gbps 1"))["notes"])
    assert re.search(r"RDMA in place of TCP would save [56]\.", notes)


@pytest.mark.parametrize(
    "job",
    [
        GEFORCE,
        GEFORCE + "--option bucket_cap_mb=200 --accumulation 2 ",
        GEFORCE + "--compressor int8 ",
        NODES,
        NODES + "--network-gbps 10,25 ",
        VGG + "--cluster aws_p4d --nodes 2 ",
        VGG + "--cluster mg_wfbp_ethernet_10g --ranks 8 ",
        LLAMA + "--strategy fsdp,ddp ",
        LLAMA + "--strategy fsdp,ddp --nodes 2 --framework trainer ",
    ],
)
@pytest.mark.parametrize("compute", ["", "--compute-ms 0.3s"])
def test_the_baseline_takes_the_measured_step(simulate, job, compute):
    result = simulate(job + "--step-ms 900 " + compute)
    found = advice(result)
    fitted = "a slowdown" if compute and "aws_p4d" in job else "behaves like one of"
    if "--accumulation 2" in job and not compute:  # No healthy link is that slow, but the compute may be.
        fitted = "within our error"
    said = " ".join([found["headline"], *found["notes"], found["assumptions"]])
    assert step_ms(result) == pytest.approx(900) and said.count(fitted) == 1
    assert len(result["advice"]["settings"]) == 1 + ("10,25" in job)
    if fitted == "a slowdown":  # That cluster's measured rate leaves most of this step unexplained.
        assert found["outcome"] == "undecided"
    elif compute:
        assert result["cases"][0]["compute_alone_ns"] == pytest.approx(300e6)


def test_the_rate_is_fitted_once_and_has_no_cap(simulate):
    job = VGG + "--nodes 2,8 --gpus-per-node 8 "
    known = simulate(job + "--network-gbps 60 --transport rdma")
    fitted = simulate(job + f"--network-gbps 100 --step-ms {step_ms(known)}")
    assert step_ms(fitted, index=1) == pytest.approx(step_ms(known, index=1)) and not advice(fitted)["doubt"]
    Path("again.yaml").write_text(json.dumps(fitted["config"]))
    assert step_ms(simulate("again.yaml"), index=1) == step_ms(fitted, index=1)
    on_tcp = simulate(job + f"--network-gbps 100 --transport tcp --step-ms {step_ms(known)}")
    assert step_ms(on_tcp) == pytest.approx(step_ms(known))


def test_naming_only_fsdp_makes_the_step_its_own(simulate):
    assert simulate(GEFORCE + "--strategy fsdp --step-ms 700")["cases"][0]["predicted_ns"] == pytest.approx(700e6)


@pytest.mark.parametrize("times", ["--step-ms 9000", "--step-ms 110 --compute-ms 110", "--step-ms 20"])
def test_an_implausible_step_is_answered_with_a_warning(simulate, times):
    found = advice(simulate(GEFORCE + times))
    assert "implausible" in found["doubt"] and "mergewise diagnose" in found["action"]


def test_the_advice_for_another_framework_keeps_the_warning(program, simulate):
    result = simulate(VGG + "--nodes 2 --network-gbps 25 --step-ms 90000")
    Path("stored.json").write_text(json.dumps(result))
    (again,) = program.json("diagnose", "stored.json", "--advice", "--framework", "trainer", "--json")["settings"]
    assert again["doubt"] == advice(result)["doubt"] != ""


@pytest.mark.parametrize(
    ("flags", "words"),
    [
        ("--step-ms 100 --compute-ms 110", "shorter than its compute"),
        ("--node-gbps 5GB", "5GBps"),
        ("--node-link usb", "host"),
        ("--step-ms 0", "--step-ms"),
        ("--compute-ms nan", "compute"),
    ],
)
def test_bad_values_are_named(program, flags, words):
    done = program.run("simulate", *(GEFORCE + flags).split())
    assert done.returncode == 2 and words in done.stderr, done.stderr
