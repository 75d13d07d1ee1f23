# SPDX-License-Identifier: Apache-2.0
"""Cases for forked_ranks.py: the order of the rounds, the topologies, and ranks that end early."""

import collections
import itertools
import os
import random
import threading
import time
from unittest import mock

import torch
import torch.distributed as dist
from compression_models import Dictated, assert_equal, drawn, hooked, means, raises
from forked_ranks import on_ranks
from mergewise_torch import CompressionError, compression
from mergewise_torch.quantized import Peers, QuantizedAllReduce, Topology, gloo, peers, simulated_all_reduce, transfer
from mergewise_torch.quantized.native import NativeKernels
from quantized_support import announce, on_hosts, reference, wait_for
from torch.nn.parallel import DistributedDataParallel

EQUAL = [(1024,)] * 8  # Each fills a bucket, so that a message of the wrong bucket would raise no error.
MIXED = [(33, 31), (7,), (1,), (300,), (2050,), (129,)]


def _before(kernel, action):
    original = getattr(NativeKernels, kernel)
    return mock.patch.object(NativeKernels, kernel, lambda *arguments, **more: (action(), original(*arguments, **more)))


def _trains_with_jitter(hosts):
    """The backward pass also has collectives of the user, as with SyncBatchNorm."""
    model, jitter, rank, sums = Dictated(EQUAL), random.Random(dist.get_rank()), dist.get_rank(), []

    def pause():
        time.sleep(jitter.uniform(0, 0.003))

    def own_collective(_gradient):
        pause()
        sums.append(torch.tensor([len(sums) + rank]))
        dist.all_reduce(sums[-1])

    for parameter in list(model.parameters())[::3]:
        parameter.register_hook(own_collective)
    ddp, state = hooked(model, "int8")
    with (
        on_hosts(hosts),
        _before("encode", pause),
        _before("reduce", pause),
        _before("decode", pause),
        mock.patch.object(transfer, "SMALLEST_PIECE", 50),
    ):
        found = [means(ddp, drawn(model, step)) for step in range(8)]
    for step, mean in enumerate(found):
        assert_equal(mean, reference(model, step, hosts=hosts), step)
    assert len(state.buckets) == len(EQUAL) and (state.steps, state.lossy_steps) == (8, 8)
    assert [int(one) for one in sums] == [sum(range(index, index + len(hosts))) for index in range(24)]
    return state


@on_ranks(1, 2, 3, 4)
def equal_buckets_with_jitter_give_the_reference():
    assert _trains_with_jitter([0] * dist.get_world_size()).topology == "flat"


@on_ranks(3)
def equal_buckets_with_jitter_give_the_reference_in_pieces_between_hosts():
    assert _trains_with_jitter("abc").topology == "flat"


@on_ranks(4)
def equal_buckets_with_jitter_give_the_reference_on_two_hosts():
    assert _trains_with_jitter("abab").topology == "hierarchical"


@on_ranks(4)
def the_bits_do_not_depend_on_the_plan_on_two_hosts_of_two_ranks():
    for bits, hosts, wanted in [
        (8, "aabb", "auto"),
        (4, "abba", "auto"),
        (4, "aabb", "flat"),
        (8, "aaaa", "hierarchical"),
    ]:
        expected, plans = reference(Dictated(MIXED), 1, bits=bits, hosts=hosts, wanted=wanted), set()
        for cap in (1e-6, 0.005, 25):
            ddp, state = hooked(Dictated(MIXED), f"int{bits}", {"bucket_cap_mb": cap}, topology=wanted)
            with on_hosts(hosts):
                found = [means(ddp, drawn(ddp.module, step)) for step in range(2)]
            assert_equal(found[1], expected, (bits, hosts, wanted, cap))
            plans.add(tuple(state.buckets))
        assert len(plans) > 1 and state.topology == ("flat" if wanted == "flat" else "hierarchical")


@on_ranks(4)
def buckets_smaller_than_the_number_of_ranks_as_sum_and_mean_on_both_transports():
    generator = torch.Generator().manual_seed(0)
    for hosts, is_gloo in [("aaaa", True), ("abab", True), ("aaaa", False), ("abba", False)]:
        with on_hosts(hosts), mock.patch.object(peers, "_uses_gloo", return_value=is_gloo):
            connected = Peers(None, "cpu")
        for sizes, mean in itertools.product([[1], [3], [0], [1, 0, 2], [129, 1], [999]], (True, False)):
            all_reduce = QuantizedAllReduce(connected, 4, sizes)
            gradients = torch.randn(4, sum(sizes), generator=generator)
            found = all_reduce.start(gradients[dist.get_rank()].clone(), seed=5, step=6, mean=mean).wait()
            assert torch.equal(
                found,
                simulated_all_reduce(
                    all_reduce.kernels, list(gradients), seed=5, step=6, topology=connected.topology, mean=mean
                ),
            ), (hosts, sizes)


