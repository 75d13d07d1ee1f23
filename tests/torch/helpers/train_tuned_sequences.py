# SPDX-License-Identifier: Apache-2.0
"""One rank of test_tune_sequences.py: train_tuned_sequences.py DIRECTORY SEED

Each seed draws a DDP, or HSDP if the argument begins with that word, and a sequence of operations. The properties are
checked after every operation.
"""

import contextlib
import random
import sys
import time
from collections import Counter
from unittest import mock

import torch
import torch.distributed as dist
from mergewise_torch import compress_gradients
from mergewise_torch.ranks import agreement
from torch.distributed.fsdp import fully_shard
from train_out_of_step import Net, step, two_replicas
from tuned_job import EACH_ALONE, RANK, TOPK, TWO_BUCKETS, WFBP, Job, Sums, main, on_all_ranks, restart

LENGTH = 40
DDPS = [
    {},
    {"gradient_as_bucket_view": True},
    {"find_unused_parameters": True},
    {"static_graph": True},
    {"bucket_cap_mb": 0.009},
]
CALLS = [
    TOPK,
    {**TOPK, "steps": 12, "apart": True},
    {**TOPK, "compress": "topk,density=0.05", "start": 2},
    {"compress": "topk,density=0.01", "steps": 22},
    {**WFBP, "steps": 10},
]
FIXED_CALLS = [{"spec": "topk,density=0.01"}, {"spec": "topk,density=0.05", "start": 2}, {"spec": "none"}]
UNEVEN = {"late rank": 2, "forward on one rank": 3, "unused on one rank": 2, "second group": 2}
WEIGHTS = {
    "step": 8,
    "accumulate": 4,
    "overflow": 3,
    "finish the search": 3,
    "wrap again": 3,
    "call again": 2,
    "call otherwise": 1,
    "save": 3,
    "load": 2,
    "roll back": 2,
    **UNEVEN,
}
HSDP_WEIGHTS = {"step": 4, "accumulate": 2, "call otherwise": 2, "roll back": 2, **UNEVEN}
# A generator of their own puts these between the others, which stay the same for each seed.
UPSETS = ("freeze", "model on one rank", "restart")
UPSET_CHANCE = 0.15
WITHOUT_UPSETS = ["291"]  # It is kept for one exact order of events.


class Broken(Exception):
    """A property does not hold on some rank. All ranks raise it."""


def require(holds, what):
    if not all(on_all_ranks(torch.tensor(bool(holds)))):
        raise Broken(what)


def require_the_same_collectives(*groups):
    counts = torch.tensor([group._get_sequence_number_for_group() for group in (dist.group.WORLD, *groups)])
    require(torch.equal(*on_all_ranks(counts)), "all ranks have run the same collectives")


@contextlib.contextmanager
def late(rank):
    """All ranks have made their calls. One comes long after the deadline for a rank that has not."""
    dist.barrier()
    with mock.patch.object(agreement, "FIRST_STEP_TIMEOUT", 0.01):
        time.sleep(0.1 * (rank == RANK))
        yield


