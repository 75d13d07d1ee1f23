# SPDX-License-Identifier: Apache-2.0
"""Cases for forked_ranks.py: int8 and int4 in a training, with its state, and under tune()."""

import contextlib
import copy
import io
import math
import os
from unittest import mock

import torch
import torch.distributed as dist
from compression_models import (
    Dictated,
    assert_equal,
    assert_same_on_all_ranks,
    drawn,
    hooked,
    means,
    our_warnings,
    raises,
)
from forked_ranks import on_ranks
from mergewise_torch import CompressionError, compression, tune
from mergewise_torch.compressing import footprint
from mergewise_torch.kernels import library
from mergewise_torch.quantized import PortableKernels, Topology, checksum_of, nccl_memory
from mergewise_torch.tuning import compressed, compression_costs, search
from quantized_support import on_hosts, reference
from torch.nn.parallel import DistributedDataParallel

SHAPES = [(33, 31), (7,), (1100,), (2050,), (129,)]


def _train(ddp, steps):
    for step in steps:
        means(ddp, drawn(ddp.module, step))
        with torch.no_grad():
            for parameter in ddp.parameters():
                parameter -= parameter.grad
    return copy.deepcopy(ddp.module.state_dict())


@on_ranks(2)
def a_scaler_clipping_and_accumulation_need_no_argument_and_raise_no_warning():
    model, scaler = Dictated(SHAPES), torch.amp.GradScaler("cpu", init_scale=1024.0)
    checksum, optimizer = checksum_of(model.parameters()), torch.optim.SGD(model.parameters(), lr=1)
    with our_warnings() as warned:
        ddp, state = hooked(model, "int8")
        for step in range(5):
            scale, before = scaler.get_scale(), copy.deepcopy(model.state_dict())
            first, second = drawn(model, step), drawn(model, step + 50)
            if step == 2 and dist.get_rank() == 1:
                first["p3"][700] = math.inf
            with ddp.no_sync():
                scaler.scale(ddp(first)).backward()
            scaler.scale(ddp(second)).backward()
            state.state_dict()
            if step != 2:
                sums = [
                    {
                        name: scale * (one + drawn(model, step + 50, rank)[name])
                        for name, one in drawn(model, step, rank).items()
                    }
                    for rank in (0, 1)
                ]
                assert_equal(
                    {name: parameter.grad for name, parameter in model.named_parameters()},
                    reference(model, step, sums, checksum=checksum),
                    step,
                )
            scaler.unscale_(optimizer)
            torch.nn.utils.clip_grad_norm_(model.parameters(), 0.01)
            scaler.step(optimizer)
            scaler.update()
            optimizer.zero_grad()
            assert torch.equal(model.p0, before["p0"]) == (step == 2)
    assert not warned and scaler.get_scale() == 512 and state.steps == 5
    assert_same_on_all_ranks(model.state_dict())


@on_ranks(3)
def unused_parameters_and_join_need_no_argument():
    def given(step, rank):
        """The ranks have 1, 2 and 5 batches. Nobody uses p1, and only rank 2 uses p2."""
        unused = ("p1",) if rank == 2 else ("p1", "p2")
        return {name: one for name, one in drawn(model, step, rank).items() if name not in unused and step <= rank**2}

    model = Dictated(SHAPES)
    ddp, state = hooked(model, "int4", {"find_unused_parameters": True})
    with ddp.join():
        found = [means(ddp, given(step, dist.get_rank())) for step in range(dist.get_rank() ** 2 + 1)]
    for step, mean in enumerate(found):
        expected = reference(model, step, [given(step, rank) for rank in range(3)], bits=4)
        assert not expected.pop("p1").any()
        assert_equal(mean, expected, step)
    assert state.steps == 5


@on_ranks(2)
def other_options_of_ddp_change_no_bit():
    for options in ({"static_graph": True}, {"gradient_as_bucket_view": True}):
        ddp, state = hooked(Dictated(SHAPES), "int8", options, seed=2**40 + 9)
        for step in range(4):
            assert_equal(means(ddp, drawn(ddp.module, step)), reference(ddp.module, step, seed=str(2**40 + 9)), options)
        assert state.steps == 4


@on_ranks(2)
def gradients_of_16_bits_stay_finite_and_those_of_64_exact():
    for dtype in (torch.float16, torch.bfloat16, torch.float64)[:: 1 if torch.__version__ >= "2.1" else 2]:
        ddp, _ = hooked(Dictated(SHAPES).to(dtype), "int8")
        model = ddp.module
        exact = {name: (one + drawn(model, 0, 1)[name]) / 2 for name, one in drawn(model, 0, 0).items()}
        assert_equal(means(ddp, drawn(model, 0)), exact if dtype == torch.float64 else reference(model, 0), dtype)
        largest = {name: torch.full_like(one, torch.finfo(dtype).max) for name, one in exact.items()}
        assert all(mean.isfinite().all() for mean in means(ddp, largest).values()), dtype
        assert means(ddp, {**largest, "p1": math.inf * largest["p1"]})["p1"].isfinite().sum() == 0


