# SPDX-License-Identifier: Apache-2.0
"""One rank of test_tune_life.py: train_tuned_life.py DIRECTORY SCENARIO"""

import contextlib
import copy
import dataclasses
import gc
import pickle
import weakref
from functools import partial
from unittest import mock

import torch
import torch.distributed as dist
from mergewise_torch import BucketError, CompressionError, compression, find_buckets, internals, tune
from mergewise_torch.attachment.setup import Compress
from mergewise_torch.compressing import Codec, feedback, shutdown
from mergewise_torch.kernels import library, streams
from mergewise_torch.policies.search import checked_compress
from mergewise_torch.ranks import agreement
from mergewise_torch.reducer_internals import SpareReducer
from mergewise_torch.search.model_info import DdpModelInfo
from mergewise_torch.tuning import compression_costs
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks
from tuned_job import RANK, TOPK, WFBP, Job, Sums, gradient_of, main

VIEWS = {"gradient_as_bucket_view": True}


def tuned(arguments=TOPK, steps=12, **options):
    job = Job(**options)
    job.call(arguments)
    return job.train(steps)


def end(job, **more):
    return {**job.summary(), "lost_nothing": job.has_lost_nothing(), **more}


def on_second_rank(patch):
    return patch if RANK == 1 else contextlib.nullcontext()


def own_hook(_, arguments=TOPK, is_late=False):
    job, calls = tuned(arguments), []

    def counting(group, bucket):
        calls.append(bucket.index())
        return default_hooks.allreduce_hook(group, bucket)

    (job.ddp if is_late else job.wrap()).register_comm_hook(None, counting)
    job.train(3)
    return end(job, calls=len(calls), hook=internals.comm_hook_name(job.ddp))


def resumes_under_own_hook(directory):
    tuned().tuning.save(directory)
    job = Job()
    job.ddp.register_comm_hook(None, default_hooks.allreduce_hook)
    job.call(TOPK, resume=directory)
    return end(job.train(2))


def captured(_):
    """Returns whether the step that is being captured has only its own gradient."""
    job = tuned()
    job.call(WFBP)
    before = job.weights - job.dense_weights
    with mock.patch.object(streams, "is_capturing", return_value=True):
        job.step()
    is_plain = torch.equal(job.weights - job.dense_weights, before)
    return end(job.train(10), is_plain=is_plain)


def fp16_hook(_):
    job = tuned(WFBP)
    before = job.tuning.bytes_sent
    job.wrap().register_comm_hook(None, default_hooks.fp16_compress_hook)
    return end(job.train(3), more_bytes=job.tuning.bytes_sent - before)


def unfreezes(_):
    job = Job()
    job.model.weights[2].requires_grad_(False)
    job.wrap()
    job.call(TOPK)
    job.train(12).model.requires_grad_()
    job.wrap()
    return {**job.train(4).summary(), "trains": bool(job.model.weights[2].any())}


def replaces_a_parameter(_):
    job = tuned()
    job.model.weights[1] = torch.nn.Parameter(job.model.weights[1].detach().clone())
    job.wrap()
    return job.train(3).summary()


def new_group_and_scaler(_):
    job = tuned(scaled=True)
    first = job.tuning
    job.scaler = torch.amp.GradScaler("cpu", init_scale=1024.0)
    job.ddp_arguments = {"process_group": dist.new_group()}
    job.wrap()
    is_same = job.call(TOPK) is first
    return end(job.train(3), is_same=is_same)


def alternates(_):
    job = tuned()
    wrappers = [job.ddp, job.wrap()]
    for step in range(6):
        job.ddp = job.forward = wrappers[step % 2]
        job.step()
    return end(job)


def returns_from_compiled(_):
    job = tuned()
    first = job.ddp
    job.ddp = job.forward = type(first)(torch.compile(job.model, backend="eager"))
    job.train(2).ddp = job.forward = first
    return end(job.train(2))


def loads_weights(_, wraps=False):
    """As lr_find() does, it trains on and then returns to earlier weights, without resume=."""
    job = Job()
    start = job.snapshot()
    job.call(TOPK)
    job.train(12)
    job.restore((*start[:-1], job.seen))
    if wraps:
        job.wrap()
    return end(
        job.train(3),
        copies=len(pickle.dumps(copy.deepcopy(job.ddp))) > 0,
        hooks=len(copy.deepcopy(job.model).weights._load_state_dict_pre_hooks),
    )


def swaps_weights(_):
    job = Job()
    other = job.snapshot()
    job.call(TOPK)
    own = job.train(12).snapshot()
    job.restore(other)
    job.restore(own)
    return end(job.train(2))


def drops_residuals(_):
    job = tuned()
    job.tuning.drop_residuals()
    job.dense_weights = job.weights
    return end(job.train(2))


def plain_hook_stays_behind(_):
    job = Job()
    job.ddp.register_comm_hook(*compression(job.ddp, "topk,density=0.01"))
    was_lossy = job.train(2).was_lossy
    job.wrap()
    return {"lossy": [was_lossy, job.train(2).was_lossy]}


