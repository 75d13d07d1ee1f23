# SPDX-License-Identifier: Apache-2.0
"""The predictions for FSDP2 are what PyTorch does, and a config's model is what Transformers builds.

With `-rP`, pytest shows the errors that docs/validation.md sums up.
"""

import itertools
import json
import random

import pytest
from hugging_face_configs import CONFIGS, decoder, write_config
from scenarios import scenarios_of
from sharded_jobs import advice_for, mergewise, nightly

SWITCHES = {
    "reshard_after_forward": (True, False),
    "reshard_after_backward": (True, False),
    "sync": ("always", "all_reduce_last", "last"),
    "checkpointing": (False, True),
    "reduce_dtype": ("fp32", "bf16"),
}
DEFAULT = {"param_dtype": "bf16", **{name: values[0] for name, values in SWITCHES.items()}}
TINY_BERT = {
    "num_hidden_layers": 2,
    "hidden_size": 24,
    "num_attention_heads": 2,
    "intermediate_size": 42,
    "vocab_size": 101,
    "type_vocab_size": 3,
}
TINY_GPT2 = {**CONFIGS["GPT-2"], "n_layer": 2, "n_embd": 24, "n_head": 2, "vocab_size": 101}
# Several first dimensions are no multiple of 4, so FSDP pads them.
TINY = {
    "llama": decoder("Llama", 3, 24, 42, 4, 2, 101),
    "llama with biases": decoder("Llama", 2, 24, 42, 4, None, 101, attention_bias=True, mlp_bias=True, head_dim=8),
    "mistral": decoder("Mistral", 2, 24, 42, 4, 1, 101, head_dim=10, attention_bias=True),
    "qwen2": decoder("Qwen2", 2, 24, 42, 4, 2, 101, tie_word_embeddings=True),
    "qwen3": decoder("Qwen3", 2, 24, 42, 4, 2, 101),
    "qwen3 with biases": decoder("Qwen3", 11, 24, 42, 4, 2, 101, attention_bias=True, head_dim=8),
    "gpt2": TINY_GPT2,
    "untied gpt2": {**TINY_GPT2, "tie_word_embeddings": False, "n_inner": 30},
    "bert": {**CONFIGS["BERT"], **TINY_BERT},
    "bert with both heads": {"architectures": ["BertForPreTraining"], "model_type": "bert", **TINY_BERT},
}


def simulate(directory, settings, **config):
    strategies = [{"fsdp": options} for options in settings]
    (directory / "s.yaml").write_text(json.dumps({"name": "s", "strategies": strategies, **config}))
    return mergewise("simulate", directory / "s.yaml", "--no-report", "--out", directory / "out")


def ask_pytorch(scratch, function, processes=1, **arguments):
    request = scratch / f"{function}.json"
    request.write_text(json.dumps({"function": function, **arguments}, default=str))
    return scenarios_of("train_sharded.py", ranks=processes, seconds=900)(request)


@pytest.mark.parametrize("name", TINY)
def test_names_shapes_and_ready_order_are_those_of_transformers(tmp_path, name):
    ours = mergewise("describe", write_config(tmp_path, TINY[name]))
    (theirs,) = ask_pytorch(tmp_path, "parameters", directory=tmp_path)
    assert [[tensor["name"], tensor["shape"]] for tensor in ours["tensors"]] == theirs["tensors"]
    assert ours["ready_order"] == theirs["ready_order"]


