# SPDX-License-Identifier: Apache-2.0
"""Cases for train_compressed.py: overflow, the loss scale, resuming, and the memory that the hook takes."""

import copy
import gc
import io
import math
import pickle
from unittest import mock

import torch
import torch.distributed as dist
from compression_means import TOPK, Mixed
from compression_models import SPECS, Dictated, assert_equal, drawn, hooked, means, raises, residuals
from gloo_threads import group_for_sparse_gradients
from mergewise_torch import CompressionError, compression
from mergewise_torch.compressing import compression_hook
from torch import nn


def _spoiled(gradients, name, value):
    if dist.get_rank() == dist.get_world_size() - 1:
        gradients[name].view(-1)[3] = value
    return gradients


def one_ranks_overflow_reaches_all():
    for spec in SPECS:
        model = Dictated([(40, 31), (301,)])
        ddp, _ = hooked(model, spec, apart=spec.startswith("topk"))
        for step, value in enumerate([math.nan, math.inf, -math.inf]):
            assert means(ddp, _spoiled(drawn(model, step), "p1", value))["p1"].isnan().all(), (spec, value)
        assert all(mean.isfinite().all() for mean in means(ddp, drawn(model, 3)).values()), spec


def _scaled_step(ddp, scaler, gradients):
    """The unscaled means, and whether the optimizer took the step."""
    optimizer = torch.optim.SGD(ddp.parameters(), lr=0.1)
    means(ddp, gradients, scaler)
    before = [parameter.detach().clone() for parameter in ddp.parameters()]
    scaler.step(optimizer)
    scaler.update()
    moved = any(not torch.equal(old, new) for old, new in zip(before, ddp.parameters(), strict=True))
    return {name: parameter.grad for name, parameter in ddp.module.named_parameters()}, moved


def an_overflow_in_any_bucket_undoes_the_whole_step():
    for spec in [TOPK, "onebit", "dgc,density=0.05", "randk,density=0.1,memory=residual"]:
        model, scaler = Dictated(), torch.amp.GradScaler("cpu")
        ddp, state = hooked(model, spec, scaler=scaler)
        _scaled_step(ddp, scaler, drawn(model, 0))
        # The first of these steps also rebuilds the buckets. p0 is in the last bucket, and p22 in the first.
        for step, name in enumerate(["p0", "p22"], 1):
            before = state.state_dict()
            assert not _scaled_step(ddp, scaler, _spoiled(drawn(model, step), name, math.inf))[1]
            after = state.state_dict()
            assert_equal(
                {name: tensor / after["scale"] for name, tensor in after["residuals"].items()},
                {name: tensor / before["scale"] for name, tensor in before["residuals"].items()},
                spec,
            )
        assert scaler.get_scale() == 2**14


def a_scaled_training_equals_one_without_its_skipped_steps():
    # A clipped gradient is the same at any scale, so only a limit that is not reached shows a wrong scale.
    for spec in [TOPK, "onebit", "ef_signsgd", "dgc,density=0.05,clip=3", "dgc,density=0.05,clip=1000"]:
        model, scaler = Dictated([(40, 31), (9,), (33, 35)]), torch.amp.GradScaler("cpu", growth_interval=2)
        # dgc draws its samples by the step, so here both trainings take the same steps.
        skipped = () if spec.startswith("dgc") else (3, 4)
        (plain, _), (ddp, _) = hooked(copy.deepcopy(model), spec), hooked(model, spec, scaler=scaler)
        scales = set()
        for step in range(8):
            scales.add(scaler.get_scale())
            gradients = _spoiled(drawn(model, step), "p0", math.nan) if step in skipped else drawn(model, step)
            found, moved = _scaled_step(ddp, scaler, gradients)
            assert moved == (step not in skipped)
            if moved:
                assert_equal(found, means(plain, gradients), (spec, step))
        assert len(scales) >= 3


def an_overflow_that_only_the_mean_shows_is_undone_too():
    # The kernels see finite gradients. In the first case the message overflows, and in the second an fp64 bucket.
    for spec, value in [("fp16,memory=residual", 1e9), (TOPK, math.inf)]:
        model, scaler = Dictated([(40, 31), (9,)]), torch.amp.GradScaler("cpu", init_scale=1.0)
        model.p1.data = model.p1.data.to(torch.float64 if spec == TOPK else torch.float32)
        ddp, state = hooked(model, spec, scaler=scaler)
        _scaled_step(ddp, scaler, drawn(model, 0))
        before = residuals(state)
        assert not _scaled_step(ddp, scaler, _spoiled(drawn(model, 1), "p1", value))[1]
        assert_equal(residuals(state), before, spec)


def a_residual_that_the_scale_makes_infinite_does_not_stop_the_training():
    model, scaler = Dictated([(40, 31)]), torch.amp.GradScaler("cpu", init_scale=2.0**126, growth_interval=1)
    ddp, _ = hooked(model, TOPK, scaler=scaler)
    taken = [_scaled_step(ddp, scaler, {"p0": torch.full((40, 31), value)})[1] for value in (3.0, 0.0, 0.0)]
    assert taken == [True, False, True]


