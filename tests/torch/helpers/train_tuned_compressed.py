# SPDX-License-Identifier: Apache-2.0
"""One rank of test_tune_compressed.py: train_tuned_compressed.py DIRECTORY SCENARIO

The model's gradients are small whole numbers that do not depend on its weights. So every sum is exact, and a training
that has given back all its residuals has the very weights of a dense one.
"""

import contextlib
import copy
import hashlib
import os
import pickle
import sys
from functools import partial
from pathlib import Path
from unittest import mock

import torch
import tuned_training
from forked_ranks import run_over_tcp
from mergewise_torch import internals, tune
from mergewise_torch.kernels import library
from mergewise_torch.ranks import agreement
from mergewise_torch.tuning import compression_costs, search
from torch import nn
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks
from torch.nn.parallel import DistributedDataParallel

DIRECTORY = Path(sys.argv[1])
RANK = int(os.environ["RANK"])
SIZES = (700, 33, 2000, 501)
TOPK = "topk,density=0.01"
SEARCH, STEPS = 48, 52


class Sums(nn.Module):
    def __init__(self, autocast=False, dtype=torch.float32):
        super().__init__()
        self.weights = nn.ParameterList(torch.zeros(size, dtype=dtype) for size in SIZES)
        self.inner = nn.Identity()
        self.autocast = autocast

    def forward(self, gradients):
        with torch.autocast("cpu", torch.float16, enabled=self.autocast):
            return self.inner(sum((weight * g).sum() for weight, g in zip(self.weights, gradients, strict=True)))


def gradients_of(step, rank):
    draw = torch.Generator().manual_seed(2 * step + rank)
    return [torch.randint(1, 16, (size,), generator=draw).float() for size in SIZES]


def train(call, steps=range(STEPS), model=None, scaler=None, arguments=None, prepare=None, between=None, passes=1):
    model = model or Sums()
    tuning = call(model)
    ddp = DistributedDataParallel(model, **arguments or {})
    if prepare:
        prepare(ddp)
    optimizer = torch.optim.SGD(model.parameters(), lr=1)
    scaler = scaler or torch.amp.GradScaler("cpu", enabled=False)
    unlike, sparse, done_after, random = [], [], None, torch.get_rng_state()
    for step in steps:
        for part in range(passes):
            with ddp.no_sync() if part < passes - 1 else contextlib.nullcontext():
                scaler.scale(ddp(gradients_of(step, RANK))).backward()
        scaler.unscale_(optimizer)
        found = torch.cat([weight.grad for weight in model.weights])
        if not torch.equal(found.float(), passes * sum(torch.cat(gradients_of(step, rank)) for rank in (0, 1)) / 2):
            unlike.append(step)
        if found.count_nonzero() <= 0.02 * len(found) + 2 * len(SIZES):
            sparse.append(step)
        scaler.step(optimizer)
        scaler.update()
        optimizer.zero_grad()
        if done_after is None and tuning and tuning.done:
            done_after = step + 1
        if between:
            between(ddp, tuning, step)
    hooks = sum(
        len(weight._post_accumulate_grad_hooks or ()) + len(weight._backward_hooks or ()) for weight in model.weights
    ) + len(nn.modules.module._global_forward_pre_hooks)
    weights = torch.cat(list(model.weights)).detach().float().numpy().tobytes()
    return {
        "weights": hashlib.sha256(weights).hexdigest(),
        "unlike": unlike,
        "sparse": sparse,
        "hooks": hooks,
        "tuning": tuning and vars(tuning),
        "built": internals.built_buckets(ddp),
        "done_after": done_after,
        "hook": internals.comm_hook_name(ddp),
        "drew": not torch.equal(random, torch.get_rng_state()),
    }


heard = partial(tuned_training.heard, counts=lambda warning: "find_unused_parameters=True" not in str(warning))


