# SPDX-License-Identifier: Apache-2.0
"""Trains a convolutional network with top-k in the buckets of OMGS-SGD and MergeComp, and compares the test accuracies.

Top-k takes the largest values of each bucket, so the buckets decide which values are sent. The ranks are simulated in
one process, with the hook's own kernels. It needs Fashion-MNIST, and the `mergewise` binary for the plans.
"""

import argparse
import json
import multiprocessing
import os
import subprocess
import tempfile
from concurrent.futures import ProcessPoolExecutor
from itertools import pairwise, product
from pathlib import Path
from statistics import fmean

import torch
from mergewise_torch.convergence.tasks import RANKS, ConvolvedImages
from mergewise_torch.convergence.training import Training, schedule
from mergewise_torch.convergence.variants import DENSE, Variant
from torch import nn

SEEDS = (0, 1, 2)
DENSITY, LEARNING_RATE = 0.01, 0.05
STRATEGIES = {
    "wfbp": "top-k of each tensor",
    "omgs": "top-k in OMGS-SGD's buckets",
    "mergecomp": "top-k in MergeComp's buckets",
}
# The job has the proportions of the config standard_compressed at a ratio of 1.
BACKWARD_NS, LATENCY_NS, SELECTION_NS, CALL_NS = 100e6, 500e3, 1e6, 10e3
ENTRY_BYTES = 8  # A selected value travels with its index.


def multiplications(task: ConvolvedImages, model: nn.Module) -> list[int]:
    """Returns the work of each tensor's gradient for one image, in the model's order."""
    work, values = [], task.held_out[0][:1]
    for layer in model.children():
        values = layer(values)
        positions = values[0, 0].numel()
        work += [tensor.numel() * positions for tensor in layer.parameters()]
    return work


def profile_of(task: ConvolvedImages) -> dict[str, object]:
    """Describes a job in which gathering all selected values takes as long as the backward pass."""
    model = task.model(0)
    work = multiplications(task, model)
    tensors = [
        {"name": name, "bytes": 4 * tensor.numel(), "backward_ns": BACKWARD_NS * own / sum(work)}
        for (name, tensor), own in zip(model.named_parameters(), work, strict=True)
    ]

    def line(a_ns: float, b_ns_per_byte: float) -> dict[str, object]:
        return {"model": "linear", "a_ns": a_ns, "b_ns_per_byte": b_ns_per_byte}

    link = line(LATENCY_NS, (BACKWARD_NS - LATENCY_NS) / (ENTRY_BYTES * DENSITY * task.weights()))
    top_k = {"compress": line(CALL_NS, SELECTION_NS / (4 * task.weights())), "decompress": line(CALL_NS, 0)}
    return {
        "schema": "mergewise/profile/1",
        "name": task.name,
        "ranks": RANKS,
        "forward_ns": BACKWARD_NS / 2,
        "tensors": tensors[::-1],
        "all_reduce": link,
        "all_gather": link,
        "compressors": {"topk": top_k},
        "compressor": "topk",
        "density": DENSITY,
    }


def planned_variants(task: ConvolvedImages, program: str) -> list[Variant]:
    variants = [DENSE]
    with tempfile.TemporaryDirectory() as directory:
        profile = Path(directory, "profile.json")
        profile.write_text(json.dumps(profile_of(task)))
        for strategy, name in STRATEGIES.items():
            command = [program, "plan", "--profile", str(profile), "--strategy", strategy, "--json"]
            ends = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)["groups"]
            in_ready_order = [end - begin for begin, end in pairwise([0, *ends])]
            variants.append(Variant(name, f"topk,density={DENSITY}", buckets=tuple(reversed(in_ready_order))))
    return variants


def trained(images: Path | None, variant: Variant, seed: int, epochs: int) -> float:
    """Returns the test accuracy in percent."""
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    task = ConvolvedImages(images)
    training = Training(task, "sgd", variant, seed)
    steps = epochs * (len(task.pixels) // (RANKS * task.batch))
    for _ in range(steps):
        training.step(LEARNING_RATE * schedule(training.done, steps))
    return float(100 * training.evaluate()[1])


def report(accuracies: dict[Variant, list[float]]) -> str:
    lines = ["| training | buckets | test accuracy of each seed | mean, against dense |", "| --- | --- | --- | --- |"]
    for variant, own in accuracies.items():
        change = "baseline" if variant == DENSE else f"{fmean(own) - fmean(accuracies[DENSE]):+.1f} points"
        seeds = ", ".join(f"{accuracy:.1f}" for accuracy in own)
        lines.append(f"| {variant.name} | {len(variant.buckets) or ''} | {seeds} % | {fmean(own):.1f} %, {change} |")
    return "\n".join(lines)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", default="mergewise", help="the binary that plans the buckets")
    parser.add_argument("--images", type=Path, metavar="DIR", help="Fashion-MNIST's files (default: Debian's package)")
    parser.add_argument("--epochs", type=int, default=10, help="the length of each training (default: 10)")
    arguments = parser.parse_args()
    variants = planned_variants(ConvolvedImages(arguments.images), arguments.program)
    with ProcessPoolExecutor(len(os.sched_getaffinity(0)), multiprocessing.get_context("spawn")) as pool:
        runs = {
            (variant, seed): pool.submit(trained, arguments.images, variant, seed, arguments.epochs)
            for variant, seed in product(variants, SEEDS)
        }
        print(report({variant: [runs[variant, seed].result() for seed in SEEDS] for variant in variants}))


if __name__ == "__main__":
    main()
