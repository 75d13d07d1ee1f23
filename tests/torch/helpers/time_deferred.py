# SPDX-License-Identifier: Apache-2.0
"""Measures what defer_updates() costs the host: torchrun --nproc-per-node 2 time_deferred.py

The tensors are tiny, so a step is nothing but overhead. The steps of plain DDP and of the call are interleaved, with
the same buckets and with clipping. The times are CPU times, of the training's thread and of the whole process.
"""

import argparse
import statistics
import time

import mergewise
import torch
import torch.distributed as dist
import virtual_clock
from deferred_training import plan_for
from torch import nn

OPTIMIZERS = {
    "sgd": lambda weights: torch.optim.SGD(weights, 0.01, momentum=0.9, foreach=True),
    "adamw": lambda weights: torch.optim.AdamW(weights, foreach=True),
}


class Layer(nn.Module):
    def __init__(self):
        super().__init__()
        self.weight = nn.Parameter(torch.ones(4))

    def forward(self, x):
        return x + self.weight.mean()


def stepper(defers, tensors, buckets, make):
    model, size = nn.Sequential(*(Layer() for _ in range(tensors))), tensors // buckets
    ddp = nn.parallel.DistributedDataParallel(model, bucket_cap_mb=size * 16 / 2**20)
    optimizer, ends = make(model.parameters()), [*range(size, tensors, size), tensors]
    result = defers and mergewise.defer_updates(ddp, optimizer, plan_for(model, ends, [*range(len(ends) - 1)]))

    def step():
        ddp(torch.ones(4)).sum().backward()
        nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        optimizer.step()
        optimizer.zero_grad()

    return step, result


def measure(tensors, buckets, optimizer, rounds):
    steps = [stepper(defers, tensors, buckets, OPTIMIZERS[optimizer]) for defers in (False, True)]
    times = {clock: ([], []) for clock in (time.thread_time, time.process_time)}
    for index in range(rounds + 1):
        for defers, (step, _) in enumerate(steps):
            begins = [clock() for clock in times]
            for _ in range(5):
                step()
            for (clock, both), begin in zip(times.items(), begins, strict=True):
                both[defers].extend([(clock() - begin) / 5 * 1e3] * (index > 0))
    assert steps[1][1].deferred_steps == 5 * rounds + 2
    for clock, (plain, deferred) in times.items() if dist.get_rank() == 0 else ():
        low, ratio, high = statistics.quantiles([ours / ddp for ddp, ours in zip(plain, deferred, strict=True)])
        added = statistics.median(ours - ddp for ddp, ours in zip(plain, deferred, strict=True))
        print(
            f"{tensors} tensors, {buckets} buckets, {optimizer}, {clock.__name__}: "
            f"DDP {statistics.median(plain):.1f} ms, the call {added:+.1f} ms, "
            f"{ratio:.2f} times (quartiles {low:.2f} and {high:.2f})",
            flush=True,
        )


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tensors", type=int, nargs="+", default=[360])
    parser.add_argument("--buckets", type=int, nargs="+", default=[8])
    parser.add_argument("--rounds", type=int, default=30)
    parser.add_argument("--no-transfers", action="store_true", help="collectives return at once, as those of NCCL do")
    options = parser.parse_args()
    if options.no_transfers:
        store, rank, ranks = next(dist.rendezvous("env://"))
        free = dict.fromkeys(["all_reduce", "reduce_scatter", "all_gather"], {"a_ns": 0, "b_ns_per_byte": 0})
        virtual_clock.install({"ranks": ranks, **free}, rank, store)
    else:
        dist.init_process_group("gloo")
    for job in ((a, b, c) for a in options.tensors for b in options.buckets for c in OPTIMIZERS):
        measure(*job, options.rounds)
    dist.destroy_process_group()