@contextlib.contextmanager
def dictated(predicts_gain=True, factor=0.5):
    """The real measurements are made, and then replaced: a slow network or a slow compressor, and the steps' times."""
    advance, all_reduce, codec = search.Search.advance, search.all_reduce_costs, compression_costs._codec_times

    def noting(self, steps):
        self.asked = advance(self, steps)
        return self.asked

    def slow_network(*arguments, **options):
        return {
            name: [(size, 1e6 * size) for size, _ in points]
            for name, points in all_reduce(*arguments, **options).items()
        }

    with contextlib.ExitStack() as stack:
        stack.enter_context(mock.patch.object(search.Search, "advance", noting))
        stack.enter_context(
            mock.patch.object(
                search.Search,
                "timings",
                lambda self: [search.Timing(1e6 * (factor if candidate else 1), 1e5) for candidate in self.asked],
            )
        )
        stack.enter_context(mock.patch.object(search, "PLANNER_WAIT", 100))
        if predicts_gain:
            stack.enter_context(mock.patch.object(search, "all_reduce_costs", slow_network))
        else:
            stack.enter_context(
                mock.patch.object(
                    compression_costs, "_codec_times", lambda *given: [1e10 + time for time in codec(*given)]
                )
            )
        yield


def tuned(predicts_gain=True, factor=0.5, call=None, **options):
    with dictated(predicts_gain, factor):
        return heard(lambda: train(partial(tune, **{"steps": SEARCH, "compress": TOPK, **(call or {})}), **options))


def with_scaler(**options):
    """Its scale doubles every other step, and so between the last lossy step and the next in one of the two runs."""
    found = []
    for start in (0, 1):
        scaler = torch.amp.GradScaler("cpu", init_scale=1.0, growth_interval=2)
        found.append(tuned(call={"scaler": scaler, "start": start}, scaler=scaler, model=Sums(True), **options))
    return found


def only_own_buckets_win():
    """The user's cap makes three buckets, which the planner does not choose, and only those are fast."""

    def timings(self):
        return [
            search.Timing(1e6 if not candidate else 2e5 if len(self.actual_bucket_sizes(True)) == 3 else 5e5, 1e5)
            for candidate in self.asked
        ]

    with dictated(), mock.patch.object(search.Search, "timings", timings):
        return heard(lambda: train(partial(tune, steps=SEARCH, compress=TOPK), arguments={"bucket_cap_mb": 0.001}))


def fails_in_trial():
    real = search.Search.actual_bucket_sizes

    def actual_bucket_sizes(self, candidate):
        if RANK == 1:
            raise MemoryError("injected")
        return real(self, candidate)

    with mock.patch.object(search.Search, "actual_bucket_sizes", actual_bucket_sizes):
        return tuned()


def without_kernels():
    library.load.cache_clear()
    with mock.patch.dict(os.environ, {"MERGEWISE_LIBRARIES": "/nowhere"} if RANK == 1 else {}):
        return tuned()


def copies(ddp, tuning, _):
    ddp.module.tuning = tuning
    for thing in (copy.deepcopy(ddp), pickle.loads(pickle.dumps(ddp))):
        assert thing.module.tuning == tuning
    with contextlib.suppress(RuntimeError):
        thing.module.tuning.save(DIRECTORY / "never")
    assert not (DIRECTORY / "never").exists()


def resumed(at, spoil=None, call=None, again=None, **options):
    """A whole training that saves after `at` steps, and the rest of it once more from what it saved."""
    directory, models = DIRECTORY / "saved", []

    def saves(ddp, tuning, step):
        if step + 1 == at:
            tuning.save(directory)
            models.append(copy.deepcopy(ddp.module))
        elif step + 1 == at + 1:
            tuning.save(directory / "later")

    steps = at + STEPS if at < SEARCH else at + 6
    whole = tuned(call=call, between=saves, steps=range(steps), **options)
    if spoil and RANK == 1:
        spoil(directory / "mergewise-rank1.pt")
    rest = tuned(
        call={**(call or {}), "resume": directory, **(again or {})}, model=models[0], steps=range(at, steps), **options
    )
    return {"whole": whole, "rest": rest, "dense": train(lambda _: None, range(steps))["weights"]}


def resumed_on_one_rank():
    with mock.patch.object(agreement, "FIRST_STEP_TIMEOUT", 0.2):
        return resumed(SEARCH, again={"resume": None} if RANK == 1 else {})


