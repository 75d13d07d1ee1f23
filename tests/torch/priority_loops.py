# SPDX-License-Identifier: Apache-2.0
"""One rank of ordinary training loops, each under DDP and under every plan in the working directory.

Rank 0 writes how far each update is from DDP's, or the message with which the example refused the loop.
"""

import contextlib
import json
import os
import sys
from pathlib import Path

import torch
import torch.distributed as dist
import train_with_priority as example
from torch import nn

RANK = int(os.environ.get("RANK", 0))
CHANGES = {
    "clamped": lambda weight: weight.grad.data.clamp_(-1e-3, 1e-3),
    "replaced": lambda weight: setattr(weight, "grad", weight.grad / 4),
    "dropped": lambda weight: setattr(weight, "grad", None),
    "zeroed": lambda weight: weight.grad.zero_(),
}


class Net(nn.Module):
    def __init__(self):
        super().__init__()
        self.first = nn.Linear(16, 16)
        self.register_buffer("shift", torch.rand(16, 2, generator=torch.Generator().manual_seed(RANK)).t(), False)
        self.register_buffer("mask", torch.full((16,), RANK == 0), False)
        self.layers = nn.Sequential(*(nn.TransformerEncoderLayer(16, 2, 33, 0.0, batch_first=True) for _ in range(3)))

    def forward(self, inputs):
        # The bias is used before its own module runs, and autograd would not notice that it is outdated.
        return self.layers(self.first(inputs.to(self.first.bias) * self.first.bias).float() + self.shift[0] * self.mask)


class UnderDdp:
    def __init__(self, model, make_optimizer):
        self.model = nn.parallel.DistributedDataParallel(model)
        self.optimizers, self.no_sync = [make_optimizer(model.parameters())], self.model.no_sync

    def step(self, max_norm=None):
        if max_norm:
            nn.utils.clip_grad_norm_(self.model.parameters(), max_norm)
        self.optimizers[0].step()
        self.optimizers[0].zero_grad()


def train(loop, plan):
    torch.manual_seed(0)
    model = called = Net()
    model.first.to(torch.bfloat16 if loop == "mixed_types" else torch.float32)
    start = nn.utils.parameters_to_vector(model.parameters()).detach()

    def make_optimizer(parameters):
        return torch.optim.SGD(parameters, 0.1, momentum=0.9)

    if plan:
        if loop == "unused":
            model.pooler = nn.Linear(2, 2)
        try:
            runner = example.PlanFollower(model.to("meta") if loop == "other_device" else model, plan, make_optimizer)
        except ValueError as refusal:
            return str(refusal)
    else:
        runner = UnderDdp(model, make_optimizer)
        called = runner.model
    schedulers = [torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5) for optimizer in runner.optimizers]
    torch.manual_seed(1 + dist.get_rank())

    def backward():
        with torch.autocast("cpu", torch.bfloat16, enabled=loop == "autocast"):
            loss = (called(torch.randn(2, 4, 16)) - torch.randn(16)).square().mean()
        loss.backward()
        return loss.detach()

    try:
        for _ in range(4):
            if loop in ("zero_grad", "zeros"):
                model.zero_grad(set_to_none=loop == "zero_grad")
            if loop in ("accumulation", "accumulation_without_no_sync"):
                with runner.no_sync() if loop == "accumulation" else contextlib.nullcontext():
                    backward()
            loss = backward()
            if loop == "clip_grad_norm_":
                nn.utils.clip_grad_norm_(model.parameters(), 0.1)
            CHANGES.get(loop, lambda _: None)(model.first.weight)
            if not (plan and loop == "without_step"):
                runner.step(0.1 if loop == "clipping" else None)
            for scheduler in schedulers if loop == "schedule" else ():
                scheduler.step()
            if loop == "evaluation":
                dist.all_reduce(loss)
                with torch.inference_mode():
                    model(torch.ones(2, 4, 16))
        if plan and loop == "without_step":
            runner.finish()
        return nn.utils.parameters_to_vector(model.state_dict().values()) - start
    except (RuntimeError, ValueError) as refusal:
        runner.link.shutdown()
        return str(refusal)


def write_profile():
    model, tensors = Net(), []
    for name, parameter in model.named_parameters():
        parameter.register_post_accumulate_grad_hook(
            lambda own, name=name: tensors.append({"name": name, "bytes": own.nbytes, "backward_ns": 1000 * own.nbytes})
        )
    model(torch.randn(2, 4, 16)).sum().backward()
    half = {"model": "linear", "a_ns": 50_000, "b_ns_per_byte": 750}
    Path("profile.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "net",
                "ranks": 3,
                "tensors": tensors,
                "forward_ns": sum(tensor["backward_ns"] for tensor in tensors) / 2,
                "reduce_scatter": half,
                "all_gather": half,
                "all_reduce": {"model": "linear", "a_ns": 100_000, "b_ns_per_byte": 1500},
            }
        )
    )


def main():
    dist.init_process_group("gloo")
    example.SEGMENT_ELEMENTS = 100
    found = {}
    for loop in sys.argv[1:]:
        expected = train(loop, None)
        for path in sorted(Path().glob("*.plan")):
            change = train(loop, json.loads(path.read_text()))
            found[f"{loop} {path.stem}"] = (
                change if isinstance(change, str) else float((change - expected).norm() / expected.norm())
            )
    if dist.get_rank() == 0:
        Path("found.json").write_text(json.dumps(found))
    dist.barrier()


if __name__ == "__main__":
    main() if sys.argv[1:] else write_profile()