def taken_residuals_have_the_current_scale():
    model, scaler = Dictated(), torch.amp.GradScaler("cpu")
    ddp, state = hooked(model, TOPK, scaler=scaler)
    _scaled_step(ddp, scaler, drawn(model, 0))
    before = residuals(state)
    _scaled_step(ddp, scaler, _spoiled(drawn(model, 1), "p0", math.inf))
    assert_equal(state.take_residuals(), {name: tensor / 2 for name, tensor in before.items()})
    assert residuals(state) == {}
    found, _ = _scaled_step(ddp, scaler, {name: 0 * tensor for name, tensor in drawn(model, 2).items()})
    assert not any(tensor.any() for tensor in found.values())


class Network(nn.Module):
    """Its layers run in another order than that of their definition, so DDP's rebuild changes much."""

    def __init__(self):
        super().__init__()
        torch.manual_seed(0)
        self.layers = nn.ModuleList(nn.Linear(23, 23) for _ in range(6))

    def forward(self, step):
        x = torch.randn(5, 23, generator=torch.Generator().manual_seed(100 * step + dist.get_rank()))
        for index in (3, 0, 5, 1, 4, 2):
            x = self.layers[index](x).tanh()
        return x.square().mean()


def _through_a_file(saved):
    file = io.BytesIO()
    torch.save(saved, file)
    return torch.load(io.BytesIO(file.getvalue()), weights_only=torch.__version__ >= "2")


def _trained(kind, spec, stops, ddp_options, scaled=False, **options):
    """The weights and residuals after 5 steps of a training that is saved and started anew at each of `stops`."""
    saved = None
    for first, end in zip([0, *stops], [*stops, 5], strict=True):
        model, scaler = kind(), torch.amp.GradScaler("cpu", growth_interval=2) if scaled else None
        ddp, state = hooked(model, spec, ddp_options, scaler=scaler, **options)
        parts = [model, state, *([scaler] if scaled else [])]
        for part, its in zip(parts, saved, strict=True) if saved else ():
            part.load_state_dict(its)
        for step in range(first, end):
            if scaled:
                _scaled_step(ddp, scaler, step)
            else:
                means(ddp, step)
                torch.optim.SGD(model.parameters(), lr=0.5).step()
        saved = _through_a_file([part.state_dict() for part in parts])
    return {**saved[0], **{f"residual of {name}": tensor for name, tensor in saved[1]["residuals"].items()}}


def _resumes(kind, spec, ddp_options=None, stops=([1], [3], [2, 3, 4]), **options):
    expected = _trained(kind, spec, [], ddp_options, **options)
    for stop in stops:
        assert_equal(_trained(kind, spec, stop, ddp_options, **options), expected, (spec, ddp_options, stop))


def a_resumed_training_has_the_same_bits():
    for spec in [TOPK, f"{TOPK},entries=compact", "qsgd", "dgc,density=0.05,warm_up=3"]:
        _resumes(Network, spec)
    _resumes(Network, TOPK, start=2)
    _resumes(Mixed, TOPK, {"process_group": group_for_sparse_gradients()}, stops=([1], [3]))


def resuming_with_other_options_of_ddp():
    for options in [{"static_graph": True}, {"find_unused_parameters": True}, {"gradient_as_bucket_view": True}]:
        _resumes(Network, TOPK, options, stops=([1], [2], [3]))


def resuming_with_a_scaler_or_a_list_of_caps():
    _resumes(Network, TOPK, scaled=True)
    caps = {"bucket_cap_mb": None, "bucket_cap_mb_list": [0.001, 0.005, 0.002]}
    _resumes(Network, TOPK, caps)
    _resumes(Network, TOPK, {**caps, "static_graph": True}, stops=([1], [3]))


def every_compressor_resumes():
    for spec in SPECS:
        _resumes(Network, spec, stops=([1], [3]))


def residuals_survive_another_plan():
    for carried in ("saved", "registered again"):
        model = Dictated()
        ddp, state = hooked(model, "onebit")
        owed = {name: torch.zeros_like(parameter) for name, parameter in model.named_parameters()}
        for step in range(5):
            if step == 2:
                assert len(state.buckets) == 12
                earlier = state
                del ddp
                gc.collect()
                if carried == "saved":
                    ddp, state = hooked(model, "onebit", {"bucket_cap_mb": 25})
                    state.load_state_dict(earlier.state_dict())
                else:
                    ddp = torch.nn.parallel.DistributedDataParallel(model)
                    ddp.register_comm_hook(state, compression_hook)
            gradients = drawn(model, step, rank=0)
            for name, mean in means(ddp, gradients).items():
                owed[name] += gradients[name] - mean
        assert len(state.buckets) <= 2
        assert_equal(residuals(state), owed, carried, tolerance=1e-4)