@on_ranks(4)
def hosts_exchange_only_their_slices_and_their_ranks_the_gradients_own_type():
    hosts, rank, run = "aabb", dist.get_rank(), transfer.Transfer.run
    for dtype in (torch.float32, torch.float16):  # The Gloo of PyTorch 1.13 cannot broadcast bf16.
        sent = collections.Counter()

        def count(its, *arguments, sent=sent):
            for peer, part in its._sends:
                sent[hosts[peer] == hosts[rank], part.dtype] += part.numel() * part.element_size()
            return run(its, *arguments)

        ddp, state = hooked(Dictated([(128 * 64,)]).to(dtype), "int8")
        with on_hosts(hosts), mock.patch.object(transfer.Transfer, "run", count):
            assert_equal(means(ddp, drawn(ddp.module, 0)), reference(ddp.module, 0, hosts=hosts), dtype)
        # The two ranks of a host send 2 (H - 1) / H = 1 message between them.
        assert state.bytes_sent == 130 * 64
        assert sent == {
            (False, torch.uint8): 130 * 32,
            (True, torch.uint8): 130 * 32,
            (True, dtype): 128 * 32 * torch.finfo(dtype).bits // 8,
        }, sent


@on_ranks(5)
def collectives_on_a_subgroup_name_only_the_needed_peers_and_are_built_once():
    members, hosts, rank = [0, 1, 3, 4], "aa-bb", dist.get_rank()
    group = dist.new_group(members)
    if rank not in members:
        return
    with on_hosts(hosts), mock.patch.object(peers, "_uses_gloo", return_value=False):
        all_reduce = QuantizedAllReduce(Peers(group, "cpu"), 8, [999])
    gradients = torch.randn(4, 999, generator=torch.Generator().manual_seed(0))
    with mock.patch.object(dist, "batch_isend_irecv", wraps=dist.batch_isend_irecv) as batched:
        for step in range(2):
            found = all_reduce.start(gradients[group.rank()].clone(), seed=5, step=step).wait()
            assert torch.equal(
                found,
                simulated_all_reduce(
                    all_reduce.kernels, list(gradients), seed=5, step=step, topology=Topology.of("aabb")
                ),
            )
    batches = [call.args[0] for call in batched.call_args_list]
    neighbour, partner = {0: (1, 3), 1: (0, 4), 3: (4, 0), 4: (3, 1)}[rank]
    assert [[one.peer for one in batch] for batch in batches] == 2 * [
        [peer, peer] for peer in (neighbour, partner, partner, neighbour)
    ]
    assert all(first is second for first, second in zip(batches[1:4], batches[5:], strict=True))


@on_ranks(3)
def hosts_with_unequal_ranks_are_flat_or_rejected():
    with on_hosts("aab"):
        ddp, state = hooked(Dictated(MIXED), "int8")
        assert_equal(means(ddp, drawn(ddp.module, 0)), reference(ddp.module, 0))
        assert state.topology == "flat"
        ddp, state = hooked(Dictated(MIXED), "int8,topology=hierarchical")
        with raises((CompressionError, RuntimeError), "the hosts have from 1 to 2 ranks.*use topology=flat"):
            means(ddp, drawn(ddp.module, 0))
    assert state.steps == 0


@on_ranks(2)
def a_rank_that_cannot_connect_is_named_on_all():
    def fail_late(*arguments, connect=gloo.GlooMessages):
        transport = connect(*arguments)
        announce(f"connected {dist.get_rank()}")
        wait_for("connected 0", "connected 1")
        if dist.get_rank() == 1:
            raise RuntimeError("can't start new thread")
        return transport

    with mock.patch.object(peers, "GlooMessages", fail_late), raises(CompressionError, "rank 1 could not open"):
        Peers(None, "cpu")


@on_ranks(3)
def ranks_outside_of_the_group_call_nothing():
    members = [0, 2]
    group = dist.new_group(members)
    if dist.get_rank() in members:
        ddp, _ = hooked(Dictated(MIXED), "int8", {"process_group": group})
        for step in range(2):
            assert_equal(
                means(ddp, drawn(ddp.module, step)),
                reference(ddp.module, step, [drawn(ddp.module, step, rank) for rank in members]),
            )
    dist.barrier(dist.new_group())  # The ranks still agree on the name of their next group.


@on_ranks(2)
def neither_the_call_nor_the_backward_pass_waits_for_a_peer():
    ddp = DistributedDataParallel(Dictated(EQUAL), bucket_cap_mb=0.001)
    if dist.get_rank() == 1:
        wait_for("called")
    state, hook = compression(ddp, "int8")
    announce("called")

    def announcing(state, bucket):
        future = hook(state, bucket)
        if state.steps == 3 and bucket.is_last():
            announce("last bucket")
        return future

    ddp.register_comm_hook(state, announcing)
    for step in range(3):
        if step == 2 and dist.get_rank() == 1:
            wait_for("last bucket")
        assert_equal(means(ddp, drawn(ddp.module, step)), reference(ddp.module, step))