@on_ranks(2)
def the_first_ranks_starting_weights_seed_the_draws():
    def first_mean(weight):
        ddp, _ = hooked(Dictated(SHAPES), "int8")
        torch.nn.init.constant_(ddp.module.p1, weight)  # A checkpoint may be loaded after the call.
        return means(ddp, drawn(ddp.module, 0))["p3"]

    assert torch.equal(first_mean(1.0), first_mean(1.0 + dist.get_rank()))
    assert not torch.equal(first_mean(1.0), first_mean(2.0))


@on_ranks(3)
def the_first_ranks_state_resumes_all_bit_for_bit():
    """The dense steps before `start` add in an order that depends on the buckets."""
    for start in (0, 3):
        whole, state = hooked(Dictated(SHAPES), "int8", start=start)
        saved = []
        for step in range(5):
            saved.append(copy.deepcopy([whole.module.state_dict(), state.state_dict()]))
            expected = _train(whole, [step])
        dist.broadcast_object_list(saved, 0)
        counters = state.steps, state.lossy_steps, state.bytes_sent
        for step, (ddp, its) in [
            (2, hooked(Dictated(SHAPES), "int8", start=start)),
            (4, (whole, state)),
            (0, (whole, state)),
        ]:
            ddp.module.load_state_dict(saved[step][0])
            its.load_state_dict(saved[step][1])
            assert_equal(_train(ddp, range(step, 5)), expected, (start, step))
            assert (its.steps, its.lossy_steps) == counters[:2] == (5, 5 - start)
        assert state.bytes_sent == counters[2]


@on_ranks(3)
def a_distributed_checkpoint_of_two_ranks_loads_on_three():
    from torch.distributed import checkpoint

    two, checksum = dist.new_group([0, 1]), checksum_of(Dictated(SHAPES).parameters())
    if dist.get_rank() < 2:
        ddp, state = hooked(Dictated(SHAPES), "int8", {"process_group": two})
        _train(ddp, range(2))
        checkpoint.save({"model": ddp.module, "hook": state}, checkpoint_id="saved", process_group=two)
    dist.barrier()
    ddp, state = hooked(Dictated(SHAPES), "int8")
    checkpoint.load({"model": ddp.module, "hook": state}, checkpoint_id="saved")
    assert_equal(means(ddp, drawn(ddp.module, 2)), reference(ddp.module, 2, checksum=checksum))


@on_ranks(2)
def states_and_ranks_that_do_not_fit_are_rejected():
    ddp, state = hooked(Dictated(SHAPES), "int8")
    other = compression(ddp, "topk")[0].state_dict()
    with raises(ValueError, "saved with the compressor 'topk"):
        state.load_state_dict(other)
    with raises(ValueError, "no valid 'checksum'"):
        state.load_state_dict({**state.state_dict(), "checksum": -1})
    state.load_state_dict(other, drop_residuals=True)
    state.load_state_dict({**state.state_dict(), "checksum": dist.get_rank()})
    assert "the checksum of the starting weights is 0 on rank 0 and 1 on rank 1" in state.check_ranks()
    for what, specs in [
        ("the compressor", ("int8", "int4")),
        ("the compressor", ("topk", "int8")),
        ("seed", ("int8", "int8,seed=1")),
        ("topology", ("int8", "int8,topology=flat")),
    ]:
        ddp, state = hooked(Dictated(SHAPES), specs[dist.get_rank()])
        with raises((CompressionError, RuntimeError), f"hooks differ, as {what} is"):
            means(ddp, drawn(ddp.module, 0))
        assert state.steps == state.bytes_sent == 0


@on_ranks(2)
def a_rank_without_kernels_says_so_once_and_gets_the_same_bits():
    refused = mock.patch.object(library, "check_device", side_effect=CompressionError("the GPU is too old"))
    with (
        refused if dist.get_rank() == 1 else contextlib.nullcontext(),
        our_warnings() as warned,
        mock.patch.object(PortableKernels, "_reduce", autospec=True, side_effect=PortableKernels._reduce) as ran,
    ):
        ddp, _ = hooked(Dictated(SHAPES), "int4")
        found = [means(ddp, drawn(ddp.module, step)) for step in range(2)]
    assert len(warned) == ran.called == dist.get_rank()
    assert all("plain PyTorch operations" in text and text.endswith("the GPU is too old") for text in warned)
    assert_equal(found[1], reference(ddp.module, 1, bits=4))