def loading_refuses_what_does_not_fit():
    model = Dictated()
    ddp, state = hooked(model, TOPK)
    means(ddp, drawn(model, 0))
    saved = state.state_dict()
    assert saved["format"] == "mergewise/compression/1"
    assert saved["compressor"] == "topk,density=0.05,memory=residual,messages=1"
    assert {name: tensor.shape for name, tensor in saved["residuals"].items()} == {
        name: parameter.shape for name, parameter in model.named_parameters()
    }
    droppable = [
        ({"compressor": "onebit"}, "with the compressor 'onebit'"),
        ({"ranks": 64}, "with 64 ranks"),
        ({"compressor": "topk,density=0.5"}, "density=0.5"),
        ({"rank": 63}, "by rank 63"),
        ({"compressor": f"{TOPK},entries=compact"}, "entries=compact"),
        ({"residuals": {"q": torch.ones(1)}}, "no such parameter"),
        ({"residuals": {"p0": torch.ones(3)}}, r"has the shape \[3\], expected the shape \[33, 31\]"),
    ]
    for change, message in [
        *droppable,
        ({"format": "mergewise/compression/2"}, "has the format"),
        ({"steps": None}, "no valid 'steps'"),
        ({"buckets": [["p0"], ["p0"]]}, "no valid 'buckets'"),
    ]:
        with raises(ValueError, message):
            state.load_state_dict({**saved, **change})
        assert_equal(residuals(state), saved["residuals"])
    with raises(ValueError, "has no 'format'"):
        state.load_state_dict(model.state_dict())
    for change, _ in droppable:
        state.load_state_dict({**saved, **change}, drop_residuals=True)
        assert (residuals(state), state.steps) == ({}, 1)


def names_do_not_depend_on_the_compiler():
    model = Dictated([(30, 5), (7,)])
    ddp = torch.nn.parallel.DistributedDataParallel(torch.compile(model, backend="eager"))
    state, hook = compression(torch.compile(ddp, backend="eager"), TOPK)
    ddp.register_comm_hook(state, hook)
    ddp(drawn(model, 0)).backward()
    assert sorted(residuals(state)) == ["p0", "p1"]


def a_model_with_the_hook_can_be_copied():
    model = Dictated()
    ddp, state = hooked(model, TOPK)
    means(ddp, drawn(model, 0))
    for copied in (copy.deepcopy(ddp).module, pickle.loads(pickle.dumps(ddp)).module, copy.deepcopy(model)):
        assert_equal(copied.state_dict(), model.state_dict())
        assert not any(parameter._backward_hooks for parameter in copied.parameters())
    with raises(CompressionError, "pickled or copied"):
        copy.deepcopy(state).state_dict()
    means(ddp, drawn(model, 1))


def _bytes_kept_by(state):
    seen, waiting, sizes = set(), [state], {}
    while waiting:
        found = waiting.pop()
        if id(found) in seen or callable(found) or isinstance(found, nn.Parameter):
            continue
        seen.add(id(found))
        if isinstance(found, torch.Tensor):
            sizes[found.untyped_storage().data_ptr()] = found.untyped_storage().nbytes()
        else:
            waiting += gc.get_referents(found)
    return sum(sizes.values())


def _collectives_that_do_nothing():
    future = torch.futures.Future()
    future.set_result([])
    done = mock.Mock(get_future=lambda: future)
    return mock.patch.multiple(dist, all_gather=lambda *_, **__: done, all_reduce=lambda *_, **__: done)


def later_steps_allocate_nothing_and_keep_only_residuals():
    elements = 3 * 200 * 500
    for spec, scaled, copies in [
        ("topk,density=0.001", False, 1),
        ("topk,density=0.001", True, 2),
        ("randk,density=0.001", True, 0),
        ("onebit", False, 1),
    ]:
        model, scaler = Dictated([(200, 500)] * 3), torch.amp.GradScaler("cpu") if scaled else None
        gradients = drawn(model, 0)
        ddp, state = hooked(model, spec, scaler=scaler)
        for _ in range(2):
            means(ddp, gradients, scaler)
        # On this thread the profiler also sees the callbacks. Gloo's own buffers are not the hook's.
        buckets = ddp.reducer._get_zeros_like_grad_buckets()
        for name in gradients:
            state._parameters.used[name] = None
        with _collectives_that_do_nothing(), torch.profiler.profile(profile_memory=True) as profile:
            for bucket in buckets:
                ddp.reducer._run_comm_hook(bucket).wait()
        allocated = [event.self_cpu_memory_usage for event in profile.events()]
        assert len(allocated) > 0 and max(allocated) <= 64, (spec, max(allocated))
        messages = 3 * (state.ranks + 1) * (200 * 500 // 8 + 16 if spec == "onebit" else 808)
        beyond_residuals = _bytes_kept_by(state) - 4 * elements * copies
        assert 0 <= beyond_residuals <= messages + 4096, (spec, beyond_residuals)