@on_ranks(3)
def a_host_has_one_piece_in_flight_and_ends_a_bucket_before_the_next():
    with on_hosts("abc"):
        connected, rank, events = Peers(None, "cpu"), dist.get_rank(), []
    real = connected.transport._gloo

    def noting(name):
        def start(tensors, peer, tag):
            work = getattr(real, name)(tensors, peer, tag)
            if tensors[0].dtype != torch.uint8:
                return work
            events.append(f"{name[0]}{(peer - rank) % 3}/{tag} ")
            return mock.Mock(wait=lambda: (work.wait(), name == "recv" and events.append("arrived ")))

        return start

    connected.transport._gloo = mock.Mock(wraps=real, send=noting("send"), recv=noting("recv"))
    size = 3 * 2 * transfer.SMALLEST_PIECE
    buckets = [QuantizedAllReduce(connected, 8, [size]) for _ in range(2)]
    with mock.patch.object(transfer.Pace, "update"):
        torch.futures.wait_all([bucket.start(torch.ones(size), seed=0, step=0) for bucket in buckets])
    rounds = "".join(2 * f"r{3 - turn}/{tag} s{turn}/{tag} arrived " for tag in (0, 1) for turn in (1, 2))
    assert "".join(events) == 2 * rounds, events


@on_ranks(3)
def the_hosts_cut_their_messages_alike_whatever_rates_they_measure():
    with on_hosts("abc"):
        connected = Peers(None, "cpu")
    all_reduce, jitter, sizes = QuantizedAllReduce(connected, 8, [30_000]), random.Random(dist.get_rank()), []
    gradients, update = torch.randn(3, 30_000, generator=torch.Generator().manual_seed(0)), transfer.Pace.update

    def at_random(pace, proposals, size, _seconds):
        update(pace, proposals, size, 1)
        pace.proposal = jitter.randrange(100, 15_000)

    with mock.patch.object(transfer.Pace, "update", at_random):
        for step in range(12):
            found = all_reduce.start(gradients[dist.get_rank()].clone(), seed=5, step=step).wait()
            assert torch.equal(found, simulated_all_reduce(all_reduce.kernels, list(gradients), seed=5, step=step))
            sizes.append(connected.transport._paces[0].piece_bytes)
    assert len(set(sizes)) == len(sizes)


@on_ranks(1)
def the_pieces_grow_until_they_fill_a_fast_or_a_long_link():
    size = 1 << 28
    for bytes_per_second, round_trip in itertools.product((1.25e6, 12.5e6, 125e6, 1.25e9), (1e-4, 0.04)):
        pace = transfer.Pace(round_trip)
        for _ in range(60):
            # A piece takes its own time and a round trip.
            on_link = pace.piece_bytes / bytes_per_second
            each = on_link + round_trip
            pace.update([0], size, size / pace.piece_bytes * each)
        longest = max(transfer.PIECE_SECONDS, 24 * round_trip, transfer.SMALLEST_PIECE / bytes_per_second)
        assert on_link >= 0.95 * each and on_link <= 1.01 * longest, (bytes_per_second, round_trip, on_link, each)


def _survives(hosts):
    """The survivors stay until all of them have raised, so that none is woken by the end of another."""
    ddp, _ = hooked(Dictated(EQUAL), "int8")
    with on_hosts(hosts):
        for step in range(3):
            means(ddp, drawn(ddp.module, step))
    dist.barrier()
    *survivors, last = range(len(hosts))
    with (
        _before("reduce", lambda: dist.get_rank() == last and os._exit(0)),
        raises(RuntimeError, "the quantized all-reduce failed, perhaps because another rank has ended"),
    ):
        means(ddp, drawn(ddp.module, 3))
    announce(f"raised {dist.get_rank()}")
    wait_for(*(f"raised {rank}" for rank in survivors))
    return ddp


@on_ranks(3, ends_like_a_script=True)
def a_rank_that_dies_between_the_rounds_raises_on_the_others():
    return _survives("aaa")


@on_ranks(4, ends_like_a_script=True)
def a_rank_that_dies_between_the_rounds_raises_on_those_that_never_talk_to_it():
    return _survives("aabb")


@on_ranks(2, ends_like_a_script=True)
def a_script_ends_after_its_last_step():
    ddp, _ = hooked(Dictated(EQUAL), "int4")
    for step in range(3):
        means(ddp, drawn(ddp.module, step))
    return ddp


@on_ranks(2, ends_like_a_script=True)
def a_script_ends_with_an_all_reduce_that_its_peer_never_joins():
    all_reduce = QuantizedAllReduce(Peers(None, "cpu"), 8, [1000])
    if dist.get_rank() == 0:
        return all_reduce, all_reduce.start(torch.ones(1000), seed=0, step=0)
    with raises(RuntimeError, ""):
        dist.barrier()  # It fails once the other process has ended.
    return all_reduce


@on_ranks(2)
def the_threads_end_with_their_last_user():
    all_reduce = QuantizedAllReduce(Peers(None, "cpu"), 8, [1000])
    all_reduce.start(torch.ones(1000), seed=0, step=0).wait()
    threads = [thread for thread in threading.enumerate() if thread.name == "mergewise-rounds"]
    del all_reduce
    for thread in threads:
        thread.join()
    assert threads
