# SPDX-License-Identifier: Apache-2.0
"""The advice for a model that needs FSDP keeps its promises about time and memory."""

import ast
import itertools
import json
import re

import pytest
from hugging_face_configs import CONFIGS, write_config
from page_text import page_of
from processes import ROOT, result_of
from schemas import validator

pytestmark = pytest.mark.gated

GIB = 2**30
LLAMA = {"model": "llama_3_8b", "batch": 1, "sequence_length": 2048}
NODES = ("--gpu", "h100", "--nodes", 4, "--gpus-per-node", 8, "--network-gbps", 100)
STALE_WEIGHTS = "Evaluating between backward and the optimizer step leaves stale weights."


@pytest.fixture
def simulate(program, tmp_path):
    """Takes flags or the keys of a config, and returns the result with the terminal's `text`."""

    def run(*flags, **config):
        if config:
            flags = (tmp_path / "s.yaml", *flags)
            flags[0].write_text(json.dumps({"name": "s", "workloads": [LLAMA], "strategies": ["fsdp"], **config}))
        done = program.run("simulate", *flags, "-o", tmp_path / "out", COLUMNS="200")
        assert done.returncode == 0, done.stderr
        return {**result_of(tmp_path / "out"), "text": " ".join(done.stdout.split())}

    return run


def advice_of(result):
    """Returns the only advice, with candidates in place of their indices."""
    (advice,) = result["advice"]["settings"]
    return {
        **advice,
        **{
            key: advice["candidates"][advice[key]]
            for key in ("baseline", "lossless", "advised")
            if advice[key] is not None
        },
    }


def has_headroom(case):
    return case["memory"]["needed_bytes"] <= 0.9 * case["memory"]["available_bytes"]