@on_ranks(2)
def the_hook_holds_the_bytes_that_it_states():
    for wanted, dtype in [("flat", torch.float32), ("hierarchical", torch.float16)]:
        ddp, state = hooked(Dictated([(128 * 512,)] * 2).to(dtype), "int8", topology=wanted)
        _train(ddp, range(2))
        held = sum(
            tensor.numel() * tensor.element_size()
            for _, exchange in state._exchanges.values()
            for tensor in vars(exchange._all_reduce._buffers).values()
        )
        stated = footprint.hook_bytes(
            state.settings,
            [[parameter] for parameter in ddp.parameters()],
            2,
            scaled=False,
            topology=Topology.of("aa", wanted),
        )
        assert held == stated.held < stated.peak, (wanted, held, stated)


def _tuned(spec, rounds_ns_per_byte, steps=40, dense_ns_per_byte=1e6):
    """The real measurements are made and then replaced. A dense byte takes 1 ms, and a compressed step half as long."""
    advance, all_reduce = search.Search.advance, search.all_reduce_costs
    collective = compression_costs.collective_costs

    def noting(self, steps):
        self.asked = advance(self, steps)
        return self.asked

    def dictated(measure, ns_per_byte):
        return lambda *arguments, **options: {
            name: [(size, ns_per_byte * size) for size, _ in points]
            for name, points in measure(*arguments, **options).items()
        }

    model, said = Dictated(SHAPES), io.StringIO()
    with (
        mock.patch.multiple(
            search.Search,
            advance=noting,
            timings=lambda self: [search.Timing(5e5 if candidate else 1e6, 1e5) for candidate in self.asked],
        ),
        mock.patch.multiple(search, PLANNER_WAIT=100, all_reduce_costs=dictated(all_reduce, dense_ns_per_byte)),
        mock.patch.object(compression_costs, "collective_costs", dictated(collective, rounds_ns_per_byte)),
        contextlib.redirect_stdout(said),
    ):
        tuning, ddp = tune(model, compress=spec, steps=steps), DistributedDataParallel(model)
        with torch.autocast("cpu", torch.float16):
            found = [means(ddp, drawn(model, step)) for step in range(steps + 2)]
    assert tuning.done
    return tuning, model, found


@on_ranks(4)
def tune_changes_no_bit_by_its_plans_on_two_hosts():
    with on_hosts("aabb"):
        tuning, model, found = _tuned("int8", 2.5e5)
    assert tuning.compressed and tuning.lossy_steps > 10, tuning.text
    dense = tuning.steps - tuning.lossy_steps
    for step in range(0, tuning.lossy_steps, 3):
        gradients = [drawn(model, dense + step, rank) for rank in range(4)]
        assert_equal(found[dense + step], reference(model, step, gradients, hosts="aabb"), step)


@on_ranks(2)
def tune_stays_dense_if_the_rounds_are_slow():
    tuning, _, _ = _tuned("int4", 2e6)
    assert not tuning.compressed and tuning.lossy_steps == 0
    assert dist.get_rank() > 0 or "the measured costs predict" in tuning.text, tuning.text


@on_ranks(3)
def tune_searches_dense_buckets_if_the_topology_is_impossible():
    with on_hosts("aab"), mock.patch.object(compressed, "with_compression") as measured:
        tuning, _, _ = _tuned("int8,topology=hierarchical", 1, steps=24)
    assert not tuning.compressed and not measured.called
    assert dist.get_rank() > 0 or "No step is compressed: the hosts have from 1 to 2 ranks" in tuning.text, tuning.text


@on_ranks(2)
def tune_opens_no_connection_if_even_a_free_exchange_would_not_gain():
    with mock.patch.object(compression_costs, "Peers") as connected:
        tuning, _, _ = _tuned("int8", 1e-9, steps=24, dense_ns_per_byte=1e-4)
    assert not connected.called and tuning.lossy_steps == 0
    assert dist.get_rank() > 0 or "even with an exchange that costs nothing" in tuning.text, tuning.text


@on_ranks(1)
def nccls_buffers_follow_the_peers_their_links_and_the_limit_of_channels():
    def gigabytes(hosts, visible=8, is_linked=True, **environment):
        with (
            mock.patch.object(torch.cuda, "device_count", return_value=visible),
            mock.patch.object(torch.cuda, "can_device_access_peer", return_value=is_linked),
            mock.patch.dict(os.environ, environment),
        ):
            return round(nccl_memory.connection_bytes(list(hosts), 0, torch.device("cuda", 0)) / 1e9, 1)

    assert gigabytes("a" * 8) == gigabytes("a" * 8, visible=1, is_linked=False) == 2.8
    assert (gigabytes("ab" * 8), gigabytes("abcd"), gigabytes("a" * 8, is_linked=False)) == (2.9, 0.1, 0.4)
    assert gigabytes("a" * 8, NCCL_MAX_P2P_NCHANNELS="2") == 0.2
