# SPDX-License-Identifier: Apache-2.0
"""One rank of test_sync_batch_norm.py: train_sync_norm.py DIRECTORY SCENARIO"""

from unittest import mock

import torch
import torch.distributed as dist
from bucket_search import EACH_ALONE, search
from forked_ranks import run_over_tcp
from mergewise_torch import tune
from mergewise_torch.buckets import find
from mergewise_torch.search.candidate import Buckets
from mergewise_torch.search.planner import candidates
from torch import nn
from torch.nn.parallel import DistributedDataParallel
from tuned_training import RANK, STEPS, digest, heard

# The steps in which the second rank runs its branches in the other order.
SWAPPED = {"equal": range(0), "different": range(1000), "later": range(2, 1000)}


class SumInBackward(torch.autograd.Function):
    @staticmethod
    def forward(_, x):
        return x.clone()

    @staticmethod
    def backward(_, gradient):
        dist.all_reduce(total := gradient.clone())
        return total


class NormOnCpus(nn.SyncBatchNorm):
    """PyTorch's own runs only on GPUs. Like that, this has an all-reduce in its backward pass."""

    def forward(self, x):
        return SumInBackward.apply(x * self.weight + self.bias)


class Branches(nn.Module):
    def __init__(self, orders, norm):
        super().__init__()
        torch.manual_seed(0)
        middle = NormOnCpus(8) if norm == "sync" else nn.LayerNorm(8)
        self.branches = nn.ModuleList([nn.Linear(8, 5), middle, nn.Linear(8, 3)])
        self.swapped, self.steps = SWAPPED[orders], 0

    def forward(self, x):
        is_swapped = RANK == 1 and self.steps in self.swapped
        self.steps += 1
        return sum(branch(x).square().mean() for branch in self.branches[:: -1 if is_swapped else 1])


def backward(ddp):
    ddp(torch.full((4, 8), 1.0 + RANK)).backward()


def default_or_each_alone(*arguments):
    """The planner would not split so small a model."""
    return [candidates(*arguments)[0], Buckets({"bucket_cap_mb_list": [EACH_ALONE]}, [], 0)]


@mock.patch.object(find, "candidates", default_or_each_alone)
def train(call, orders, norm):
    model = Branches(orders, norm)
    searched = search(model, backward) if call == "find_buckets" else {"found": {}, "said": ""}
    ddp = DistributedDataParallel(model, **searched["found"])
    tuning = tune(ddp, STEPS, "wfbp") if call == "tune" else None
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    for _ in range(STEPS + 3):
        optimizer.zero_grad()
        backward(ddp)
        optimizer.step()
    buckets, text = (tuning.buckets, tuning.text) if tuning else (searched["found"], searched["said"])
    return {"weights": digest(model.parameters()), "buckets": buckets, "text": text}


@mock.patch.object(DistributedDataParallel, "_passing_sync_batchnorm_handle", lambda *_: None)  # It rejects CPUs.
def compare(scenario):
    call, orders, norm = scenario.split()
    return {"plain": train("none", orders, norm), "called": heard(lambda: train(call, orders, norm))}


if __name__ == "__main__":
    run_over_tcp(compare, 30, ends_like_a_script=[])
