# SPDX-License-Identifier: Apache-2.0
"""One real rank of test_convergence.py: trains with each variant's hook, and compares with simulated ranks.

Usage: train_convergence.py RANK SIZE DIRECTORY. The first rank writes DIRECTORY/ranks.json.
"""

import copy
import datetime
import json
import sys
import warnings
from pathlib import Path

import torch
import torch.distributed as dist
from convergence_commands import write_data
from mergewise_torch.convergence import ddp_runner, tasks, variants
from mergewise_torch.convergence.averaging import averaging
from mergewise_torch.convergence.ranks import Ranks
from mergewise_torch.convergence.training import Training, optimizer_for

STEPS, SEED, RATE = 5, 3, 1e-3


def flat(tensors):
    return torch.cat([tensor.detach().flatten() for tensor in tensors])


def distance(one, other):
    return float((one - other).norm() / other.norm())


def own_gradients(model, parts):
    return torch.stack(
        [
            flat(torch.autograd.grad(tasks.loss_of(model(inputs), labels), list(model.parameters())))
            for inputs, labels in parts
        ]
    )


def compare(task, variant, rank, size):
    """Returns the largest distances of the ranks' gradients and of their mean, and that of the whole training."""
    model = task.model(SEED)
    twin, first = copy.deepcopy(model), flat(model.parameters())
    ddp = ddp_runner.wrap(variant, model, SEED)
    optimizer = optimizer_for("sgd", variant, model.parameters(), RATE)
    generator = torch.Generator().manual_seed(SEED)
    simulated = averaging(variant, list(model.parameters()), size, SEED)
    ranks, mean, found = Ranks(twin, size), torch.zeros_like(first), {"gradients": 0.0, "mean": 0.0}
    for step in range(STEPS):
        batch = task.draw(generator, size)
        parts = list(zip(batch[0].chunk(size), batch[1].chunk(size), strict=True))
        optimizer.zero_grad()
        # DDP's forward would also reorder its bucket, and random draws would then meet other elements than in ours.
        ddp.reducer.prepare_for_backward([])
        tasks.loss_of(model(parts[rank][0]), parts[rank][1]).backward()
        if rank == 0:
            twin.load_state_dict(model.state_dict())
            own = own_gradients(twin, parts)
            ranks.backward(batch)
            found["gradients"] = max(distance(ranks.gradients, own), found["gradients"])
            simulated.average(step, own.mean(0, keepdim=True) if simulated.linear else own, mean)
            found["mean"] = max(distance(mean, flat(p.grad for p in model.parameters())), found["mean"])
        optimizer.step()
    if rank == 0:
        for key, other in (("training", variant), ("dense training", variants.DENSE)):
            training = Training(task, "sgd", other, SEED, size)
            for _ in range(STEPS):
                training.step(RATE)
            found[key] = distance(training.weights - first, flat(model.parameters()) - first)
    return found


def main():
    rank, size, directory = int(sys.argv[1]), int(sys.argv[2]), Path(sys.argv[3])
    torch.set_num_threads(1)
    warnings.simplefilter("ignore")
    dist.init_process_group(
        "gloo",
        init_method=f"file://{directory}/rendezvous",
        rank=rank,
        world_size=size,
        timeout=datetime.timedelta(seconds=240),
    )
    images, text = write_data(directory / f"data{rank}")
    tasks.Images.WIDTH, tasks.Text.WIDTH = 37, 16
    found = {
        task.name: {variant.name: compare(task, variant, rank, size) for variant in compared}
        for task, compared in ((tasks.Images(images), variants.ALL), (tasks.Text(text), variants.DEFAULT))
    }
    if rank == 0:
        found["compressors"] = [variant.compressor for variant in variants.ALL if variant.compressor]
        (directory / "ranks.json").write_text(json.dumps(found))
    dist.barrier()
    dist.destroy_process_group()


main()
