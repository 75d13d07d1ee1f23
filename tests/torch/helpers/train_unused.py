# SPDX-License-Identifier: Apache-2.0
"""One rank of test_unused_parameters.py. A scenario is a JSON object with a function's name and arguments."""

import json
import sys
from typing import Any

import forked_ranks
import torch
import torch.distributed as dist
from mergewise_export import cli
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard
from torch.nn.parallel import DistributedDataParallel
from train_sharded import count_collectives

WIDTH = 256


class Block(nn.Module):
    def __init__(self, hidden: int, has_spare: bool) -> None:
        super().__init__()
        self.up = nn.Linear(WIDTH, hidden)
        self.spare = nn.Linear(WIDTH, 301) if has_spare else None
        self.down = nn.Linear(hidden, WIDTH)

    def forward(self, x: torch.Tensor) -> Any:
        return x + self.down(self.up(x).relu())


class Net(nn.Module):
    """It runs the blocks `called` in that order. The blocks `spare` have a layer that never runs."""

    def __init__(self, called: list[int], frozen: list[int], spare: list[int]) -> None:
        super().__init__()
        self.called = called
        self.blocks = nn.ModuleList(Block(400 + 100 * index, index in spare) for index in range(6))
        for index in frozen:
            self.blocks[index].requires_grad_(False)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        for index in self.called:
            x = self.blocks[index](x)
        return x


def export(net: dict[str, Any], flags: list[str]) -> Any:
    return cli.main(["--model", "train_unused:Net", "--kwargs", json.dumps(net), "--input-shape", str(WIDTH), *flags])


def train_with_ddp(net: dict[str, Any], arguments: dict[str, Any]) -> list[dict[str, Any]]:
    """Returns the buckets of each step, and the elements of all its all-reduces."""
    forked_ranks.connect(120)
    model = Net(**net)
    ddp = DistributedDataParallel(model, **arguments)
    name_of = {parameter: name for name, parameter in model.named_parameters()}
    buckets: list[dict[str, Any]] = []
    computed: list[str] = []
    for parameter, name in name_of.items():
        if parameter.requires_grad:
            parameter.register_hook(lambda _, name=name: computed.append(name))

    def note(_: None, bucket: Any) -> Any:
        names = sorted(name_of[parameter] for parameter in bucket.parameters())
        buckets.append({"names": names, "bytes": bucket.buffer().nbytes, "after": computed[-1]})
        return dist.all_reduce(bucket.buffer(), async_op=True).get_future().then(lambda done: done.value()[0])

    note.__annotations__.clear()  # DDP rejects all but its own.
    ddp.register_comm_hook(None, note)
    steps = []
    for _ in range(3):
        buckets.clear()
        with torch.profiler.profile(record_shapes=True) as profile:
            ddp(torch.randn(2, WIDTH)).square().mean().backward()
        sent = [event.input_shapes[0][0] for event in profile.events() if event.name == "gloo:all_reduce"]
        steps.append({"buckets": list(buckets), "all_reduces": sorted(sent)})
    return steps


def train_with_fsdp(net: dict[str, Any]) -> Any:
    """Returns the collectives of the second step. Each block that runs is a unit."""
    forked_ranks.connect(120)
    model, mesh = Net(**net), init_device_mesh("cpu", (dist.get_world_size(),))
    for index in model.called:
        fully_shard(model.blocks[index], mesh=mesh)
    fully_shard(model, mesh=mesh)
    counts = count_collectives()
    for _ in range(2):
        counts.clear()
        model(torch.randn(2, WIDTH)).square().mean().backward()
    return dict(counts)


if __name__ == "__main__":
    request = json.loads(sys.argv[2])
    forked_ranks.report(globals()[request.pop("function")](**request))