def wrong_arguments():
    raised = []
    for arguments in (
        {"compress": "top_k5"},
        {"compress": "topk", "densty": 0.1},
        {"compress": "topk,density=2"},
        {"compress": "dgc"},
        {"compress": "signsgd", "as_optimizer": True},
        {"compress": "signum"},
        {"compress": 3},
        {"density": 0.1},
        {"compress": "topk", "scaler": 2.0},
        {"compress": "topk", "start": -1},
        {"resume": 3},
    ):
        try:
            tune(Sums(), **arguments)
        except (TypeError, ValueError) as error:
            raised.append(str(error))
    return raised


VIEWS = {"gradient_as_bucket_view": True}
SCENARIOS = {
    "dense": lambda: train(lambda _: None),
    # It compresses.
    "wins": tuned,
    "own buckets": only_own_buckets_win,
    "options": partial(tuned, call={"compress": "topk", "density": 0.01, "apart": True}),
    "fewest steps": partial(tuned, call={"steps": 20}),
    "views": partial(tuned, arguments=VIEWS, passes=2),
    "unused": partial(tuned, arguments={"find_unused_parameters": True}),
    "static": partial(tuned, arguments={"static_graph": True}),
    "bf16": lambda: tuned(model=Sums(dtype=torch.bfloat16)),
    "copied": partial(tuned, between=copies),
    "omgs": partial(tuned, False, 2, {"strategy": "omgs"}),
    "mergecomp": partial(tuned, False, 2, {"strategy": "mergecomp"}),
    "omgs untimed": partial(tuned, False, 2, {"strategy": "omgs", "steps": 8}),
    "wfbp": partial(tuned, call={"strategy": "wfbp"}),
    "large messages": partial(tuned, call={"compress": "topk,density=0.6", "strategy": "omgs"}),
    "start": partial(tuned, call={"start": 110}, steps=range(110 + STEPS)),
    "scaler": with_scaler,
    **{
        name: partial(tuned, call={"compress": name, "steps": 20}, steps=range(22))
        for name in ("fp16", "randk", "onebit", "qsgd", f"{TOPK},entries=compact")
    },
    # It ends dense.
    "no promise": partial(tuned, False),
    "no promise for wfbp": partial(tuned, False, call={"strategy": "wfbp"}),
    "none": partial(tuned, call={"compress": "none"}),
    "no scaler": lambda: tuned(model=Sums(True), call={"strategy": "omgs"}),
    "loses": partial(tuned, factor=2),
    "loses with views": partial(tuned, factor=2, arguments=VIEWS),
    "loses static": partial(tuned, factor=2, call={"strategy": "wfbp"}, arguments={"static_graph": True}),
    "loses at the end": partial(tuned, factor=2, call={"steps": 20}),
    "loses with a scaler": partial(with_scaler, factor=2),
    "fails in the trial": fails_in_trial,
    "no kernels": without_kernels,
    "has a hook": partial(tuned, prepare=lambda ddp: ddp.register_comm_hook(None, default_hooks.allreduce_hook)),
    # It resumes.
    "resumed": partial(resumed, SEARCH),
    "resumed at the verdict": partial(resumed, 20, call={"steps": 20, "strategy": "wfbp", "compress": "onebit"}),
    "resumed static": partial(resumed, SEARCH, call={"strategy": "wfbp"}, arguments={"static_graph": True, **VIEWS}),
    "resumed dense": partial(resumed, SEARCH, call={"compress": None, "strategy": "wfbp"}),
    "resumed in the trial": partial(resumed, 15, factor=2),
    "resumed with a debt": partial(resumed, 20, factor=2, call={"steps": 20}),
    "no directory": partial(resumed, SEARCH, again={"resume": DIRECTORY / "nowhere"}),
    "no file": partial(resumed, SEARCH, Path.unlink),
    "damaged file": partial(resumed, SEARCH, lambda file: file.write_bytes(file.read_bytes()[:500])),
    "later file": partial(resumed, SEARCH, lambda file: (file.parent / "later" / file.name).replace(file)),
    "other compressor": partial(resumed, SEARCH, again={"compress": "onebit"}),
    "resume on one rank": resumed_on_one_rank,
    "wrong arguments": wrong_arguments,
}

if __name__ == "__main__":
    run_over_tcp(lambda name: SCENARIOS[name](), 240, ends_like_a_script=["wins", "loses"])
