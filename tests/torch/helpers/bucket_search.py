# SPDX-License-Identifier: Apache-2.0
"""Calls find_buckets with dictated step times for the scenarios of train_buckets.py, so that results are repeatable."""

import contextlib
import io
import json
import os
import random
from pathlib import Path
from unittest import mock

import numpy
import torch
import torch.distributed as dist
from mergewise_torch import BucketError, find_buckets
from mergewise_torch.buckets import trial

RANK, SIZE = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"])
EACH_ALONE = 1e-6  # As the user's own cap of a small model, so that other buckets are there to be tried.


def search(model, step, handicap=1000, **arguments):
    """Calls find_buckets with real steps, but multiplies the baseline's times, so that no clock decides."""
    calls, first = [], []
    real_run, real_block = trial._run, trial._timed_block

    def run(job, ddp, steps):
        first.append(first[0] if first else id(ddp))
        real_run(job, ddp, steps)

    def block(job, group, ddp, steps):
        assert real_block(job, group, ddp, steps) > 0
        return 1e6 * (handicap if id(ddp) == first[0] else 1)

    def counted(m):
        calls.append(1)
        step(m)

    with (
        mock.patch.multiple(trial, _run=run, _timed_block=block, MIN_BLOCK_NS=1),
        contextlib.redirect_stdout(io.StringIO()) as said,
    ):
        found = find_buckets(model, counted, **{"budget": 0, **arguments})
    return {"found": found, "steps": len(calls), "said": said.getvalue()}


def forget():
    """The next search finds no cached answer."""
    os.environ["MERGEWISE_CACHE"] += "+"


def kept():
    files = Path(os.environ["MERGEWISE_CACHE"]).glob("buckets-" + 16 * "?" + ".json")
    dist.barrier()
    return json.loads(next(files).read_text())["answer"]


def state_of(model):
    tensors = [*model.state_dict().values(), *(p.grad for p in model.parameters()), torch.get_rng_state()]
    return (
        [None if tensor is None else tensor.detach().numpy().tobytes() for tensor in tensors],
        [id(p.grad) for p in model.parameters()],
        random.getstate(),
        numpy.random.get_state()[1].tobytes(),
    )


def rejection(model, step, **arguments):
    before = state_of(model)
    forget()
    try:
        search(model, step, **arguments)
    except BucketError as error:
        return str(error) if state_of(model) == before else "the state has changed"
    return "no error"
