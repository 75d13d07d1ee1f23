# SPDX-License-Identifier: Apache-2.0
"""Calls find_buckets with dictated step times for the scenarios of train_buckets.py, so that results are repeatable."""

import contextlib
import io
import os
import random
from dataclasses import asdict
from unittest import mock

import numpy
import torch
from mergewise_torch import BucketError, find_buckets
from mergewise_torch.buckets import find, trial

RANK, SIZE = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"])
EACH_ALONE = 1e-6  # As the user's own cap of a small model, so that other buckets are there to be tried.


@contextlib.contextmanager
def contenders():
    """Yields a list that gets the baseline and the candidates as a search has measured them."""
    measured = []

    def recording(*arguments):
        found = trial.trial(*arguments)
        measured.extend(map(asdict, found))
        return found

    with mock.patch.object(find, "trial", recording):
        yield measured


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
        contenders() as measured,
    ):
        found = find_buckets(model, counted, **{"budget": 0, **arguments})
    return {"found": found, "steps": len(calls), "said": said.getvalue(), "contenders": measured}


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
    try:
        search(model, step, **arguments)
    except BucketError as error:
        return str(error) if state_of(model) == before else "the state has changed"
    return "no error"