class Life:
    def __init__(self, seed, directory):
        self.draw, self.directory = random.Random(seed), directory
        self.job = Job(DDPS[seed % len(DDPS)], scaled=seed % 3 > 0)
        self.calls, self.group = FIXED_CALLS if seed % 4 == 3 else CALLS, dist.new_group()
        self.job.call(self.draw.choice(self.calls))
        self.checkpoint, self.since_save, self.repeats_exactly = None, [], False
        self.calm_steps = 0  # since the search, and since the DDP or the call last changed
        self.checked, self.strays = Counter(), []

    def apply(self, operation):
        job = self.job
        if operation in ("step", "accumulate", "overflow"):
            self.advance(
                "step",
                self.draw.choice((2, 3)) if operation == "accumulate" else 1,
                operation == "overflow" and job.scaler.is_enabled(),
            )
        elif operation in UNEVEN:
            self.step_unevenly(operation, self.draw.randrange(2))
        elif operation == "finish the search":
            while not job.tuning.done:
                self.advance("step", 1, False)
        elif operation == "call otherwise":
            self.advance("call", self.draw.choice(self.calls))
        elif operation == "wrap again":
            self.repeats_exactly &= job.tuning.done  # A search begins again in a new DDP.
            self.calm_steps = 0
            job.wrap()
        elif operation == "call again":
            require(job.tuning is job.call(job.arguments), "an equal call returns the same object")
        elif operation == "save":
            job.tuning.save(self.directory)
            self.checkpoint, self.since_save = (job.snapshot(), job.arguments), []
            self.repeats_exactly = job.tuning.done
        elif self.checkpoint is not None:
            self.go_back(restarts=operation == "load")

    def upset(self, operation, rank):
        job = self.job
        if operation == "model on one rank":
            self.strays.append(model := Sums())
            if rank == RANK:
                compress_gradients(model, "int4")
        elif operation == "restart":
            if self.checkpoint is None:
                return
            if rank == RANK:  # The job ends with a vote that nobody has counted.
                job.call({"spec": "int4"} if self.calls is FIXED_CALLS else {**TOPK, "steps": 11})
            restart()
            self.go_back(restarts=True)
        elif job.ddp.find_unused_parameters and self.calls is FIXED_CALLS:  # A search would give up.
            self.advance("frozen step", 1, False)
        elif job.ddp.static_graph:
            return
        else:
            job.model.requires_grad_(False)
            with job.ddp.no_sync():
                job.ddp(torch.ones_like(job.weights, requires_grad=True)).backward()
            job.model.requires_grad_(True)
            if self.calm_steps == 0:  # A call may have taken effect, but its first step is still to come.
                self.calm_steps = -1
        self.checked[operation] += 1

    def step_unevenly(self, operation, rank):
        job, unused, in_backward = self.job, None, None
        if operation == "forward on one rank":
            # Plain DDP has a collective in the forward pass in which it rebuilds its buckets.
            if job.steps_of_ddp in ((0, 1, 2) if job.ddp.static_graph else (1,)):
                return
            if not job.tuning.done:  # The call may now take effect on one rank, but this is still its first step.
                self.calm_steps = -1
            if rank == RANK:
                job.ddp(torch.ones_like(job.weights))
            dist.barrier()
        elif operation == "unused on one rank":
            if not job.ddp.find_unused_parameters:
                return
            unused = 1
        elif operation == "second group":
            unused, in_backward = 1 if job.ddp.find_unused_parameters else None, self.use_second_group
        with late(rank) if operation == "late rank" else contextlib.nullcontext():
            self.advance("step", 1, False, unused, in_backward)
        self.checked[operation] += 1

    def use_second_group(self):
        dist.all_reduce(torch.ones(3), group=self.group)

    def advance(self, *event):
        self.since_save.append(event)
        job = self.job
        if event[0] == "call":
            self.calm_steps = 0
            # Another compressor begins with the buckets that the DDP has, and those of a new DDP are provisional.
            self.repeats_exactly &= "spec" not in event[1] or event[1] == job.arguments
            # A second search waits one step for DDP's own buckets to return, but a new DDP still has them.
            searches_again = "compress" in event[1] and event[1] != job.arguments
            self.repeats_exactly &= not (searches_again and job.steps_of_ddp == 0)
            job.call(event[1])
            return
        self.calm_steps = self.calm_steps + 1 if job.tuning.done else 0
        job.model.weights[2].requires_grad_(event[0] != "frozen step")
        job.step(*event[1:])
        job.model.requires_grad_(True)
        self.check_step()

    def check_step(self):
        job, tuning = self.job, self.job.tuning
        require(torch.equal(*on_all_ranks(job.weights)), "the replicas are equal")
        require(job.reported == job.seen, f"the counters {job.reported} are those of the collectives, {job.seen}")
        require(job.has_lost_nothing(), "no part of a gradient is lost or used twice")
        require("gave up" not in tuning.text and "as it is" not in tuning.text, tuning.text)
        if self.calm_steps > 0:
            require(tuning.compressed == job.was_lossy, "`compressed` tells whether the step was compressed")
            self.checked["compressed" if job.was_lossy else "dense"] += 1
        if self.calm_steps > 3:  # By now DDP has its final buckets. To find unused parameters takes one all-reduce.
            own = 2 if "bucket_cap_mb" in job.ddp_arguments else 1
            buckets = {repr({}): own, repr(EACH_ALONE): 4, repr(TWO_BUCKETS): 2}[repr(tuning.buckets)]
            require(job.collectives == buckets + job.ddp.find_unused_parameters, "`buckets` are those that were sent")
            self.checked["buckets"] += 1

    def go_back(self, restarts):
        """Returns to the checkpoint, in a new job or in this one, and makes the steps since then once more."""
        snapshot, arguments = self.checkpoint
        weights, seen, events = self.job.weights, self.job.seen, self.since_save
        if restarts:
            self.job = Job(self.job.ddp_arguments, self.job.scaler.is_enabled())
        self.job.restore(snapshot)
        self.job.call(arguments, resume=self.directory)
        self.since_save, self.calm_steps = [], 0
        for event in events:
            self.advance(*event)
        if self.repeats_exactly:
            require(
                torch.equal(self.job.weights, weights) and self.job.seen == seen,
                "a run that was saved and loaded equals one that was not",
            )
            self.checked["loaded" if restarts else "rolled back"] += any(event[0] == "step" for event in events)