@pytest.mark.parametrize(
    ("cluster", "gbps", "ranks"),
    [
        pytest.param("h100_nvlink", 100, 16, marks=pytest.mark.extended),
        pytest.param("ethernet_25g", 400, 8, marks=pytest.mark.nightly),
    ],
)
def test_no_combination_that_fits_beats_the_advice_and_its_figures_hold(simulate, cluster, gbps, ranks):
    choices = {
        "shard_ranks": (ranks, ranks // 2, ranks // 4),
        "sync": ("always", "all_reduce_last", "last"),
        **dict.fromkeys(("reshard_after_forward", "reshard_after_backward", "checkpointing"), (True, False)),
    }
    job = {
        "clusters": [cluster],
        "accelerators": ["h100"],
        "bandwidths_gbps": [gbps],
        "ranks": [ranks],
        "accumulation": 2,
    }
    result = simulate(
        **job,
        strategies=[
            {"fsdp": dict(zip(choices, values, strict=True))} for values in itertools.product(*choices.values())
        ],
    )
    advice, least = advice_of(result), min(case["predicted_ns"] for case in result["cases"] if has_headroom(case))
    assert advice["baseline"]["label"] == "FSDP's default" and least <= advice["lossless"]["step_ns"] <= 1.01 * least
    for row in (row for row in advice["rows"][1:] if row["candidate"] is not None):
        promised = advice["candidates"][row["candidate"]]
        options = dict(promised["sharding"])
        options["sync"] = options.pop("gradient_sync")
        compressor, replicas = options.pop("compressor"), options.pop("replicas")
        (case,) = simulate(**job, strategies=[{"fsdp": options}], compressors=[compressor])["cases"]
        assert (case["predicted_ns"], case["memory"]) == (promised["step_ns"], promised["memory"])
        assert has_headroom(case) and (replicas > 1 or compressor == "none")


@pytest.mark.extended
def test_the_manuals_example_is_what_the_terminal_and_the_page_show(simulate, tmp_path):
    model = write_config(tmp_path / "Qwen2.5-7B", CONFIGS["Qwen2.5-7B"])
    result = simulate("--model", model, "--sequence-length", 4096, "--accumulation", 8, *NODES)
    shown = re.search(r"(?s)```text\n(.*?)```", (ROOT / "docs/sharding.md").read_text())[1]
    assert " ".join(shown.split()) in result["text"]
    page, advice = page_of(tmp_path / "out/result.json"), advice_of(result)
    assert advice["headline"] in page and " ".join(advice["code"].split()) in page
    assert "Time against memory" in page
    assert "not ranked" not in page, "DeepSpeed's time includes its all-gather"
    assert "Parameters stay gathered for all micro-batches" in page and "all-gather of parameters" in page
    assert "cannot fit" not in page and "deepspeed is predicted to be fastest of those that fit" in page


def test_hsdp_is_stored_with_its_own_stream_and_can_be_planned_and_diagnosed_again(program, simulate, tmp_path):
    result = simulate(
        workloads=[{"model": "gpt2", "batch": 1}],
        clusters=["h100_nvlink"],
        ranks=[16],
        compressors=["int8"],
        strategies=[{"fsdp": {"shard_ranks": count}} for count in (8, 16, 3)],
    )
    del result["text"]
    validator("result").validate(result)
    hybrid, flat, odd = result["cases"]
    assert "without replicas" in flat["reason"] and "a divisor of the 16 ranks" in odd["reason"]
    assert sum(span["lane"] == "replicas" for span in hybrid["predicted_spans"]) == 13
    (tmp_path / "p.json").write_text(json.dumps(result["profiles"][hybrid["profile"]]))
    assert program.run("diagnose", tmp_path / "out/result.json", "-o", tmp_path / "d").returncode == 0
    again = simulate(workloads=[{"profile": "p.json"}], strategies=[{"fsdp": {"shard_ranks": 8}}])
    assert again["cases"][0]["predicted_ns"] == hybrid["predicted_ns"]


def test_memory_is_that_of_pytorchs_tracker_and_describe_agrees(program, simulate):
    cases = simulate(
        clusters=["h100_nvlink"],
        ranks=[8],
        strategies=["fsdp", {"fsdp": {"reshard_after_forward": False}}, {"fsdp": {"checkpointing": True}}],
    )["cases"]
    assert [case["memory"]["needed_bytes"] / GIB for case in cases] == pytest.approx([29.8, 42.4, 20.3], rel=0.1)
    job = ("llama_3_8b", "--batch", 1, "--sequence-length", 2048, "--gpu", "h100")
    described = program.json("describe", *job, "--json")["memory"]
    assert described == {key: cases[0]["memory"][key] for key in ("activations_bytes", "logits_bytes")}


def test_parameters_are_gathered_in_the_arithmetics_type(simulate):
    fsdp, megatron, other = simulate(
        clusters=["ethernet_1g"],
        bandwidths_gbps=[1],
        accelerators=["h100"],
        ranks=[2],
        strategies=[
            {"fsdp": {"reshard_after_forward": False}},
            {"megatron": {"distributed_optimizer": True}},
            {"fsdp": {"param_dtype": "fp32"}},
        ],
    )["cases"]
    # Each rank sends half of 2 + 4 bytes for each parameter, at 8 ns a byte and the headers of TCP.
    assert [fsdp["predicted_ns"], megatron["predicted_ns"]] == pytest.approx([8.03e9 * 24 / 0.94] * 2, rel=0.01)
    assert "set the workload's `arithmetic`" in other["reason"]


def test_deepspeed_is_not_ranked_where_its_buckets_alone_need_sharded_memory(simulate):
    job = (
        "--model",
        "llama_3_8b",
        "--sequence-length",
        512,
        *NODES,
        "--strategy",
        "deepspeed,fsdp",
        "--accumulation",
        2,
    )
    result = simulate(*job, "--compressor", "none,bf16")
    zero, buckets = (case for case in result["cases"] if case["strategy"] == "deepspeed")
    assert zero["flags"] == [] and zero["memory"]["needed_bytes"] == buckets["memory"]["needed_bytes"]
    assert {"gather_not_counted", "zero_waits_left_out"} <= set(buckets["flags"])
    assert "leaves out the all-gather" in result["text"]
    assert simulate("--model", "gpt2", *NODES, "--strategy", "deepspeed")["cases"][0]["flags"] == []


def test_no_memory_is_spent_for_less_than_one_percent(simulate):
    advice = advice_of(simulate(clusters=["h100_nvlink"], bandwidths_gbps=[25], ranks=[32], accumulation=2))
    # "Reduce once" would take 60 GiB to save another 0.3 %.
    assert advice["advised"]["compressor"] == "int8" and advice["advised"]["memory"]["needed_bytes"] < 36 * GIB


def test_ddp_stays_the_baseline_if_it_fits(simulate):
    flags = ("--model", "llama_3_2_1b", "--strategy", "ddp", "--compressor", "none", *NODES)
    advice = advice_of(simulate(*flags))
    assert (advice["baseline"]["label"], advice["outcome"]) == ("DDP's default", "shard")
    assert not any(row["lossy"] for row in advice["candidates"])
    assert advice_of(simulate(*flags, "--accumulation", 1000))["outcome"] == "keep"


@pytest.mark.extended
def test_each_remedy_for_too_little_memory_works_and_a_smaller_step_does_not(simulate):
    def advice(batch=4, length=8192, ranks=24, more=()):
        return advice_of(
            simulate(
                "--model",
                "llama_3_70b",
                "--gpu",
                "h200",
                "--cluster",
                "h100_nvlink",
                "--ranks",
                ranks,
                "--batch",
                batch,
                "--sequence-length",
                length,
                "--strategy",
                "fsdp",
                "--compressor",
                "none",
                *more,
            )
        )

    said = re.search(
        r"batch of (\d+) and an accumulation of (\d+).*?`(.+?)`.* (\d+) GPUs.*length of (\d+)", advice()["action"]
    )
    batch, accumulation, ranks, length = map(int, said.group(1, 2, 4, 5))
    assert batch * accumulation == 4
    for changed in (
        advice(batch=batch, more=("--accumulation", accumulation)),
        advice(more=said[3].split()),
        advice(length=length),
        advice(ranks=ranks),
    ):
        assert changed["advised"]["sharding"]["checkpointing"] and has_headroom(changed["advised"])
    assert advice(batch=2 * batch)["outcome"] == advice(ranks=ranks - 8)["outcome"] == "too_large"
    assert "batch" not in advice(batch=1, ranks=8)["action"]


def test_a_model_file_is_never_said_to_fit_and_its_names_stay_text(simulate, tmp_path):
    blocks = [f'a"); b\\.{index}' for index in range(16)]
    (tmp_path / "m.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/model/1",
                "name": "m",
                "forward_ms": 100,
                "tensors": [
                    {"name": f"{block}.weight", "bytes": 2 * GIB, "backward_ms": 10} for block in reversed(blocks)
                ],
            }
        )
    )
    result = simulate("--model", tmp_path / "m.json", *NODES)
    advice = advice_of(result)
    assert advice["advised"] == advice["baseline"] and not any(row["fits"] for row in advice["candidates"])
    assert "activations are unknown" in result["text"] and not re.search(r"\bfits?\b", result["text"])
    assert all(("memory" in case) == ("exceeds_memory" in case["flags"]) for case in result["cases"])
    assert not advice["code"] and ["blocks", f"16, from {blocks[0]} on"] in advice["fsdp_settings"]["rows"]


