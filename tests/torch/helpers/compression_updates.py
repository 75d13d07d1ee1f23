# SPDX-License-Identifier: Apache-2.0
"""Cases for train_compressed.py: the warnings about discarded gradients and outliers, with and without a cause."""

import contextlib
import copy
import itertools
import random
import sys

import torch
import torch.distributed as dist
from compression_models import hooked, our_warnings, raises
from mergewise_torch import CompressionError
from torch import nn

TOPK = "topk,density=0.01"
WITH_FEEDBACK = [
    TOPK,
    "topk,density=0.1",
    "onebit",
    "ef_signsgd",
    "randk,density=0.05,memory=residual",
    "dgc,density=0.01,warm_up=4",
]
SPIKE_STEP = 12


def _network(seed=0):
    torch.manual_seed(seed)
    return nn.Sequential(nn.Linear(32, 32), nn.Tanh(), nn.Linear(32, 4))


def _gan(spec=TOPK, to_none=True, no_sync=False, by_hand=False, **ddp_options):
    """Returns the warnings, and whether the critic has moved, although its own loss is 0."""
    critic, _ = hooked(_network(), spec, ddp_options)
    optimizer = torch.optim.SGD(critic.parameters(), 0.1)
    with our_warnings() as warned:
        for _ in range(5):
            critic.zero_grad(set_to_none=to_none)
            (0 * critic(torch.randn(16, 32)).mean()).backward()
            if by_hand:
                with torch.no_grad():
                    for parameter in critic.parameters():
                        parameter -= 0.1 * parameter.grad
            else:
                optimizer.step()
            with critic.no_sync() if no_sync else contextlib.nullcontext():
                critic(torch.randn(16, 32)).mean().backward()
    return warned, not torch.equal(critic.module[0].weight, _network()[0].weight)


def discarded_gradients_give_one_warning():
    for options in [
        {},
        {"to_none": False},
        {"by_hand": True},
        {"spec": "onebit"},
        {"to_none": False, "gradient_as_bucket_view": True},
    ]:
        warned, moved = _gan(**options)
        assert moved and ["discarded" in text and "no_sync()" in text for text in warned] == [True], (options, warned)
    for remedy in [{"no_sync": True}, {"no_sync": True, "to_none": False}, {"spec": "qsgd"}]:
        assert _gan(**remedy) == ([], False), remedy


def _step(ddp, optimizer):
    optimizer.zero_grad()
    ddp(torch.randn(16, 32)).square().mean().backward()
    optimizer.step()


def dgc_rejects_a_second_momentum():
    for spec, kind, momentum in [
        ("dgc", torch.optim.SGD, 0.9),
        ("dgc,momentum=0.5", torch.optim.RMSprop, 0.5),
    ]:
        ddp, _ = hooked(_network(), spec)
        with raises(CompressionError, f"{kind.__name__} has a momentum of {momentum}.*set one of the two to 0"):
            _step(ddp, kind(ddp.parameters(), 0.01, momentum=momentum))

    ddp, _ = hooked(_network(), "dgc")
    others = {"params": list(_network().parameters()), "momentum": 0.9}
    optimizer = torch.optim.SGD([{"params": ddp.parameters()}, others], 0.01)
    _step(ddp, optimizer)
    optimizer.param_groups[0]["momentum"] = 0.85  # OneCycleLR does this.
    with raises(CompressionError, "momentum of 0.85"):
        _step(ddp, optimizer)

    for spec in ("dgc,momentum=0", TOPK):
        ddp, _ = hooked(_network(), spec)
        _step(ddp, torch.optim.SGD(ddp.parameters(), 0.01, momentum=0.9))


def one_ddp_with_two_optimizers_is_watched_by_parameter():
    for steps_both, expected in [(True, 1), (False, 0)]:  # What is never applied does no harm.
        ddp, _ = hooked(_network(), TOPK)
        optimizers = [torch.optim.SGD(ddp.module[index].parameters(), 0.1) for index in (0, 2)[: 1 + steps_both]]
        with our_warnings() as warned:
            for optimizer in optimizers * 3:
                ddp.zero_grad(set_to_none=True)
                ddp(torch.randn(16, 32)).square().mean().backward()
                optimizer.step()
        assert len(warned) == expected, warned


def weights_that_are_loaded_without_the_state_give_one_warning():
    for loads, expected in [("old", 1), ("old state", 0), ("state old", 0), ("old own", 0), ("own", 0)]:
        ddp, state = hooked(_network(), TOPK)
        optimizer = torch.optim.SGD(ddp.parameters(), 0.1)
        saved = {"old": copy.deepcopy(ddp.state_dict()), "state": state.state_dict()}
        with our_warnings() as warned:
            for step in range(7):
                ddp.zero_grad(set_to_none=True)
                ddp(torch.randn(16, 32)).square().mean().backward()
                optimizer.step()
                saved["own"] = copy.deepcopy(ddp.state_dict())
                for name in loads.split() if step in (2, 4) else []:
                    (state if name == "state" else ddp).load_state_dict(saved[name])
        assert ["other weights" in text for text in warned] == [True] * expected, (loads, warned)


