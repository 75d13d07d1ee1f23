# SPDX-License-Identifier: Apache-2.0
"""A small training under tune() whose arithmetic is exact, for the tests of a training's whole life.

Its gradients are small whole numbers that do not depend on the weights. So at any time, the weights minus the mean of
the ranks' residuals are those of a dense training. Plans and times are dictated, so every search has the same outcome.
"""

import contextlib
import io
import os
import sys
import warnings
from pathlib import Path
from unittest import mock

import torch
import torch.distributed as dist
from forked_ranks import run_over_tcp
from mergewise_torch import compress_gradients, tune
from mergewise_torch.compressing import exchange
from mergewise_torch.ranks import attempt
from mergewise_torch.search.candidate import Buckets
from mergewise_torch.tuning import compressed, search
from torch import nn
from torch.nn.parallel import DistributedDataParallel

RANK = int(os.environ["RANK"])
SIZES = (700, 33, 2000, 501)
DENSE_BYTES = 4 * sum(SIZES)
TOPK = {"compress": "topk,density=0.01", "strategy": "omgs", "steps": 10}
WFBP = {"strategy": "wfbp", "steps": 8}
EACH_ALONE, TWO_BUCKETS = {"bucket_cap_mb_list": [1e-4]}, {"bucket_cap_mb_list": [0.005, 1.0]}


class Sums(nn.Module):
    def __init__(self):
        super().__init__()
        self.weights = nn.ParameterList(torch.zeros(size) for size in SIZES)

    def forward(self, gradient, unused=None, in_backward=None):
        """`in_backward` is called once the gradient of the last weight is ready, and before the others are."""
        terms = [
            (weight, part)
            for index, (weight, part) in enumerate(zip(self.weights, gradient.split(SIZES), strict=True))
            if index != unused
        ]
        first = sum((weight * part).sum() for weight, part in terms[:-1])
        if in_backward is not None:
            first.register_hook(lambda _: in_backward())
        return first + (terms[-1][0] * terms[-1][1]).sum()


def gradient_of(batch, rank):
    return torch.randint(1, 16, (sum(SIZES),), generator=torch.Generator().manual_seed(2 * batch + rank)).float()


def on_all_ranks(tensor):
    copies = [torch.empty_like(tensor) for _ in range(2)]
    dist.all_gather(copies, tensor)
    return copies


def restart():
    """The ranks forget their votes and the store keeps them, as under torchrun. Each agent counts its own restarts."""
    dist.barrier()
    if ended := attempt._attempts.pop(dist.group.WORLD, None):
        ended._stop()
    os.environ["TORCHELASTIC_RESTART_COUNT"] = str(int(os.environ.get("TORCHELASTIC_RESTART_COUNT", 0)) + RANK)
    dist.barrier()


