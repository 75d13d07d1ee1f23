# SPDX-License-Identifier: Apache-2.0
"""A small training on one rank, which `compare` runs without and with tune() for the scenarios of train_tuned.py."""

import contextlib
import gc
import hashlib
import io
import os
import random
import sys
import warnings
from functools import partial

import torch
from mergewise_torch import internals, tune
from torch import nn
from torch.nn.parallel import DistributedDataParallel
from torch.utils.checkpoint import checkpoint

RANK = int(os.environ["RANK"])
STEPS = 24


class Net(nn.Module):
    def __init__(self, kind=""):
        super().__init__()
        self.kind = kind
        self.layers = nn.ModuleList(nn.Linear(8 + index, 9 + index) for index in range(4))
        self.norm = nn.BatchNorm1d(12, affine=False) if kind == "buffers" else nn.Identity()
        self.extra = nn.Linear(12, 12) if kind in ("sometimes", "never", "heads") else None
        self.table = nn.Embedding(8, 12, sparse=True) if kind == "sparse" else None
        if kind == "types":
            self.layers[1].double()

    def forward(self, x, use_extra=False):
        for layer in self.layers:
            x = x.to(layer.weight.dtype)
            if self.kind in ("reentrant", "checkpoint"):
                x = checkpoint(layer, x.requires_grad_(), use_reentrant=self.kind == "reentrant").tanh()
            else:
                x = layer(x).tanh()
        if self.kind == "heads":
            return x, self.extra(x.detach())
        if self.kind == "sometimes" and use_extra:
            x = self.extra(x)
        if self.table is not None:
            x = x + self.table(torch.arange(len(x)))
        return nn.functional.dropout(self.norm(x), 0.1)


def backward(ddp, step, part):
    # The extra layer is used on no rank, on one, or only in a pass under no_sync().
    ddp(torch.randn(4, 8), (step + 2 * part) % 5 == RANK).square().mean().backward()


def digest(tensors):
    return hashlib.sha256(b"".join(t.detach().contiguous().numpy().tobytes() for t in tensors)).hexdigest()


def hooks_in(module):
    return sum(
        len(part._forward_pre_hooks) + len(part._forward_hooks) + len(vars(part._forward_pre_hooks))
        for part in module.modules()
    ) + sum(len(parameter._post_accumulate_grad_hooks or ()) for parameter in module.parameters())


def optimizer_hooks():
    return len(sys.modules["torch.optim.optimizer"]._global_optimizer_post_hooks)


def global_hooks():
    gc.collect()  # The hook that finds new DDPs stays until the tuned models are deleted and another module is made.
    Net()
    return len(nn.modules.module._global_module_registration_hooks) + optimizer_hooks()


def hooks_of_the_search(ddp):
    """The model's owner keeps one hook before the DDP's forward pass."""
    return hooks_in(ddp.module) + len(ddp._forward_hooks) + max(len(ddp._forward_pre_hooks) - 1, 0) + optimizer_hooks()


def train(
    call,
    kind="",
    arguments=None,
    prepare=None,
    passes=1,
    run=backward,
    between=None,
    when="before",
    to_none=True,
    steps=STEPS + 3,
    around=None,
):
    torch.manual_seed(RANK)
    random.seed(RANK)
    model = Net(kind)
    tuning = call(model) if when == "before" else None
    ddp = DistributedDataParallel(model, **arguments or {})
    if when != "before":
        tuning = call(ddp if when == "ddp" else model)
    prepared = prepare(ddp) if prepare else None
    forward = ddp if prepared is None else prepared
    # With momentum, a gradient of zeros in the place of none would show.
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0 if kind == "sparse" else 0.9)
    trace, done_after = [], None
    with around(ddp) if around else contextlib.nullcontext():
        for step in range(steps):
            for part in range(count := passes(step) if callable(passes) else passes):
                with ddp.no_sync() if part < count - 1 else contextlib.nullcontext():
                    run(forward, step, part)
            optimizer.step()
            optimizer.zero_grad(set_to_none=to_none)
            trace.append(digest([*model.state_dict().values(), torch.get_rng_state()]))
            if done_after is None and tuning is not None and tuning.done:
                done_after = step + 1
            if between:
                between(ddp, step)
    return {
        "trace": [*trace, random.random()],
        "built": internals.built_buckets(ddp),
        "done_after": done_after,
        "weights": torch.cat([p.detach().flatten().float() for p in model.parameters()]).tolist(),
        "tuning": tuning and vars(tuning),
        "hooks": hooks_of_the_search(ddp),
        "logged_error": ddp._get_ddp_logging_data().get("has_error", 0),
        "hook": internals.comm_hook_name(ddp),
        "gradients": [p.numel() * p.element_size() for p in model.parameters() if p.requires_grad],
    }


def heard(action, counts=lambda warning: "mergewise" in str(warning.message)):
    with warnings.catch_warnings(record=True) as warned, contextlib.redirect_stdout(io.StringIO()) as said:
        warnings.simplefilter("always")
        found = action()
    lines = said.getvalue().splitlines()
    began = [line for line in lines[:1] if "tune searches" in line]
    return {
        **found,
        "began": began,
        "said": lines[len(began) :],
        "warned": [str(warning.message) for warning in warned if counts(warning)],
    }


def compare(strategy="wfbp", call=None, fault=contextlib.nullcontext, **options):
    plain = heard(lambda: train(lambda _: None, **options))
    with fault():
        return {
            "plain": plain,
            "tuned": heard(lambda: train(call or partial(tune, steps=STEPS, strategy=strategy), **options)),
        }
