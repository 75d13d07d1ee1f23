# SPDX-License-Identifier: Apache-2.0
"""Records the models of recorded_models.py, and trains them in PyTorch. A scenario is a function's call, as JSON."""

import json
import sys

import forked_ranks
import torch
import torch.distributed as dist
import transformers
from fsdp_jobs import shard
from mergewise_export import training
from mergewise_export.errors import ExportError
from mergewise_export.shapes import record_shapes
from recorded_models import MODELS
from torch._subclasses.fake_tensor import FakeTensorMode
from torch.distributed._composable import checkpoint
from torch.distributed._tools.fsdp2_mem_tracker import FSDPMemTracker
from torch.distributed._tools.mem_tracker import MemTracker
from torch.testing._internal.distributed.fake_pg import FakeStore
from tracked_memory import adam_with_state, peak_of
from train_sharded import count_collectives


def warm_up():
    assert transformers.LlamaModel


def record(name, batch=1, **options):
    try:
        return record_shapes(*MODELS[name], name=name, batch=batch, **options)
    except ExportError as error:
        return {"error": str(error), "code": error.code}


def loss_of(model, inputs):
    return training.DefaultLoss(torch)(training.call(model, inputs))


def normalize_in_fp32(_module, inputs):
    return (inputs[0].float(),)


def peak_memory(name, batch, blocks, options):
    """Without options it is the peak under DDP and autocast, where one tensor stands for the buckets."""
    build, make_inputs = MODELS[name]
    with torch.device("meta"):
        model = build().train()
    for weight in model.parameters():
        weight.data = weight.data.to(torch.float32 if weight.requires_grad else torch.bfloat16)
    if options:
        dist.init_process_group("fake", rank=0, world_size=options["shard_ranks"], store=FakeStore())
        blocks = [model.get_submodule(block) for block in blocks]
        for block in blocks if options["checkpointing"] else []:
            checkpoint(block)
        shard(model, blocks, options)
    for module in [] if options else model.modules():
        if isinstance(module, torch.nn.GroupNorm | torch.nn.LayerNorm):
            module.register_forward_pre_hook(normalize_in_fp32)  # A GPU's autocast runs norms in fp32.
    torch.rand = lambda _shape: 1.0  # Layer drop would branch on a fake tensor, which has no value.
    # The trackers hook the gradients of frozen weights too.
    for hook in ("register_hook", "register_post_accumulate_grad_hook"):
        own = getattr(torch.Tensor, hook)
        setattr(
            torch.Tensor,
            hook,
            lambda tensor, function, own=own: own(
                tensor if tensor.requires_grad else torch.empty(0, requires_grad=True), function
            ),
        )
    with FakeTensorMode(allow_non_fake_inputs=True):
        model.to_empty(device="cpu")
        if not options and hasattr(model, "tie_weights"):
            model.tie_weights()
        trained = torch.nn.ParameterList(weight for weight in model.parameters() if weight.requires_grad)
        optimizer = adam_with_state(trained)
        tracker = FSDPMemTracker(model, optimizer) if options else MemTracker()
        if not options:
            buckets = torch.empty(sum(weight.numel() for weight in trained))
            tracker.track_external(model, optimizer, buckets)
        with tracker:
            with torch.autocast("cpu", torch.bfloat16, enabled=not options):
                loss = loss_of(model, make_inputs(batch))
            loss.backward()
            optimizer.step()
    return peak_of(tracker)


def pasted(name, code, batches):
    forked_ranks.connect(120)
    build, make_inputs = MODELS[name]
    model, counts = build(), count_collectives()
    exec(code.replace('"cuda"', '"cpu"'), {"model": model, "loader": [make_inputs(1)] * batches})
    return {"collectives": counts}


if __name__ == "__main__":
    request = json.loads(sys.argv[2])
    forked_ranks.report(globals()[request.pop("function")](**request))
