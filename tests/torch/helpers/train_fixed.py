# SPDX-License-Identifier: Apache-2.0
"""One of the two ranks of test_compression_fixed.py: train_fixed.py DIRECTORY SCENARIO"""

import contextlib
import hashlib
from functools import partial
from unittest import mock

import torch
import torch.distributed as dist
from mergewise_torch import CompressionState, compress_gradients, compression, internals, tune
from mergewise_torch.ranks import agreement
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks
from torch.nn.parallel import DistributedDataParallel
from tuned_job import RANK, TOPK, WFBP, Job, Sums, gradient_of, main, on_all_ranks

SPARSE = "topk,density=0.01"


def started(spec=SPARSE, job=None, **arguments):
    job = job or Job()
    job.tuning = compress_gradients(job.model, spec, **arguments)
    return job


def end(job, **more):
    bits = hashlib.sha256(job.weights.numpy().tobytes()).hexdigest()
    error = float((job.weights - job.dense_weights).norm() / job.dense_weights.norm())
    return {**job.summary(), "bits": bits, "error": error, **more}


def exact_end(job, **more):
    return end(job, lost_nothing=job.has_lost_nothing(), **more)


def wraps_later(_):
    job = Job()
    job.ddp = job.forward = None
    started(job=job).wrap()
    return exact_end(job.train(3))


def wraps_again(_):
    job = started().train(2)
    job.wrap()
    return exact_end(job.train(1))


def compiled(_):
    job = started()
    job.forward = torch.compile(job.ddp, backend="eager")
    compilations = job.train(1) and internals.compilations()
    return exact_end(job.train(2), compiled_again=internals.compilations() != compilations)


def accumulates(_, **ddp_arguments):
    job = started(job=Job(ddp_arguments))
    for _ in range(3):
        job.step(passes=2)
    return exact_end(job)


def like_the_hook(_, spec, **arguments):
    by_hand = Job()
    by_hand.ddp.register_comm_hook(*compression(by_hand.ddp, spec, **arguments))
    job = started(spec, **arguments).train(3)
    return end(job, is_alike=torch.equal(job.weights, by_hand.train(3).weights))


def starts_late(_):
    job = started(start=2)
    history = [(job.train(1).was_lossy, job.tuning.compressed) for _ in range(3)]
    return exact_end(job, history=history)


def calls_again(_):
    job = started()
    first = job.tuning
    is_same = [started(job=job).train(1).tuning is first for _ in range(2)]
    started("topk", job, density=0.05).train(1)
    was_lossy = job.was_lossy
    return exact_end(
        started("none", job).train(1),
        is_same=[*is_same, job.tuning is first],
        before=was_lossy,
        first_compressed=first.compressed,
    )


def after_tune(_, steps):
    job = Job()
    job.call(WFBP)
    return exact_end(started(job=job.train(steps)).train(3))


def before_tune(_, steps=0, arguments=WFBP):
    job = started().train(steps)
    first = job.tuning
    return exact_end(job.call(arguments) and job.train(12), is_same=job.tuning is first)


def resumes(directory, spec=SPARSE, saved_at=3, savers=(0, 1), again=started):
    job = started(spec).train(saved_at)
    if RANK in savers:
        job.tuning.save(directory)
    dist.barrier()
    resumed = Job()
    resumed.restore(job.snapshot())
    again(spec, resumed, resume=directory).train(3)
    return end(resumed, whole=end(job.train(3)))


def through_tune(spec, job, resume):
    """This is what TuneCallback does to a model for which the user has called compress_gradients()."""
    started(spec, job)
    job.tuning = tune(job.model, resume=resume)
    return job


def resumes_other_job(directory):
    """The directory looks as if a job of three ranks had saved it, and one of four before that."""
    for saver, ranks, steps in ((1, 4, 1), (0, 3, 2)):
        job = started("int8").train(steps)
        if saver == RANK:
            job.tuning.save(directory)
            state = torch.load(file := directory / f"mergewise-rank{RANK}.pt")
            state["world"] = state["job"]["ranks"] = state["compression"]["hook"]["ranks"] = ranks
            torch.save(state, file)
    dist.barrier()
    return end(started("int8", resume=directory).train(1))


def own_hook(_, is_late=False):
    job = started().train(2 * is_late)
    job.ddp.register_comm_hook(None, default_hooks.allreduce_hook)
    found = exact_end(job.train(1))
    job.wrap()
    return {**found, "later": exact_end(job.train(1))}


def one_rank_calls(_):
    job = Job()
    tuning = compress_gradients(job.model, "int8") if RANK == 1 else None
    with mock.patch.object(agreement, "FIRST_STEP_TIMEOUT", 0.2):
        job.train(2)
    found = {"is_dense": torch.equal(job.weights, job.dense_weights), "compressed": tuning and tuning.compressed}
    return {**found, "later": end(started("int8", job).train(1))}


def cannot_allocate(_):
    with mock.patch.object(CompressionState, "allocate", side_effect=MemoryError) if RANK else contextlib.nullcontext():
        return end(started().train(1))