def searched_beside(_):
    job = tuned()
    with mock.patch("mergewise_torch.buckets.find._search", lambda probed, *_: (steps_of(probed), "")):
        find_buckets(job.model, lambda m: m(gradient_of(0, RANK)).backward())
    return end(job.train(2))


def steps_of(probed):
    with probed.ddp(probed.arguments) as ddp:
        probed.step(ddp)
    return {}


def earlier_object(directory):
    job = tuned()
    first = job.tuning
    text = first.text
    job.call(WFBP)
    job.train(11)
    first.save(directory)
    saved = torch.load(directory / f"mergewise-rank{RANK}.pt")
    return end(
        job,
        first=vars(first),
        kept_text=first.text == text,
        question=saved["question"],
        copied=copy.deepcopy(first).steps,
    )


def is_freed(_):
    job = tuned()
    job.model.tuning = job.tuning
    references = [weakref.ref(thing) for thing in (job.ddp, job.model, job.model.weights[0], job.tuning)]
    del job
    shutdown._wait_for_callbacks()  # Gloo's thread releases the last callback only after backward() has returned.
    gc.collect()
    gc.collect()  # The owner lets go in the first collection.
    return {"alive": [reference() is not None for reference in references]}


def one_rank_calls(directory, resumes, steps=12):
    """The other rank does not wait, so the first one has to train on with what runs. Later all ranks call alike."""
    job = tuned(steps=steps)
    first = job.tuning
    first.save(directory)
    with mock.patch.object(agreement, "FIRST_STEP_TIMEOUT", 0.2):
        if RANK == 0:
            job.call(TOPK, resume=directory) if resumes else job.call(WFBP)
        job.tuning = first
        found = end(job.train(10))
    job.call({**WFBP, "steps": 9})
    return {**found, "later": job.train(10).summary()}


def calls_differ(_):
    job = tuned()
    job.call({**WFBP, "steps": 8 + RANK})
    return end(job.train(3))


def seed_by_rank(_, compressor):
    return tuned({**TOPK, "compress": compressor, "seed": 42 + RANK}).summary()


def out_of_memory(_, method, calls, **options):
    """On the second rank, this allocation of the hook fails after so many calls, and from then on."""
    real = getattr(Codec, method)

    def failing(*arguments, **named):
        nonlocal calls
        calls -= 1
        if calls < 0:
            raise torch.OutOfMemoryError("injected")
        return real(*arguments, **named)

    with on_second_rank(mock.patch.object(Codec, method, failing)):
        return end(tuned({**TOPK, "steps": 30}, 24, **options))


def no_memory_for_unused(_):
    with on_second_rank(
        mock.patch.object(feedback.FeedbackExchange, "_room_for", side_effect=torch.OutOfMemoryError("injected"))
    ):
        return end(tuned({**TOPK, "steps": 30}, 24, ddp_arguments={"find_unused_parameters": True}))


def no_memory_to_follow(_):
    job = tuned()
    job.wrap()
    with on_second_rank(mock.patch.object(SpareReducer, "__init__", side_effect=MemoryError("injected"))):
        return end(job.train(3))


def rejected_gpu(_):
    with on_second_rank(mock.patch.object(library, "check_device", side_effect=CompressionError("it is too old"))):
        return end(tuned({**TOPK, "strategy": "wfbp"}))


def timed_tensors(_):
    info, found = DdpModelInfo(Sums(), {}), {}
    for apart in (False, True):
        compress: Compress = checked_compress("topk", apart=apart)
        with mock.patch.object(compression_costs.compressing, "Codec", wraps=Codec) as codec:
            compression_costs._codec_times(info, mock.Mock(size=2, rank=RANK), compress, 4 * 3234, torch.float32)
        found[f"apart={apart}"] = [shape[0] for shape in codec.call_args.args[1]]
    return found


def distributed_checkpoint(directory):
    from torch.distributed import checkpoint

    whole, resumed = tuned(), Job()
    checkpoint.save({"tuning": whole.tuning}, checkpoint_id=directory)
    resumed.restore(whole.snapshot())
    checkpoint.load({"tuning": resumed.call(TOPK)}, checkpoint_id=directory)
    return end(resumed.train(3), repeats=torch.equal(resumed.weights, whole.train(3).weights))


def saved_before_the_optimizer(directory, then=TOPK):
    job = tuned()
    job.call(then)
    job.ddp(gradient_of(0, RANK)).backward()
    job.tuning.save(directory)
    job.optimizer.step()
    job.tuning.save(directory)
    return {}


@dataclasses.dataclass
class Output:
    loss: torch.Tensor


def static_dataclass(_):
    job = Job({"static_graph": True})
    job.model.register_forward_hook(lambda _module, _inputs, loss: Output(loss))
    tuning = job.call({**WFBP, "steps": 10})
    job.ddp(gradient_of(0, RANK)).loss.backward()
    model = Sums()
    model.register_forward_hook(lambda _module, _inputs, loss: Output(loss))
    try:
        find_buckets(model, lambda m: m(gradient_of(0, RANK)).loss.backward(), static_graph=True)
    except BucketError as error:
        return {"text": tuning.text, "error": str(error)}
    return {}