FRAMEWORKS = {
    "pytorch": "fully_shard(block",
    "trainer": "fsdp=True",
    "accelerate": "FullyShardedDataParallelPlugin",
    "lightning": "ModelParallelStrategy",
}


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_a_model_off_the_list_gets_a_table_and_warnings(simulate, tmp_path, framework):
    own_code = write_config(tmp_path / "own", CONFIGS["Llama-3-8B"] | {"auto_map": {"AutoModel": "own.Model"}})
    result = simulate(
        "--model", own_code, "--sequence-length", 2048, "--accumulation", 4, *NODES, "--framework", framework
    )
    advice, text = advice_of(result), result.pop("text")
    validator("result").validate(result)
    assert (advice["outcome"], advice["code"]) == ("shard", "") and FRAMEWORKS[framework] in text
    table, page = advice["fsdp_settings"], page_of(tmp_path / "out/result.json")
    assert all(said in text and said in page for said in (*table["warnings"], *(row[1] for row in table["rows"])))
    assert re.search("Tied weights.*initial weights.*all micro-batches must use the same parameters", text)
    assert STALE_WEIGHTS in text


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_the_code_comes_with_a_warning_of_stale_weights(simulate, framework):
    result = simulate(
        "--model", "llama_3_8b", "--sequence-length", 2048, "--accumulation", 4, *NODES, "--framework", framework
    )
    assert f"# {STALE_WEIGHTS}" in advice_of(result)["code"] and STALE_WEIGHTS in result["text"]


@pytest.mark.parametrize("framework", FRAMEWORKS)
@pytest.mark.parametrize("flags", ["--gpu h100", "--gpu a100_40gb --arithmetic fp16 --batch 4"])
def test_the_code_is_short_and_uses_only_public_keys_and_calls(simulate, framework, flags):
    code = advice_of(
        simulate(
            "--model",
            "llama_3_8b",
            "--sequence-length",
            2048,
            "--accumulation",
            4,
            *flags.split(),
            *NODES[2:-1],
            25,
            "--framework",
            framework,
        )
    )["code"]
    assert 0 < sum(bool(line) and not line.startswith(("import ", "from ")) for line in code.splitlines()) <= 25
    names = [node.attr for node in ast.walk(ast.parse(code)) if isinstance(node, ast.Attribute)]
    assert not [name for name in names if name == "data" or name.startswith("_")]
    assert ("fully_shard" in code) == (framework in ("pytorch", "lightning"))


