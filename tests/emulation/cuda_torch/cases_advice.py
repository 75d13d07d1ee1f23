# SPDX-License-Identifier: Apache-2.0
"""The advised code that needs NCCL."""

import json
import os
import subprocess

import torch
from gpus import Chain
from torch.nn.parallel import DistributedDataParallel


def bf16_hook_keeps_small_gradients(rank):
    rank.need_two_gpus()
    job = (
        "simulate --model resnet18 --batch 64 --gpu a100 --nodes 2 --network-gbps 1 --strategy ddp "
        "--compressor bf16 --option bucket_cap_mb=500 --no-report --json --out"
    )
    printed = subprocess.check_output(
        [os.environ.get("MERGEWISE_PROGRAM", "mergewise"), *job.split(), f"{rank.directory}/{rank.index}"], timeout=60
    )
    code = json.loads(printed)["advice"]["settings"][0]["code"]
    assert "bf16_compress_hook" in code and "DistributedDataParallel(" in code, code
    rank.join()
    model = Chain(elements=1024, seconds=0).to(rank.gpu)
    names = {"model": model, "DistributedDataParallel": DistributedDataParallel}
    exec(code, names)
    (names["model"](torch.ones(1, device=rank.gpu)).sum() * 1024e-9 * (1 + 2 * rank.index)).backward()
    for weight in model.weights:
        mean = weight.grad.cpu()
        assert torch.equal(mean, mean.bfloat16().float())
        torch.testing.assert_close(mean, torch.full_like(mean, 2e-9), rtol=0.01, atol=0)  # fp16 would give 0.
    rank.assert_same_on_all("gradients", [weight.grad[0].item() for weight in model.weights])