def compiled(directory, arguments, where="ddp", backend="aot_eager", recompiles=lambda step: False, **options):
    """Returns how many frames were compiled with tune() and without it, up to a rollback and a new DDP."""
    from torch._dynamo.convert_frame import FRAME_COMPILE_COUNTER

    def wrap(job):
        if where == "ddp":
            job.forward = torch.compile(job.ddp, backend=backend)
        elif where == "function":
            job.forward = torch.compile(lambda gradient: 1 * job.ddp(gradient + 0), backend=backend)

    def run(tunes):
        torch._dynamo.reset()
        job, counts = Job(**options), []
        if where == "module":
            job.model.compile(backend=backend)
        wrap(job)
        if tunes:
            job.call(arguments)
        for step in range(36):
            if recompiles(step) and RANK == 1:
                torch._dynamo.reset()
            if step == 30 and tunes:
                job.tuning.save(directory)
                job.call(arguments, resume=directory)
            if step == 32:
                job.wrap()
                wrap(job)
            job.step()
            counts.append(sum(FRAME_COMPILE_COUNTER.values()))
        return job, counts

    plain = run(False)[1] if not any(map(recompiles, range(36))) else []
    job, counts = run(True)
    return end(job, compilations=[[count - found[0] for count in found] for found in (plain, counts)])


def compiled_without_its_scaler(_):
    torch._dynamo.reset()
    job = Job(scaled=True)
    job.model.compile(backend="eager")
    tuning = tune(job.model, **TIMED_TOPK)
    for _ in range(30):
        job.step()
    return {"text": tuning.text, "lossy_steps": tuning.lossy_steps}


def python_reducer(_):
    with torch._dynamo.config.patch(optimize_ddp="python_reducer"):
        job = Job()
        return {**vars(job.call(TOPK)), "hooks": len(job.ddp._forward_pre_hooks)}


TIMED_TOPK, TIMED_WFBP = {**TOPK, "steps": 24}, {**WFBP, "steps": 22}
SCENARIOS = {
    "own hook": own_hook,
    "own hook with buckets": partial(own_hook, arguments=WFBP),
    "late own hook": partial(own_hook, is_late=True),
    "fp16 hook": fp16_hook,
    "unfreezes": unfreezes,
    "replaces a parameter": replaces_a_parameter,
    "new group and scaler": new_group_and_scaler,
    "alternates": alternates,
    "plain hook": plain_hook_stays_behind,
    "find_buckets": searched_beside,
    "earlier object": earlier_object,
    "freed": is_freed,
    "one rank rolls back": partial(one_rank_calls, resumes=True),
    "one rank calls": partial(one_rank_calls, resumes=False),
    "one rank calls in the search": partial(one_rank_calls, resumes=False, steps=4),
    "calls differ": calls_differ,
    "randk seeds": partial(seed_by_rank, compressor="randk"),
    "qsgd seeds": partial(seed_by_rank, compressor="qsgd"),
    "first residuals": partial(out_of_memory, method="new_memory", calls=0),
    "second bucket": partial(out_of_memory, method="new_memory", calls=1, scaled=True),
    "rebuilt bucket": partial(out_of_memory, method="new_message", calls=2, ddp_arguments=VIEWS),
    "no memory to follow": no_memory_to_follow,
    "rejected gpu": rejected_gpu,
    "timed tensors": timed_tensors,
    "distributed checkpoint": distributed_checkpoint,
    "before the optimizer": saved_before_the_optimizer,
    "before the optimizer, dense again": partial(saved_before_the_optimizer, then=WFBP),
    "static dataclass": static_dataclass,
    "no memory for unused": no_memory_for_unused,
    "returns from compiled": returns_from_compiled,
    "swaps weights": swaps_weights,
    "drops residuals": drops_residuals,
    "loads weights": loads_weights,
    "loads weights and wraps": partial(loads_weights, wraps=True),
    "resumes under own hook": resumes_under_own_hook,
    "captured": captured,
    "compiled ddp": partial(compiled, arguments=TIMED_WFBP),
    "compiled ddp, compressed": partial(compiled, arguments=TIMED_TOPK, scaled=True),
    "compiled module": partial(compiled, arguments=TIMED_TOPK, where="module"),
    "compiled without its scaler": compiled_without_its_scaler,
    "compiled function": partial(compiled, arguments=TIMED_WFBP, where="function", backend="eager"),
    "compiled static graph": partial(compiled, arguments=TIMED_WFBP, ddp_arguments={"static_graph": True}),
    "inductor": partial(compiled, arguments=TIMED_TOPK, backend="inductor"),
    "recompiles": partial(compiled, arguments=TIMED_WFBP, backend="eager", recompiles=lambda step: step in (3, 14)),
    "always recompiles": partial(compiled, arguments=WFBP, backend="eager", recompiles=lambda step: step < 12),
    "python reducer": python_reducer,
}

if __name__ == "__main__":
    main(lambda name, directory: SCENARIOS[name](directory), ends_like_a_script=["alternates"])
