# SPDX-License-Identifier: Apache-2.0
"""The cases of train_deferred.py in which the loop does more than clip and step."""

import copy
import io
import threading
from collections import defaultdict
from functools import partial

import torch
import torch.distributed as dist
from deferred_training import ADAMW, CASES, SGD, STEPS, batch, case, flat, mlp, rank
from torch import nn
from torch.nn.utils import clip_grad_norm_
from torch.optim import swa_utils


def loop_case(name, between=lambda t: None, after=lambda t: None, max_norm=0.05, make=SGD, **options):
    def run(t):
        t.start(mlp(), make, **options)
        return t.run(partial(between, t), partial(after, t), max_norm)

    CASES[name] = run


def weights(t):
    return list(t.model.parameters())


def gradients(t):
    return [weight.grad for weight in t.model.parameters()]


def clip_by_hand(t):
    norm = sum(gradient.norm().item() ** 2 for gradient in gradients(t)) ** 0.5
    for gradient in gradients(t):
        gradient.mul_(0.05 / norm)
    return norm


def swap_by_copies(t):
    kept = [weight.detach().clone() for weight in weights(t)]
    torch._foreach_mul_([weight.data for weight in weights(t)], 0.5)
    outputs = t.evaluate()
    torch._foreach_copy_([weight.data for weight in weights(t)], kept)
    return outputs


def swap_by_assignment(t):
    for weight in weights(t):
        kept, weight.data = weight.data, torch.ones_like(weight)
        weight.data = kept


def look_alone(t):
    with torch.inference_mode():
        return flat([t.model(torch.ones(2, 16)), *t.model.state_dict().values()]) if rank() == 0 else None


def log_alone(t):
    """The ranks must get the same bits for each norm, although only the first has waited for the gradients."""
    logged = None if rank() else flat(gradient.data.abs().max() for gradient in gradients(t))
    norms = flat(torch._foreach_norm(gradients(t)))
    dist.broadcast(first := norms.clone(), 0)
    assert torch.equal(norms, first)
    return logged


def read_in_a_thread(t):
    found = []
    (thread := threading.Thread(target=lambda: found.append(flat(weights(t))))).start()
    outputs = t.evaluate()
    thread.join()
    return flat([outputs, *found])


def reset_moments(t):
    for weight in weights(t)[-6:]:
        t.optimizer.state[weight]["exp_avg"] = torch.zeros(weight.shape)


def saved_and_loaded(value):
    torch.save(value, file := io.BytesIO())
    assert b"mergewise_torch.deferring" not in file.getvalue()
    return torch.load(io.BytesIO(file.getvalue()), weights_only=False)


def moments(optimizer):
    return flat(value for own in optimizer.state.values() for value in own.values())