def random_job(seed):
    draw = random.Random(seed)

    def costs():
        return {
            name: {"model": "linear", "a_ns": draw.uniform(0, 10), "b_ns_per_byte": draw.uniform(0.02, 0.8)}
            for name in ("all_gather", "reduce_scatter", "all_reduce")
        }

    names = [f"blocks.{index}.weight" for index in range(draw.randint(1, 8))]
    for place, name in (len(names), "embedding"), (len(names) // 2, "middle"), (0, "head"):
        if draw.random() < 0.6:
            names.insert(place, name)
    tensors = [
        {
            "name": name,
            "shape": [rows := draw.randint(4, 20), 3],
            "bytes": 12 * rows,
            "forward_ns": draw.randint(1, 60),
            "backward_ns": draw.randint(1, 120),
        }
        for name in names
    ]
    options = {
        "param_dtype": draw.choice(("bf16", "fp32")),
        "shard_ranks": draw.choice((4, 4, 2, 2, 1)),
        **{name: draw.choice(values) for name, values in SWITCHES.items()},
    }
    profile = {
        "schema": "mergewise/profile/1",
        "name": "random",
        "ranks": 4,
        "tensors": tensors,
        **costs(),
        "forward_ns": sum(tensor["forward_ns"] for tensor in tensors),
        "accumulation": draw.choice((1, 2, 4)),
    }
    options |= {"prefetch": draw.choice((1, "all")), "reduce_scatter_buffers": draw.choice((1, 1, 2, "all"))}
    if options["shard_ranks"] < 4:
        profile["meshes"] = [{"shard_ranks": options["shard_ranks"], "shared_link": draw.randint(0, 1), **costs()}]
    return {"profile": profile, "options": options}


def wait_for_root(profile):
    """If an HSDP model begins with a block, PyTorch 2.13 reduces it only after the root's all-reduce, and 2.16 at once.

    That saves at most the block's reduce-scatter in each micro-batch.
    """
    first = profile["tensors"][-1]
    if "meshes" not in profile or not first["name"].startswith("blocks."):
        return 0
    cost, padded = profile["meshes"][0]["reduce_scatter"], first["bytes"] + 12
    return profile["accumulation"] * (cost["a_ns"] + cost["b_ns_per_byte"] * padded)


@pytest.mark.parametrize("count", [40, nightly(200)])
def test_the_step_is_that_of_fsdp2_under_a_virtual_clock(tmp_path, count):
    jobs, ours = [random_job(seed) for seed in range(count)], []
    for job in jobs:
        (tmp_path / "p.json").write_text(json.dumps(job["profile"]))
        ours.append(simulate(tmp_path, [job["options"]], workloads=[{"profile": "p.json"}])["cases"][0]["predicted_ns"])
    (theirs,) = ask_pytorch(tmp_path, "step_times", jobs=jobs)
    (skips_wait,) = ask_pytorch(tmp_path, "fsdp_has", method="finalize_backward")
    for job, predicted, real in zip(jobs, ours, theirs, strict=True):
        assert -1e-9 * real <= predicted - real <= 1e-9 * real + skips_wait * wait_for_root(job["profile"]), job


@pytest.mark.parametrize("stride", [29, nightly(1)])
def test_the_collectives_are_those_of_fsdp2_on_gloo(tmp_path, stride):
    choices = {"param_dtype": ("bf16",), "shard_ranks": (4, 2, 1), **SWITCHES}
    settings = [dict(zip(choices, values, strict=True)) for values in itertools.product(*choices.values())][::stride]
    model = write_config(tmp_path, TINY["qwen2"])
    ours = simulate(
        tmp_path,
        settings,
        workloads=[{"model": str(model), "batch": 1}],
        clusters=["h100_nvlink"],
        ranks=[4],
        accumulation=3,
    )
    for theirs in ask_pytorch(tmp_path, "collectives", 4, directory=model, accumulation=3, settings=settings):
        assert [case["collectives"] for case in ours["cases"]] == theirs


KEPT = {"reshard_after_forward": False, "reshard_after_backward": False}
# Each entry has the number of micro-batches, and the options that differ from the default on 8 ranks.
MEMORY_SETTINGS = {
    "default": (1, {}),
    "keep after forward": (1, {"reshard_after_forward": False}),
    "checkpointing": (1, {"checkpointing": True}),
    "accumulation": (2, {}),
    "gather once": (2, KEPT),
    "reduce once": (2, {"sync": "last"}),
    "hsdp": (2, {"shard_ranks": 2, "checkpointing": True}),
    "keep after backward": (2, {"reshard_after_backward": False, "checkpointing": True}),
    "all-reduce once": (2, {"shard_ranks": 4, "sync": "all_reduce_last", "reduce_dtype": "bf16"}),
    "no shards": (1, {"shard_ranks": 1, "checkpointing": True}),
    "fp32": (1, {"param_dtype": "fp32"}),
    "prefetch all": (1, {"prefetch": "all", "checkpointing": True}),
    "two buffers": (1, {"reduce_scatter_buffers": 2}),
    "never stalls": (1, {"reshard_after_forward": False, "prefetch": "all", "reduce_scatter_buffers": "all"}),
    "two shards": (1, {"shard_ranks": 2, "reduce_dtype": "bf16"}),
    "all": (3, {**KEPT, "shard_ranks": 4, "sync": "last", "reduce_dtype": "bf16", "checkpointing": True}),
}
# Each entry has a config, a batch size and a sequence length.
MEMORY_MODELS = {
    "small": (decoder("Llama", 3, 1024, 3584, 8, 2, 32000), 1, 2048),
    "wide": (decoder("Llama", 3, 4096, 11008, 32, 32, 8000), 2, 4096),
    "short": (decoder("Qwen2", 3, 2048, 8192, 16, 2, 151936, tie_word_embeddings=True), 1, 128),
    "wordy": (decoder("Llama", 2, 4096, 14336, 32, 8, 128256), 1, 512),
    **{
        name: (CONFIGS[name], *sizes)
        for name, sizes in {
            "Llama-3-8B": (1, 2048),
            "Llama-3.2-1B": (1, 8192),
            "Mistral-7B": (1, 512),
            "Qwen2.5-7B": (1, 4096),
            "Qwen3-0.6B": (2, 1024),
            "GPT-2": (8, 1024),
            "BERT": (16, 512),
        }.items()
    },
}
QUICK_MEMORY = [("small", "default"), ("short", "all"), ("wide", "checkpointing"), ("wordy", "never stalls")]
ALL_MEMORY = [
    *itertools.product(["wide"], MEMORY_SETTINGS),
    ("small", "default"),
    ("small", "hsdp"),
    ("short", "all"),
    ("short", "reduce once"),
    ("GPT-2", "default"),
    ("GPT-2", "checkpointing"),
    ("BERT", "default"),
    ("BERT", "checkpointing"),
    ("Qwen3-0.6B", "default"),
    ("Llama-3.2-1B", "checkpointing"),
    ("Llama-3-8B", "keep after forward"),
    ("Llama-3-8B", "checkpointing"),
    ("Qwen2.5-7B", "all-reduce once"),
    ("Mistral-7B", "reduce once"),
]
SOFTWARE = {
    "usual": {},
    "bf16 loss": {"loss": "bf16"},
    "chunked": {"loss": "chunked"},
    "flash": {"attention": "flash"},
    "bf16 weights": {"weight_dtype": "bf16"},
    "lean": {"loss": "chunked", "attention": "flash", "weight_dtype": "bf16"},
}
DDP_SETTINGS = {"ddp": (1, None), "ddp with accumulation": (2, None)}
MEMORY_JOBS = list(
    dict.fromkeys(
        [
            *((*job, "usual") for job in ALL_MEMORY),
            *itertools.product(["small"], ["default", "ddp"], SOFTWARE),
            *itertools.product(["short"], ["default", "all", *DDP_SETTINGS], ["usual", "bf16 weights"]),
            *itertools.product(["wordy"], MEMORY_SETTINGS | DDP_SETTINGS, ["usual", "lean"]),
            ("small", "checkpointing", "lean"),
            ("small", "hsdp", "bf16 weights"),
            ("wide", "checkpointing", "flash"),
            ("small", "ddp with accumulation", "lean"),
            ("GPT-2", "default", "lean"),
            ("BERT", "default", "flash"),
        ]
    )
)
QUICK_JOBS = [*((*job, "usual") for job in QUICK_MEMORY), ("small", "default", "lean")]


def estimate_and_job(directory, name, setting, software):
    """Returns our estimate of the memory, and the same job for PyTorch's tracker."""
    (config, batch, tokens), (accumulation, changes) = MEMORY_MODELS[name], (MEMORY_SETTINGS | DDP_SETTINGS)[setting]
    # With dropout, attention on a CPU would store its probabilities, which a GPU's kernels do not.
    model = write_config(directory, {**config, "use_cache": False, "attn_pdrop": 0, "attention_probs_dropout_prob": 0})
    options = {**DEFAULT, "shard_ranks": 8, **(changes or {})}
    workload = {"model": str(model), "batch": batch, "sequence_length": tokens, "arithmetic": options["param_dtype"]}
    shared = {"accumulation": accumulation, "memory": SOFTWARE[software]}
    ddp, fsdp = simulate(
        directory,
        [],
        strategies=["ddp", {"fsdp": options}],
        workloads=[workload],
        clusters=["a100_nvlink"],
        ranks=[8],
        **shared,
    )["cases"]
    job = {"directory": model, "batch": batch, "tokens": tokens, **shared}
    return (ddp["memory"], job) if changes is None else (fsdp["memory"], {**job, "ranks": 8, "options": options})


@pytest.mark.parametrize(
    ("name", "setting", "software"), [job if job in QUICK_JOBS else nightly(*job) for job in MEMORY_JOBS]
)
def test_the_peak_is_no_less_than_that_of_pytorchs_tracker_and_at_most_a_tenth_more(tmp_path, name, setting, software):
    ours, job = estimate_and_job(tmp_path, name, setting, software)
    (theirs,) = ask_pytorch(tmp_path, "peak_memory", **job)
    print(f"{ours['needed_bytes'] / theirs['Total'] - 1:+.2%} of {theirs['Total'] / 2**30:.2f} GiB")
    assert theirs["Total"] <= ours["needed_bytes"] <= 1.1 * theirs["Total"], (ours, theirs)


@pytest.mark.parametrize(
    ("name", "share", "accumulation", "flags", "words"),
    [
        (
            "llama",
            0.99,
            2,
            ["--compressor", "none", "--node-gbps", 0.001],
            ["gradient_sync", "after_backward", "forward=False"],
        ),
        ("qwen2", 0.99, 2, ["--compressor", "int8"], ["compress_gradients", "set_requires_all_reduce"]),
        nightly(
            "qwen3 with biases", 0.7, 1, ["--compressor", "none", "--batch", 2], ["activation_checkpointing_enable"]
        ),
        nightly("gpt2", 0.99, 1, ["--compressor", "int8"], ["compress_gradients"]),
        nightly("untied gpt2", 0.99, 2, ["--compressor", "fp16"], ["reduce_dtype=torch.bfloat16"]),
        nightly("mistral", 0.99, 2, ["--compressor", "none", "--arithmetic", "fp16"], ["GradScaler"]),
    ],
)
def test_the_lines_to_paste_train_with_the_predicted_collectives(tmp_path, name, share, accumulation, flags, words):
    no_dropout = dict.fromkeys(
        ["attn_pdrop", "embd_pdrop", "resid_pdrop", "hidden_dropout_prob", "attention_probs_dropout_prob"], 0
    )
    model, steps = write_config(tmp_path, {**TINY[name], **no_dropout, "vocab_size": 2001}), 6
    advice = advice_for(tmp_path, model, share, "--accumulation", accumulation, *flags)
    assert all(word in advice["code"] for word in words), advice["code"]
    advised = advice["candidates"][advice["advised"]]
    expected = {
        kind: {key: steps * value for key, value in sent.items()} for kind, sent in advised["collectives"].items()
    }
    ranks = ask_pytorch(tmp_path, "pasted", 4, directory=model, code=advice["code"], batches=steps * accumulation)
    if advised["compressor"] == "int8":  # int8 replaces each of FSDP's all-reduces.
        expected["int8"] = expected["all_reduce"]
        if ask_pytorch(tmp_path, "fsdp_has", method="set_custom_all_reduce") == [True]:
            del expected["all_reduce"]
    for rank in ranks:
        assert rank["collectives"] == expected and rank["weights"] == ranks[0]["weights"]
        assert rank["checkpointing"] == advised["sharding"]["checkpointing"]
    assert sum(rank["losses"][-1] for rank in ranks) < sum(rank["losses"][0] for rank in ranks)