def _train(
    spec=TOPK,
    seed=0,
    steps=40,
    spike=1.0,
    clip="norm",
    limit=1.0,
    passes=1,
    no_sync=True,
    optimizer="sgd",
    batch=16,
    labels=False,
    to_none=True,
    scaler=None,
    overflows=(),
    remedy=False,
):
    """Returns the warnings, and how many steps from the spike on had a norm above the limit."""
    ddp, state = hooked(_network(seed), spec, scaler=scaler)
    generator = torch.Generator().manual_seed(100 * seed + dist.get_rank())
    parameters = list(ddp.parameters())
    stepper = (
        torch.optim.AdamW(parameters, 0.01, **({"fused": True} if optimizer == "fused" else {}))
        if optimizer in ("adam", "fused")
        else torch.optim.SGD(parameters, 0.1 / (1 + 4 * ("dgc" in spec)))
    )
    above = 0
    with our_warnings() as warned:
        for step in range(steps):
            ddp.zero_grad(set_to_none=to_none)
            for part in range(passes):
                with ddp.no_sync() if no_sync and part < passes - 1 else contextlib.nullcontext():
                    x = torch.randn(batch, 32, generator=generator)
                    loss = (
                        nn.functional.cross_entropy(ddp(x), x[:, :4].argmax(1))
                        if labels
                        else (ddp(x) - x[:, :4] / 2).square().mean()
                    ) / passes
                    if dist.get_rank() == 1 and part == 0:
                        loss = loss * (spike if step == SPIKE_STEP else torch.inf if step in overflows else 1)
                    (scaler.scale(loss) if scaler else loss).backward()
            if scaler:
                scaler.unscale_(stepper)
            if clip == "norm":
                norm = float(nn.utils.clip_grad_norm_(parameters, limit))
                above += step >= SPIKE_STEP and norm > limit
                if remedy and norm > 10 * limit:
                    state.take_residuals()
            elif clip == "value":
                nn.utils.clip_grad_value_(parameters, limit / 10)
            if scaler:
                scaler.step(stepper)
                scaler.update()
            elif optimizer == "data":
                for parameter in parameters:
                    parameter.data -= 0.1 * parameter.grad
            else:
                stepper.step()
            if step % 10 == 5:
                state.state_dict()
    return warned, above


def an_outlier_under_clipping_gives_one_warning():
    by_value = [{"clip": "value"}] * (torch.__version__ >= "2")  # PyTorch 1.13 does that through `.data`.
    for options in [{}, *by_value, {"spec": "onebit"}, {"passes": 2}, {"passes": 2, "no_sync": False}]:
        warned, _ = _train(spike=1000, steps=25, **options)
        assert ["clipping" in text and "take_residuals()" in text for text in warned] == [True], (options, warned)
    assert _train(spike=1000, steps=25)[1] == 25 - SPIKE_STEP
    assert _train(spike=1000, steps=25, remedy=True) == ([], 1)
    assert _train("qsgd", spike=1000, steps=25) == ([], 1)
    assert _train(spike=1000, steps=25, clip=None)[0] == []


def ordinary_trainings_give_no_warning():
    for options in [
        {},
        {"limit": 0.01},
        {"passes": 3},
        {"passes": 3, "no_sync": False, "to_none": False},
        {"optimizer": "data"},
        {"optimizer": "adam", "labels": True, "batch": 1},
    ]:
        assert _train(steps=25, **options)[0] == [], options


def steps_that_the_scaler_skips_are_not_discarded():
    for options in [{}, {"to_none": False}, {"optimizer": "fused"}]:
        scaler = torch.amp.GradScaler("cpu", growth_interval=4)
        assert _train(steps=12, scaler=scaler, overflows=(0, 5, 6, 10), **options)[0] == [], options
    assert len(_train(steps=25, spike=1000, scaler=torch.amp.GradScaler("cpu", growth_interval=4))[0]) == 1


def _drawn_trainings(count):
    draw = random.Random(0).choice
    for seed, spec in zip(range(count), itertools.cycle(WITH_FEEDBACK)):
        yield {
            "spec": spec,
            "seed": seed,
            "clip": draw(["norm", "norm", "value"]),
            "limit": draw([0.1, 1.0]),
            "passes": draw([1, 1, 2]),
            "no_sync": draw([True, False]),
            "optimizer": draw(["sgd", "adam"]),
            "batch": draw([1, 4, 32]),
            "labels": draw([True, False]),
            "to_none": draw([True, False]),
        }


def the_rate_of_false_warnings():
    warned = [options for options in _drawn_trainings(30) if _train(steps=60, **options)[0]]
    print(f"{len(warned)} of 30 ordinary trainings got a warning: {warned}", file=sys.stderr)
    assert warned == []


def the_rate_of_missed_outliers():
    missed = [options for options in _drawn_trainings(30) if not _train(steps=25, spike=1000, **options)[0]]
    print(f"{len(missed)} of 30 outliers got no warning: {missed}", file=sys.stderr)
    assert missed == []