def bypassed(_):
    job = started()
    job.model(gradient_of(0, 0)).backward()
    job.optimizer.step()
    text = job.tuning.text
    job.optimizer.zero_grad()
    job.dense_weights = job.weights
    return exact_end(job.train(1), first_text=text)


def called_within_a_step(_):
    job = Job()
    job.ddp(gradient_of(0, 0)).backward()
    started(job=job).optimizer.step()
    job.optimizer.zero_grad()
    job.dense_weights = job.weights
    return exact_end(job.train(3))


def single_rank(_):
    groups = [dist.new_group([rank]) for rank in (0, 1)]
    job = started("int8", Job({"process_group": groups[RANK]})).train(1)
    return {**vars(job.tuning), "is_dense": torch.equal(job.weights, -gradient_of(0, RANK))}


def doubles(_):
    model = Sums().double()
    tuning = compress_gradients(model, "int8")
    DistributedDataParallel(model)(gradient_of(0, RANK).double()).backward()
    return {**vars(tuning), "lossy_steps": tuning.lossy_steps}


def two_parts(_, calls_each):
    model = torch.nn.ModuleList([Sums(), Sums()])
    tunings = [compress_gradients(part, "int8") for part in (model if calls_each else [model])]
    for ddp in 2 * [DistributedDataParallel(part) for part in model]:
        ddp(gradient_of(0, RANK)).backward()
    return {"lossy_steps": [tuning.lossy_steps for tuning in tunings]}


def scaled(_, spec, passes_scaler=False):
    job = Job(scaled=True)
    started(spec, job, scaler=job.scaler if passes_scaler else None).train(1).step(overflows=True)
    return end(job.train(1), scale=job.scaler.get_scale())


def joins(_):
    job = started("int8")
    with job.ddp.join():
        for batch in range(2 + 2 * RANK):
            job.ddp(gradient_of(batch, RANK)).backward()
            job.optimizer.step()
            job.optimizer.zero_grad()
    exact = -sum(gradient_of(batch, rank) for rank in (0, 1) for batch in range(2 + 2 * rank)) / 2
    return {
        "lossy_steps": job.tuning.lossy_steps,
        "error": float((job.weights - exact).norm() / exact.norm()),
        "replicas_equal": torch.equal(*on_all_ranks(job.weights)),
    }


def wrong_arguments(_):
    raised, model = [], Sums()
    for arguments in (
        {"model": 3},
        {"spec": "int7"},
        {"spec": None},
        {"density": 0.1},
        {"start": -1},
        {"resume": 1},
        {"scaler": 2.0},
        {"process_group": "gloo"},
        {"spec": "signsgd"},
    ):
        try:
            compress_gradients(**{"model": model, **arguments})
        except (TypeError, ValueError) as error:
            raised.append(f"{type(error).__name__}: {error}")
    return {"raised": raised}


SCENARIOS = {
    "wrapped before": lambda _: exact_end(started().train(3)),
    "wraps later": wraps_later,
    "wraps again": wraps_again,
    "compiled": compiled,
    "accumulates": accumulates,
    "static graph": partial(accumulates, static_graph=True),
    "within a step": called_within_a_step,
    **{spec: partial(like_the_hook, spec=spec) for spec in ("int8", "int4", "fp16", "qsgd")},
    "signsgd": partial(like_the_hook, spec="signsgd", as_optimizer=True),
    "apart": partial(like_the_hook, spec="topk", apart=True, density=0.1),
    "starts late": starts_late,
    "calls again": calls_again,
    "after tune": partial(after_tune, steps=10),
    "during tune": partial(after_tune, steps=3),
    "right after tune": partial(after_tune, steps=0),
    "right before tune": before_tune,
    "before tune": partial(before_tune, steps=2),
    "tune compresses": partial(before_tune, steps=2, arguments=TOPK),
    "resumes topk": resumes,
    "resumes int8": partial(resumes, spec="int8", savers=[0]),
    "resumes before a step": partial(resumes, saved_at=0),
    "resumes through tune": partial(resumes, again=through_tune),
    "cannot resume": partial(resumes, savers=[0]),
    "resumes other job": resumes_other_job,
    "own hook": own_hook,
    "late own hook": partial(own_hook, is_late=True),
    "one rank calls": one_rank_calls,
    "ranks differ": lambda _: end(started("int4" if RANK else "int8").train(1)),
    "cannot allocate": cannot_allocate,
    "bypassed": bypassed,
    "single rank": single_rank,
    "doubles": doubles,
    "joins": joins,
    "whole of two": partial(two_parts, calls_each=False),
    "each of two": partial(two_parts, calls_each=True),
    "scaled int8": partial(scaled, spec="int8"),
    "scaled topk": partial(scaled, spec=SPARSE, passes_scaler=True),
    "scaler not passed": partial(scaled, spec=SPARSE),
    "wrong arguments": wrong_arguments,
}


def run(name, directory):
    # Whether an earlier scenario's GradScaler has been collected must not decide about a warning.
    with (
        mock.patch("mergewise_torch.policies.always.live_objects", return_value=[])
        if "scaler" not in name
        else contextlib.nullcontext()
    ):
        return SCENARIOS[name](directory)


if __name__ == "__main__":
    main(run, ends_like_a_script=["wrapped before", "int8"])