class ShardedLife:
    def __init__(self, seed, directory):
        self.draw, self.directory, self.group = random.Random(seed), directory, dist.new_group()
        self.checked, self.strays = Counter(), []
        self.start()

    def start(self):
        self.model, self.steps, self.lossy_steps = Net(), 0, 0
        self.call()
        fully_shard(self.model, mesh=two_replicas()).set_reduce_scatter_unused_params(True)

    def call(self):
        self.spec = self.draw.choice(["int8", "int4", "none"])
        self.tuning = compress_gradients(self.model, self.spec)

    def upset(self, operation, rank):
        if operation == "freeze":
            self.model.expert.requires_grad_(self.steps == 0)  # FSDP learns in its first step what is trained.
            self.apply("step")
            self.model.requires_grad_(True)
            return
        self.strays.append(self.model if operation == "restart" else Net())
        if rank == RANK:
            compress_gradients(self.strays[-1], "int4", start=1)
        if operation == "restart":
            restart()
            self.start()

    def apply(self, operation):
        rank, options = self.draw.randrange(2), {}
        if operation == "call otherwise":
            return self.call()
        if operation == "roll back":
            self.tuning.save(self.directory)
            dist.barrier()
            compress_gradients(self.model, self.spec, resume=self.directory)
            return None
        if operation == "accumulate":
            self.model.set_requires_gradient_sync(False)
            self.model(torch.ones(4, 64)).sum().backward()
            self.model.set_requires_gradient_sync(True)
        elif operation == "forward on one rank":
            if rank == RANK:
                with torch.no_grad():
                    self.model(torch.ones(4, 64))
                self.model.reshard()
            dist.barrier()
        elif operation == "unused on one rank":
            options["uses_expert"] = rank == RANK
        elif operation == "second group":
            options["action"] = lambda: dist.all_reduce(torch.ones(3), group=self.group)
        with late(rank) if operation == "late rank" else contextlib.nullcontext():
            gradients = step(self.model, self.steps, **options)
        self.steps, self.lossy_steps = self.steps + 1, self.lossy_steps + (self.spec != "none")
        require(torch.equal(*on_all_ranks(gradients)), "the replicas are equal")
        require((self.tuning.steps, self.tuning.lossy_steps) == (self.steps, self.lossy_steps), "the counters are true")
        self.checked["hsdp"] += 1
        return None


def run(name, directory):
    kind, weights = (ShardedLife, HSDP_WEIGHTS) if name.startswith("hsdp") else (Life, WEIGHTS)
    life, done = kind(int(name.removeprefix("hsdp")), directory), []
    upsets = random.Random(name)
    try:
        for operation in life.draw.choices(list(weights), list(weights.values()), k=LENGTH):
            if upsets.random() < UPSET_CHANCE and name not in WITHOUT_UPSETS:
                done.append(upset := upsets.choice(UPSETS))
                print(upset, file=sys.stderr)
                life.upset(upset, upsets.randrange(2))
            done.append(operation)
            print(operation, file=sys.stderr)  # The test shows this after a crash or a hang.
            life.apply(operation)
            require_the_same_collectives(life.group)
        broken = ""
    except Broken as error:
        broken = f"after {done}, expected: {error}"
    dist.barrier()
    return {"broken": broken, "checked": life.checked}


if __name__ == "__main__":
    main(run, ends_like_a_script=["0"])