def test_a_setting_that_stays_gets_no_code(simulate):
    job = ("--model", "llama_3_8b", "--sequence-length", 6144, "--gpu", "h100", "--ranks", 8, "--framework", "trainer")
    stated, assumed = advice_of(simulate(*job, "--strategy", "fsdp")), advice_of(simulate(*job))
    assert stated["action"].startswith("Keep this setting") and not stated["code"] and "fsdp_settings" not in stated
    assert assumed["advised"] == assumed["baseline"] and "Keep" not in assumed["action"] and assumed["code"]


def test_the_users_software_changes_the_memory_and_the_code(simulate):
    def answer(*flags):
        result = simulate("--model", "llama_3_8b", "--gpu", "h100", "--ranks", 8, *flags)
        return next(case for case in result["cases"] if case["strategy"] == "fsdp")["memory"], result["text"]

    usual, text = answer()
    assert re.search(r"\.float\(\).*`--loss fp32`.*eager execution and fused Adam", text)
    lean, text = answer("--loss", "BF16", "--attention", "flash", "--weight-dtype", "bf16", "--gpu-memory", 40)
    assert (usual["logits_bytes"], lean["logits_bytes"]) == (12 * 8192 * 128256, 6 * 8192 * 128256)
    assert usual["activations_bytes"] - lean["activations_bytes"] == 32 * 8192 * 2 * (8192 + 2 * 24 * 128)
    assert lean["state_bytes"] == pytest.approx(6 * 8.03e9 / 8, rel=0.001) and lean["available_bytes"] == 40 * GIB
    assert re.search(r"\.bfloat16\(\) # lossy.*bf16 weights that you asked for are lossy", text)


def test_bf16_gradients_mean_bf16_weights_only_under_ddp(simulate):
    ddp, fsdp = simulate(clusters=["h100_nvlink"], ranks=[8], grad_dtype="bf16", strategies=["ddp", "fsdp"])["cases"]
    assert [row["memory"]["state_bytes"] / 8.03e9 for row in (ddp, fsdp)] == pytest.approx([6, 12 / 8], rel=0.001)


def test_checkpointing_skips_the_last_gemm_and_counts_in_the_limit(simulate):
    result = simulate(
        "--model",
        "llama_3_8b",
        "--batch",
        32,
        "--sequence-length",
        512,
        "--gpu",
        "a100",
        "--ranks",
        8,
        "--node-gbps",
        1e6,
        "--strategy",
        "fsdp",
        "--option",
        "checkpointing=True",
    )
    advice, (case,) = advice_of(result), result["cases"]
    assert advice["baseline"]["sharding"]["checkpointing"]
    assert case["predicted_ns"] / case["compute_alone_ns"] == pytest.approx(1.24, abs=0.02)
    assert float(advice["rows"][-1]["cells"][1].split()[0]) == pytest.approx(case["predicted_ns"] / 1e9, rel=0.01)


def test_the_fewest_gpus_are_whole_nodes_only_if_the_user_named_their_size(simulate):
    def advice(*flags):
        model = ("--model", "llama_3_8b", "--batch", 1, "--sequence-length", 512)
        return advice_of(simulate(*model, "--gpu", "a100_40gb", "--strategy", "fsdp", *flags))

    assert "with 4 GPUs" in advice("--ranks", 3)["action"] and advice("--ranks", 4)["outcome"] == "shard"
    assert "with 6 GPUs" in advice("--gpus-per-node", 3)["action"]


def test_a_profile_without_a_type_of_its_parameters_follows_fsdp2(simulate, tmp_path):
    (profile,) = simulate(clusters=["h100_nvlink"], ranks=[8], workloads=[{**LLAMA, "sequence_length": 131072}])[
        "profiles"
    ].values()
    del profile["param_dtype"]
    (tmp_path / "p.json").write_text(json.dumps(profile))
    strategies = ["fsdp", {"fsdp": {"reduce_dtype": "fp32"}}]
    plain, written_out = simulate(workloads=[{"profile": "p.json"}], strategies=strategies)["cases"]
    assert plain["plan"] == written_out["plan"] and plain["predicted_ns"] == written_out["predicted_ns"]