loop_case("clipping")
loop_case("no_clipping", max_norm=None)
loop_case("bucket_views", gradient_as_bucket_view=True)
loop_case("clipping_without_foreach", lambda t: clip_grad_norm_(weights(t), 0.05, foreach=False), max_norm=None)
loop_case("clipping_that_checks", lambda t: clip_grad_norm_(weights(t), 0.05, error_if_nonfinite=True), max_norm=None)
loop_case(
    "clipping_in_two_parts",
    lambda t: flat([clip_grad_norm_(weights(t)[:7], 0.01), clip_grad_norm_(weights(t)[7:], 0.02)]),
    max_norm=None,
)
loop_case("clipping_twice", lambda t: clip_grad_norm_(weights(t), 0.1))
loop_case("clipping_by_the_largest", lambda t: clip_grad_norm_(weights(t), 0.01, "inf"), max_norm=None)
loop_case("clipping_by_value", lambda t: nn.utils.clip_grad_value_(weights(t), 0.01))
loop_case("clipping_by_hand", clip_by_hand, max_norm=None)
loop_case("total_norm_is_logged", lambda t: nn.utils.get_total_norm(gradients(t)).item(), max_norm=None)
loop_case("a_layers_norm_is_logged", lambda t: float(t.model[-1].weight.grad.norm()))
loop_case("first_rank_logs_gradients", log_alone)
loop_case("gradients_are_saved", lambda t: flat([*saved_and_loaded(gradients(t)[-3:]), *copy.deepcopy(gradients(t))]))
loop_case("gradients_are_divided", lambda t: [gradient.div_(4) for gradient in gradients(t)], max_norm=None)
loop_case("gradients_are_clamped_through_data", lambda t: [g.data.clamp_(-0.01, 0.01) for g in gradients(t)])
loop_case(
    "gradients_are_clamped_by_assignment",
    lambda t: [setattr(g, "data", g.data.clamp(-0.01, 0.01)) for g in gradients(t)],
)
loop_case("gradients_are_replaced", lambda t: [setattr(w, "grad", w.grad.nan_to_num() / 4) for w in weights(t)])
loop_case("gradients_are_summed_again", lambda t: [dist.all_reduce(gradient) for gradient in gradients(t)])
loop_case("gradients_of_the_head_are_dropped", lambda t: t.model[-1].zero_grad(), make=ADAMW)
loop_case("gradients_of_the_head_are_zeroed", lambda t: t.model[-1].zero_grad(False), make=ADAMW)
loop_case("second_backward_pass_without_ddp", lambda t: sum(w.square().sum() for w in weights(t)).backward())
loop_case("accumulation_without_no_sync", lambda t: t.backward(), gradient_as_bucket_view=True)
loop_case("evaluation_before_the_step", lambda t: t.evaluate())
loop_case("a_part_is_evaluated_before_the_step", lambda t: t.model[3](torch.ones(2, 16)).detach())
loop_case("forward_before_the_step", lambda t: t.net(batch()).detach())
loop_case("two_steps_with_one_gradient", lambda t: t.optimizer.step(), max_norm=None, make=ADAMW)
loop_case("the_loss_is_summed", lambda t: dist.all_reduce(torch.ones(())), lambda t: dist.barrier())
loop_case("first_rank_evaluates_and_saves", after=look_alone)
loop_case("weights_are_swapped_by_copies", after=swap_by_copies)
loop_case("weights_are_swapped_by_assignment", after=swap_by_assignment)
loop_case("weights_are_clamped", after=lambda t: [setattr(w, "data", w.data.clamp(-0.2, 0.2)) for w in weights(t)])
loop_case("weights_are_read_in_a_thread", after=read_in_a_thread)
loop_case("weights_are_counted", after=lambda t: float(sum(w.numel() for w in weights(t) if w.requires_grad)))
loop_case("model_is_copied", after=lambda t: flat(copy.deepcopy(t.model).parameters()))
loop_case("model_is_pickled", after=lambda t: saved_and_loaded(t.model)(torch.ones(2, 16)).detach())
loop_case("model_is_traced", after=lambda t: torch.jit.trace(t.model, torch.ones(2, 16))(torch.ones(2, 16)).detach())
loop_case("ddp_is_pickled", after=lambda t: flat(saved_and_loaded([t.net, t.results])[0].parameters()))
loop_case("moments_are_logged", after=lambda t: moments(t.optimizer), make=ADAMW)
loop_case("moments_are_replaced", after=reset_moments, make=ADAMW)
loop_case("optimizer_is_copied", after=lambda t: moments(copy.deepcopy(t.optimizer)), make=ADAMW)
loop_case("state_is_cleared", after=lambda t: setattr(t.optimizer, "state", defaultdict(dict)), make=ADAMW)
loop_case("layer_is_frozen_later", after=lambda t: t.model[1].requires_grad_(False), find_unused_parameters=True)


def zeroes(t, **options):
    t.start(mlp(), partial(ADAMW, foreach=True), **options)
    for _ in STEPS:
        t.optimizer.zero_grad(set_to_none=False)
        t.backward()
        clip_grad_norm_(weights(t), 0.05)
        t.optimizer.step()
    return gradients(t)


CASES["gradients_are_zeroed"] = zeroes
CASES["gradients_are_zeroed_in_bucket_views"] = partial(zeroes, gradient_as_bucket_view=True)


@case
def gradients_are_never_cleared(t):
    t.start(mlp(), partial(SGD, nesterov=True, weight_decay=0, foreach=True))
    for _ in STEPS:
        t.backward()
        t.optimizer.step()
        torch._foreach_mul_(gradients(t), 0.5)
    return gradients(t)


@case
def gradients_are_deleted(t):
    t.start(mlp())
    for _ in STEPS:
        t.backward()
        t.optimizer.step()
        for weight in weights(t):
            del weight.grad


@case
def gradients_are_cleared_after_the_forward_pass(t):
    t.start(mlp())
    for _ in STEPS:
        loss = t.loss(t.net)
        t.model.zero_grad()
        loss.backward()
        t.optimizer.step()


def views_gradients(t, **options):
    t.start(mlp(), **options)
    t.optimizer.zero_grad = partial(t.optimizer.zero_grad, False)
    t.run(steps=range(3))
    views = [gradient.view(-1) for gradient in gradients(t)]
    return t.run(lambda: flat([view.clamp_(-0.01, 0.01) for view in views]))


CASES["views_of_gradients_are_kept"] = views_gradients
CASES["views_of_bucket_views_are_kept"] = partial(views_gradients, gradient_as_bucket_view=True)


def skips(t, **options):
    t.start(mlp(), ADAMW, **options)
    for step in range(9):
        t.backward()
        if step in (0, 4, 6):
            t.model.zero_grad(set_to_none=step < 6)
        if step != 0:
            t.step()


CASES["batches_are_skipped"] = skips
CASES["batches_are_skipped_with_bucket_views"] = partial(skips, gradient_as_bucket_view=True)


@case
def accumulation(t):
    t.start(mlp(), ADAMW)
    for _ in STEPS:
        with t.net.no_sync():
            t.backward()
        t.evaluate()
        t.backward()
        t.step()


