# SPDX-License-Identifier: Apache-2.0
"""Trains a torchvision model under DDP, with several caps, and with a plan of `priority`. ci/figures.sh starts it.

Every rank runs it, with examples/ on PYTHONPATH. The settings are interleaved with compute alone and with one all-reduce
of all gradients, so that the ratio is that of the same minutes. Rank 0 writes each round's medians, in ns.
"""

import argparse
import copy
import json
import time
from collections import defaultdict
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import median

import torch
import torch.distributed as dist
import torchvision
from torch.nn.parallel import DistributedDataParallel
from train_with_priority import PlanFollower

SGD = partial(torch.optim.SGD, lr=0.001, momentum=0.9)


def duration(work: Callable[[], object]) -> int:
    begin = time.perf_counter_ns()
    work()
    return time.perf_counter_ns() - begin


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("model")
    parser.add_argument("plan", type=Path)
    parser.add_argument("out", type=Path)
    parser.add_argument("--batch", type=int, default=2)
    parser.add_argument("--image-size", type=int, default=224)
    parser.add_argument("--rounds", type=int, default=6)
    parser.add_argument("--caps", type=int, nargs="*", default=[], help="in MiB")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    torch.set_num_threads(1)
    dist.init_process_group("gloo")
    torch.manual_seed(dist.get_rank())
    alone = torchvision.models.get_model(options.model)
    images = torch.randn(options.batch, 3, options.image_size, options.image_size)
    labels = torch.randint(1000, (options.batch,))
    models: dict[str, torch.nn.Module] = {
        str(cap or "ddp"): DistributedDataParallel(copy.deepcopy(alone), bucket_cap_mb=cap, broadcast_buffers=False,
                                                   gradient_as_bucket_view=True) for cap in (None, *options.caps)}
    models["alone"] = alone
    optimizers = {name: SGD(model.parameters()) for name, model in models.items()}
    models["priority"] = copy.deepcopy(alone)
    follower = PlanFollower(models["priority"], json.loads(options.plan.read_text()), SGD)
    gradients = torch.zeros(sum(parameter.numel() for parameter in alone.parameters()))
    backward_ns = defaultdict(list)

    def step(name: str) -> None:
        loss = torch.nn.functional.cross_entropy(models[name](images), labels)
        backward_ns[name].append(duration(loss.backward))
        if name in optimizers:
            optimizers[name].step()
            optimizers[name].zero_grad(set_to_none=False)

    times = defaultdict(list)
    for _ in range(options.rounds):
        for name in models:
            step(name)  # The first step of a block inherits no buckets from the step before it.
            times[name].append(median(duration(partial(step, name)) for _ in range(3)))
            follower.finish()
            dist.barrier()
        times["backward"].append(median(backward_ns["alone"][-3:]))
        times["all_reduce"].append(duration(partial(dist.all_reduce, gradients)))
    equal = all(map(torch.equal, models["priority"].parameters(), models["ddp"].parameters()))
    if dist.get_rank() == 0:
        options.out.write_text(json.dumps({"times": times, "equal_weights": equal}))
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