class Job:
    """`seen` counts steps, lossy steps and bytes from what the collectives did, and not from what tune() reports."""

    def __init__(self, ddp_arguments=None, scaled=False):
        self.model, self.ddp_arguments = Sums(), ddp_arguments or {}
        self.optimizer = torch.optim.SGD(self.model.parameters(), lr=1)
        self.scaler = torch.amp.GradScaler("cpu", init_scale=4.0, growth_interval=5, enabled=scaled)
        self.dense_weights, self.batch, self.seen = torch.zeros(sum(SIZES)), 0, [0, 0, 0]
        self.wrap()

    def wrap(self):
        self.ddp = self.forward = DistributedDataParallel(self.model, **self.ddp_arguments)
        self.steps_of_ddp = 0
        return self.ddp

    def call(self, arguments, **more):
        self.arguments = arguments
        call = compress_gradients if "spec" in arguments else tune
        self.tuning = call(self.model, **{"scaler": self.scaler, **arguments, **more})
        return self.tuning

    def step(self, passes=1, overflows=False, unused=None, in_backward=None):
        """The second rank does not use the weight with the index `unused`."""
        batches = range(self.batch, self.batch + passes)
        own = [gradient_of(batch, RANK) for batch in batches]
        if overflows and RANK == 1:
            own[0][0] = torch.inf
        if self.ddp.static_graph and self.steps_of_ddp == 0:  # PyTorch cannot begin a static graph under no_sync().
            own = [sum(own)]
        options = {"unused": unused if RANK else None, "in_backward": in_backward} if unused or in_backward else {}
        before = self.ddp.process_group._get_sequence_number_for_group()
        with mock.patch.object(exchange, "start_all_gather", wraps=exchange.start_all_gather) as gathers:
            for gradient in own:
                with contextlib.nullcontext() if gradient is own[-1] else self.ddp.no_sync():
                    self.scaler.scale(self.forward(gradient, **options)).backward()
        self.collectives = self.ddp.process_group._get_sequence_number_for_group() - before
        self.was_lossy = gathers.called
        sent = sum(call.args[1].nbytes for call in gathers.call_args_list) or DENSE_BYTES
        self.seen = [self.seen[0] + 1, self.seen[1] + self.was_lossy, self.seen[2] + sent]
        self.scaler.step(self.optimizer)
        self.scaler.update()
        self.optimizer.zero_grad()
        if not overflows:
            first, second = (sum(gradient_of(batch, rank) for batch in batches) for rank in (0, 1))
            if unused is not None:
                second.split(SIZES)[unused].zero_()
            trained = torch.cat([torch.full(weight.shape, weight.requires_grad) for weight in self.model.weights])
            self.dense_weights = self.dense_weights - trained * (first + second) / 2
        self.batch, self.steps_of_ddp = batches.stop, self.steps_of_ddp + 1

    def train(self, steps):
        for _ in range(steps):
            self.step()
        return self

    def snapshot(self):
        """Returns what a training saves besides the state of tune()."""
        return self.weights, self.scaler.state_dict(), self.dense_weights, self.batch, self.seen

    def restore(self, snapshot):
        weights, scaler, self.dense_weights, self.batch, self.seen = snapshot
        self.scaler.load_state_dict(scaler)
        self.model.weights.load_state_dict({str(index): part for index, part in enumerate(weights.split(SIZES))})

    @property
    def weights(self):
        return torch.cat(list(self.model.weights)).detach()

    @property
    def reported(self):
        return [self.tuning.steps, self.tuning.lossy_steps, self.tuning.bytes_sent]

    def has_lost_nothing(self):
        """Returns whether weights and saved residuals add up to the dense training. All ranks must call it."""
        saved = self.tuning.state_dict()[f"rank{RANK}"][0]["compression"]
        hook = saved["hook"] or {"residuals": {}, "scale": 1}
        own = torch.cat(
            [
                torch.zeros(size)
                + saved["owed"].get(f"weights.{index}", 0)
                + hook["residuals"].get(f"weights.{index}", 0) / hook["scale"]
                for index, size in enumerate(SIZES)
            ]
        )
        return torch.equal(self.weights - sum(on_all_ranks(own)) / 2, self.dense_weights)

    def summary(self):
        return {
            **vars(self.tuning),
            "was_lossy": self.was_lossy,
            "reported": self.reported,
            "seen": self.seen,
            "collectives": self.collectives,
            "replicas_equal": torch.equal(*on_all_ranks(self.weights)),
        }


@contextlib.contextmanager
def dictated():
    """Without a strategy, a candidate's steps take twice as long, so that a compressor is tried and given up."""
    dense = [Buckets({}, [DENSE_BYTES], 2.0), Buckets(EACH_ALONE, [], 2.0)]
    with (
        mock.patch.multiple(search, candidates=lambda *_: dense, find_binary=str),
        mock.patch.multiple(
            compressed,
            candidates=lambda *_: dense,
            find_binary=str,
            with_compression=lambda *_: {},
            compressed_candidates=lambda *_: [Buckets(TWO_BUCKETS, [], 1.0)],
        ),
        mock.patch.multiple(
            search.Search,
            _profile=lambda *_: {"tensors": []},
            timings=lambda self: [search.Timing(2e6 if is_candidate else 1e6, 1e5) for is_candidate in self._schedule],
        ),
    ):
        yield


def heard(action):
    with warnings.catch_warnings(record=True) as warned, contextlib.redirect_stdout(io.StringIO()) as said:
        warnings.simplefilter("always")
        found = action()
    return {
        **found,
        "said": said.getvalue().splitlines(),
        "warned": [str(one.message) for one in warned if "mergewise" in one.filename + str(one.message)],
    }


def main(run, ends_like_a_script=()):
    """Reports what `run` returns. It gets the scenario's name and a directory that does not exist yet."""

    def run_dictated(name):
        with dictated():
            return heard(lambda: run(name, Path(sys.argv[1], "scenario")))

    run_over_tcp(run_dictated, 240, ends_like_a_script)