def scales(t, overflows, make=SGD):
    t.in_float32()
    t.start(mlp(), make)
    scaler = torch.amp.GradScaler("cpu", growth_interval=2)
    for step in STEPS:
        boost = torch.tensor([float("inf") if overflows and (step, rank()) == (3, 1) else 0.0] + 15 * [0.0])
        scaler.scale(t.loss(t.net) + (t.model[3][0].weight[:, 0] * boost).sum()).backward()
        if make is SGD:
            scaler.unscale_(t.optimizer)
            clip_grad_norm_(weights(t), 0.05)
        scaler.step(t.optimizer)
        scaler.update()
        t.optimizer.zero_grad()
    return [scaler.get_scale()]


CASES["grad_scaler"] = partial(scales, overflows=True)
CASES["grad_scaler_without_overflow"] = partial(scales, overflows=False)
CASES["grad_scaler_with_fused_adamw"] = partial(scales, overflows=True, make=partial(ADAMW, fused=True))


@case
def an_infinite_norm_skips_the_step(t):
    t.start(mlp())
    for step in STEPS:
        (t.loss(t.net) + t.model[3][0].bias[15] * (float("nan") if (step, rank()) == (3, 1) else 0)).backward()
        if clip_grad_norm_(weights(t), 0.05).isfinite():
            t.optimizer.step()
        t.optimizer.zero_grad()


@case
def one_cycle(t):
    t.start(mlp(), ADAMW)
    return t.run(after=torch.optim.lr_scheduler.OneCycleLR(t.optimizer, 0.05, total_steps=9).step)


@case
def learning_rate_in_a_tensor(t):
    t.start(mlp(), partial(ADAMW, lr=torch.tensor(0.01)))
    return t.run(after=torch.optim.lr_scheduler.ExponentialLR(t.optimizer, 0.5).step)


@case
def closure(t):
    t.start(mlp(), ADAMW)

    def loss_and_gradients():
        t.optimizer.zero_grad()
        (loss := t.loss(t.net)).backward()
        clip_grad_norm_(weights(t), 0.05)
        return loss.detach()

    return [t.optimizer.step(loss_and_gradients) for _ in STEPS]


def hooked(t, steps_before):
    t.start(mlp())
    found = t.run(steps=range(steps_before))
    t.optimizer.register_step_pre_hook(lambda *_: found.append(clip_grad_norm_(weights(t), 0.05)))
    t.optimizer.register_step_post_hook(lambda *_: found.append(float(sum(w.grad is None for w in weights(t)))))
    return t.run(max_norm=None) + found


CASES["optimizer_has_hooks"] = partial(hooked, steps_before=0)
CASES["optimizer_gets_hooks_later"] = partial(hooked, steps_before=3)


@case
def hook_on_a_weight(t):
    t.start(mlp())[3][0].weight.register_hook(torch.zeros_like)
    return t.run()


@case
def averaged_model(t):
    mean = swa_utils.AveragedModel(model := t.start(mlp()), multi_avg_fn=swa_utils.get_ema_multi_avg_fn(0.5))
    t.run(after=lambda: mean.update_parameters(model))
    return [flat(mean.parameters()) - t.first[0]]


def averages(t, is_kept, alone=False):
    model = t.start(mlp(), ADAMW)
    mean = [value.clone() for value in model.state_dict().values()]
    kept = list(model.state_dict().values()) if is_kept and not (alone and rank()) else None

    def average():
        if not (alone and rank()):
            torch._foreach_lerp_(mean, kept or list(model.state_dict().values()), 0.5)

    t.run(after=average)
    return [flat(mean) - t.first[0]]


CASES["ema_of_state_dict"] = partial(averages, is_kept=False)
CASES["ema_of_kept_state_dict"] = partial(averages, is_kept=True)
CASES["ema_of_kept_state_dict_on_one_rank"] = partial(averages, is_kept=True, alone=True)


def keeps_moments(t, keep):
    t.start(mlp(), ADAMW)
    t.run(steps=range(1))
    kept = [keep(own["exp_avg"]) for own in t.optimizer.state.values()]
    return t.run(after=lambda: flat(kept))


CASES["moments_are_kept"] = partial(keeps_moments, keep=lambda moment: moment)
CASES["views_of_moments_are_kept"] = partial(keeps_moments, keep=torch.flatten)


@case
def batch_norm_then_evaluation(t):
    t.start(mlp(nn.BatchNorm1d(16)))
    return t.run(after=t.evaluate)


def resumes(t, loads_first):
    t.start(mlp(), ADAMW)
    t.run()
    files = [saved_and_loaded([t.model.state_dict(), t.optimizer.state_dict()]) if rank() == 0 else None]
    dist.broadcast_object_list(files)
    model, (saved, state) = mlp(), files.pop()
    if loads_first:
        model.load_state_dict(saved)
    t.start(model, ADAMW).load_state_dict(saved)
    t.optimizer.load_state_dict(state)
    del state
    return t.run()


CASES["first_rank_saves_then_resume"] = partial(resumes, loads_first=True)
CASES["resume_after_wrapping"] = partial(resumes, loads_first=False)


@case
def returns_to_a_checkpoint(t):
    t.start(mlp(), ADAMW)
    t.run()
    saved = saved_and_loaded([dict(t.model.named_parameters()), t.optimizer.state_dict()])
    t.run()
    t.optimizer.load_state_dict(saved[1])
    t.model.load_state_dict(saved[0])
    return t.run()
