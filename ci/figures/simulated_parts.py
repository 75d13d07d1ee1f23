# SPDX-License-Identifier: Apache-2.0
"""The parts of the manual that `simulate` answers. They are the same on every machine."""

import json
import tempfile
from pathlib import Path

from figure_runs import Json, output_of
from markdown_text import console, table
from mergewise_report import units

QUESTION = "--model vit_b16 --batch 64 --arithmetic bf16 --gpu l40s --nodes 2 --gpus-per-node 4 --network-gbps 25"
# Each job has its model, its batch, further flags, its GPU, its arithmetic, its GPUs per node, and network rates.
JOBS = (
    ("densenet121", 96, "", "v100", "fp32", 1, (1,)),
    ("resnet50", 64, "", "v100", "fp32", 1, (10,)),
    ("bert_base", 32, "--sequence-length 128", "a100", "bf16", 8, (25, 1600)),
    ("llama_3_8b", 1, "--sequence-length 4096 --accumulation 8", "h100", "bf16", 8, (100, 3200)),
)
NODES = 4


def simulate(program: Path, words: str) -> str:
    with tempfile.TemporaryDirectory() as directory:
        return output_of(program, "simulate", *words.split(), "--no-report", "--out", directory)


def question(program: Path) -> str:
    finding, settings, action, code, *_ = simulate(program, QUESTION).split("\n\n")
    return console(f"mergewise simulate {QUESTION}", f"{finding}\n\n{settings}\n\n{action}\n\n{code}\n...")


def _gains(setting: Json) -> list[str]:
    baseline = setting["candidates"][setting["baseline"]]
    sharded = "sharding" in baseline

    def fits(candidate: Json) -> bool:
        """Like the advice, this leaves a tenth of the memory free under FSDP."""
        if not sharded:
            return bool(candidate["fits"])
        return bool(candidate["memory"]["needed_bytes"] <= 0.9 * candidate["memory"]["available_bytes"])

    def saved(compressor: str) -> str:
        best = min(
            candidate["step_ns"]
            for candidate in setting["candidates"]
            if candidate["compressor"] == compressor
            and ("sharding" in candidate) == sharded
            and "defer_updates" not in candidate
            and fits(candidate)
        )
        return f"{round(100 * (1 - best / baseline['step_ns']))} %"

    step = f"{'FSDP' if sharded else 'DDP'}, {units.duration(baseline['step_ns'])}"
    return [step, *(["", saved("none")] if sharded else [saved("none"), ""]), saved("bf16"), saved("int8")]


def expectations(program: Path) -> str:
    rows = []
    for model, batch, flags, gpu, arithmetic, per_node, rates in JOBS:
        for gbps in rates:
            printed = simulate(
                program,
                f"--model {model} --batch {batch} {flags} --gpu {gpu} --nodes {NODES} --json "
                f"--arithmetic {arithmetic} --gpus-per-node {per_node} --network-gbps {gbps}",
            )
            (setting,) = json.loads(printed)["advice"]["settings"]
            rows.append(
                [f"`{model}`, {batch}", f"{NODES * per_node} {gpu.upper()}, {arithmetic}", str(gbps), *_gains(setting)]
            )
    return table(
        [
            "model, batch",
            "GPUs",
            "Gbit/s per node",
            "default step",
            "buckets",
            "FSDP's switches",
            "16-bit gradients",
            "`int8`",
        ],
        rows,
    )
