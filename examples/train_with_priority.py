# SPDX-License-Identifier: Apache-2.0
"""Trains a torchvision model on CPUs with a plan of `priority`, in place of DDP.

    mergewise plan --model resnet18 --batch 32 --cluster ethernet_10g --ranks 2 --strategy priority -o plan.json
    torchrun --nproc-per-node 2 examples/train_with_priority.py resnet18 plan.json

Each bucket has its own optimizer, which steps when the next forward pass first needs one of its parameters. So the
gradients cannot be clipped by their global norm. Every step must use every parameter, inside of its own module.
"""

import json
import sys
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
import torchvision

MakeOptimizer = Callable[[list[torch.nn.Parameter]], torch.optim.Optimizer]


class Bucket:
    def __init__(self, parameters: list[torch.nn.Parameter], make_optimizer: MakeOptimizer) -> None:
        self.parameters, self.optimizer = parameters, make_optimizer(parameters)
        self.missing = len(parameters)
        self.arrival: Future[Any] | None = None
        sizes = [parameter.numel() for parameter in parameters]
        self.gradients = parameters[0].new_zeros(sum(sizes))
        for parameter, view in zip(parameters, self.gradients.split(sizes), strict=True):
            parameter.grad = view.view_as(parameter)

    def update(self, *_: object) -> None:
        if self.arrival is None:
            return
        self.arrival.result()
        self.gradients /= dist.get_world_size()
        self.optimizer.step()
        self.gradients.zero_()
        self.arrival, self.missing = None, len(self.parameters)


class PlanFollower:
    """Call finish() before you save the weights, and before any other collective."""

    def __init__(self, model: torch.nn.Module, plan: dict[str, Any], make_optimizer: MakeOptimizer) -> None:
        named = {name: parameter for name, parameter in model.named_parameters() if parameter.requires_grad}
        if differing := named.keys() ^ set(plan["tensors"]):
            raise ValueError(f"the plan and the model differ in '{min(differing)}': make the plan for this model")
        for tensor in model.state_dict().values():
            dist.broadcast(tensor, 0)
        # Where no order pays, the plan has no `sends`, and its buckets go in ready order.
        ranges = (dict.fromkeys((send["begin"], send["end"]) for send in plan.get("sends", []))
                  or zip([0, *plan["groups"]], plan["groups"], strict=False))
        self.buckets = [Bucket([named[name] for name in plan["tensors"][begin:end]], make_optimizer)
                        for begin, end in ranges]
        self.sent = 0
        self.link = ThreadPoolExecutor(max_workers=1)  # Gloo's own threads would send two buckets at once.
        owners = {parameter: bucket for bucket in self.buckets for parameter in bucket.parameters}
        for parameter, bucket in owners.items():
            parameter.register_post_accumulate_grad_hook(partial(self._on_gradient, bucket))
        for module in model.modules():
            for bucket in {owners[own] for own in module.parameters(recurse=False) if own in owners}:
                module.register_forward_pre_hook(bucket.update)

    def _on_gradient(self, bucket: Bucket, _: torch.Tensor) -> None:
        if bucket.missing == 0:
            raise RuntimeError("a bucket got gradients before its update: use every parameter in its own module")
        bucket.missing -= 1
        while self.sent < len(self.buckets) and (due := self.buckets[self.sent]).missing == 0:
            due.arrival = self.link.submit(dist.all_reduce, due.gradients)
            self.sent += 1
        self.sent %= len(self.buckets)

    def finish(self) -> None:
        for bucket in self.buckets:
            bucket.update()


def main() -> None:
    dist.init_process_group("gloo")
    torch.manual_seed(dist.get_rank())
    model = torchvision.models.get_model(sys.argv[1])
    follower = PlanFollower(model, json.loads(Path(sys.argv[2]).read_text()), partial(torch.optim.SGD, lr=0.01))
    images, labels = torch.randn(4, 3, 64, 64), torch.randint(1000, (4,))
    for step in range(5):
        loss = torch.nn.functional.cross_entropy(model(images), labels)
        torch.autograd.backward(loss)
        if dist.get_rank() == 0:
            print(f"step {step}: loss {loss.item():.3f}")
    follower.finish()
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
