# SPDX-License-Identifier: Apache-2.0
"""What PyTorch and Transformers say about a sharded job. A scenario is a JSON file with a function's arguments."""

import json
import sys
from collections import Counter, defaultdict
from pathlib import Path

import forked_ranks
import fsdp_clock
import torch
import torch.distributed as dist
import tracked_memory
import transformers
from fsdp_jobs import batch_for, blocks_of, build_model, micro_batches, shard
from mergewise_torch import quantized
from torch.distributed.fsdp import FSDPModule
from torch.testing._internal.distributed.fake_pg import FakeStore


def warm_up():
    for family in ("Llama", "Mistral", "Qwen2", "Qwen3", "GPT2", "Bert"):
        getattr(transformers, f"{family}Model")


def parameters(directory):
    model, ready = build_model(directory), []
    for name, parameter in model.named_parameters():
        parameter.register_post_accumulate_grad_hook(lambda _, name=name: ready.append(name))
    model(**batch_for(model, 2, 8)).loss.backward()
    return {"tensors": [[name, list(one.shape)] for name, one in model.named_parameters()], "ready_order": ready}


def fsdp_has(method):
    return hasattr(FSDPModule, method)


def step_times(jobs):
    dist.init_process_group("fake", rank=0, world_size=jobs[0]["profile"]["ranks"], store=FakeStore())
    return [fsdp_clock.step_time(**job) for job in jobs]


def peak_memory(**job):
    return (tracked_memory.under_fsdp if "options" in job else tracked_memory.under_ddp)(**job)


def count_collectives():
    """Returns a dictionary that fills with the calls of FSDP and of int8, and their larger buffers' bytes."""
    counts = defaultdict(Counter)

    def watch(owner, name, kind):
        collective = getattr(owner, name)

        def counted(*arguments, **keywords):
            if kind == "int8" or "_fully_shard" in sys._getframe(1).f_code.co_filename:
                size = max(one.nbytes for one in (*arguments, *keywords.values()) if torch.is_tensor(one))
                counts[kind].update(calls=1, bytes=size)
            return collective(*arguments, **keywords)

        setattr(owner, name, counted)

    for kind in ("all_gather", "reduce_scatter", "all_reduce"):
        for name in dir(dist):
            if name.startswith(kind):
                watch(dist, name, kind)
    watch(quantized.QuantizedAllReduce, "start", "int8")
    return counts


def collectives(directory, accumulation, settings):
    forked_ranks.connect(120)
    counts, found = count_collectives(), []
    for options in settings:
        model = build_model(directory)
        if options["checkpointing"]:
            model.gradient_checkpointing_enable()
        shard(model, blocks_of(model), options)
        for _ in micro_batches(model, options, accumulation):
            model(**batch_for(model, 1, 8)).loss.backward()
        found.append(dict(counts))
        counts.clear()
    return found


def pasted(directory, code, batches):
    forked_ranks.connect(120)
    torch.manual_seed(0)
    model, losses = build_model(directory), []
    model.register_forward_hook(lambda _module, _inputs, output: losses.append(output.loss.item()))
    torch.manual_seed(dist.get_rank())
    counts = count_collectives()
    exec(code.replace('"cuda"', '"cpu"'), {"model": model, "loader": [batch_for(model, 1, 8)] * batches})
    weights = sum(parameter.full_tensor().double().sum().item() for parameter in model.parameters())
    return {
        "losses": losses,
        "collectives": counts,
        "weights": weights,
        "checkpointing": model.is_gradient_checkpointing,
    }


if __name__ == "__main__":
    request = json.loads(Path(sys.argv[2]).read_text())
    forked_ranks.report(globals()[request.pop("function")](**request))
