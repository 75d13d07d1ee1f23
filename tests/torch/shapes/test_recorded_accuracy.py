# SPDX-License-Identifier: Apache-2.0
"""A recorded model agrees with the built-in one, and with PyTorch's memory and collectives. `-rP` shows the errors."""

import json

import pytest
from recorded_jobs import ask_pytorch, recorded, recorded_file
from sharded_jobs import advice_for, mergewise, nightly
from torch_ranks import ROOT

SETTINGS = ("ddp", "fsdp", "checkpointing")
BATCHES = {
    "gemma2": 4,
    "falcon": 2,
    "whisper": 16,
    "vit": 64,
    "convnext": 64,
    "unet": 8,
    "resnet50": 64,
    "lora": 2,
    "late lora": 2,
}


@pytest.mark.parametrize(
    ("name", "batch", "arithmetic"),
    [
        ("resnet50", 64, "tf32"),
        nightly("densenet121", 64, "tf32"),
        nightly("bert_base", 32, "tf32"),
        nightly("llama_3_8b", 1, "bf16"),
        nightly("llama_3_2_1b", 1, "bf16"),
    ],
)
def test_gradients_work_and_time_are_those_of_the_built_in_model(tmp_path, name, batch, arithmetic):
    gpu = tmp_path / "unscaled.yaml"
    gpu.write_text((ROOT / "configs/accelerators/a100.yaml").read_text().partition("\nthroughput:")[0])
    ours, theirs = (
        mergewise("describe", model, "--batch", batch, "--gpu", gpu, "--arithmetic", arithmetic)
        for model in (recorded_file(tmp_path, name), name)
    )
    macs = ours["total_macs"] / theirs["total_macs"] - 1
    step = (ours["forward_ns"] + ours["backward_ns"]) / (theirs["forward_ns"] + theirs["backward_ns"]) - 1
    print(f"{name}: multiply-adds {macs:+.2%}, step {step:+.1%}")
    assert ours["times_from"] == theirs["times_from"] and ours["times_from"].endswith("not scaled")
    assert ours["tensors"] == theirs["tensors"] and ours["ready_order"] == theirs["ready_order"]
    assert abs(macs) <= 0.02 and abs(step) <= 0.25


@pytest.mark.parametrize(
    ("name", "setting"),
    [(name, setting) if name == "late lora" else nightly(name, setting) for name in BATCHES for setting in SETTINGS],
)
def test_the_peak_is_near_that_of_pytorchs_tracker(tmp_path, name, setting):
    options = (
        None
        if setting == "ddp"
        else {
            "shard_ranks": 8,
            "param_dtype": "bf16",
            "reduce_dtype": "fp32",
            "reshard_after_forward": True,
            "checkpointing": setting == "checkpointing",
        }
    )
    (tmp_path / "s.yaml").write_text(
        json.dumps(
            {
                "name": "s",
                "strategies": [{"fsdp": options} if options else "ddp"],
                "clusters": ["a100_nvlink"],
                "ranks": [8],
                "workloads": [
                    {"model": str(recorded_file(tmp_path, name)), "batch": BATCHES[name], "arithmetic": "bf16"}
                ],
            }
        )
    )
    ours = mergewise("simulate", tmp_path / "s.yaml", "--no-report", "--out", tmp_path / "out")["cases"][0]["memory"]
    theirs = ask_pytorch(
        "peak_memory", name=name, batch=BATCHES[name], blocks=recorded(name)["blocks"], options=options
    )
    error = ours["needed_bytes"] / theirs["Total"] - 1
    print(f"{name}, {setting}: {error:+.1%} of {theirs['Total'] / 2**30:.2f} GiB")
    assert -0.1 <= error <= 0.15, f"{ours} {theirs}"


@pytest.mark.parametrize("name", ["tiny lora", nightly("tiny late lora")])
def test_the_lines_to_paste_send_the_predicted_bytes(tmp_path, name):
    model = recorded_file(tmp_path, name, sequence_length=64, architecture="LlamaForCausalLM")
    # With more memory, LoRA would fit under DDP with checkpointing.
    advice = advice_for(tmp_path, model, 0.7, "--compressor", "none", "--arithmetic", "bf16")
    theirs = ask_pytorch("pasted", 4, name=name, code=advice["code"], batches=1)
    assert theirs["collectives"] == advice["candidates"][advice["advised"]]["collectives"]
    assert "all_gather" in theirs["collectives"]
