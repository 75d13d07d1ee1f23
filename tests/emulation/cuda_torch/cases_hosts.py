# SPDX-License-Identifier: Apache-2.0
"""int8 and int4 on four GPUs that pose as two hosts, under DDP and HSDP."""

from unittest import mock

import gpus
import torch
import torch.distributed as dist
from cases_compression import SIZES, _assert_equal, _Dictated, _Training
from cases_quantized import _join
from mergewise_torch import compress_gradients
from mergewise_torch.quantized import Peers, QuantizedAllReduce, topology
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard


def _join_hosts(rank, hosts, backend="nccl", **options):
    rank.need_gpus(4)
    _join(rank, backend, **options)
    mock.patch.object(topology, "this_host", return_value=hosts[rank.index]).start()


def _needed_peers(index):
    """Returns the other rank of the host and the partner on the other host, for the hosts "aabb"."""
    return {index ^ 1, index ^ 2}


def give_the_bits_of_the_cpu_and_connect_only_the_needed_peers(rank):
    _join_hosts(rank, "aabb")
    group = dist.new_group(backend="gloo")
    for spec, options in [
        ("int8", {"scaled": True}),
        ("int4", {"dtype": torch.float16}),
        ("int8", {"dtype": torch.bfloat16}),
        ("int8", {"sizes": (3,)}),
    ]:
        gpu, cpu = _Training(rank, rank.gpu, spec, **options), _Training(rank, "cpu", spec, group=group, **options)
        for step in range(3):
            with gpus.expect_peers(_needed_peers(rank.index)):
                found = gpu.step(step, overflows=step == 1)
            assert bool(found.isfinite().all()) == (step != 1), (spec, step)
            _assert_equal(found, cpu.step(step, overflows=step == 1))
        assert gpu.state.topology == "hierarchical"


def never_wait_for_the_gpu(rank):
    _join_hosts(rank, "abba")
    gpus.load_kernels_lazily()
    training = _Training(rank, rank.gpu, "int8")
    for step in range(3):
        training.step(step)
    gradients = training.gradients(3)
    gpus.work(5)
    busy = gpus.stamp()
    training.backward(gradients)
    assert not busy.query()
    torch.cuda.synchronize()


def use_the_communicator_of_a_subgroup_that_has_had_no_collective(rank):
    _join_hosts(rank, "aabb")
    members = [1, 3]
    group, on_cpu = dist.new_group(members), dist.new_group(members, backend="gloo")
    if rank.index not in members:
        return
    values = torch.randn(999, generator=torch.Generator().manual_seed(rank.index))
    with mock.patch.object(topology, "this_host", return_value="a"):
        gpu, cpu = (
            QuantizedAllReduce(Peers(*where, "hierarchical"), 8, [999])
            for where in ((group, rank.gpu), (on_cpu, "cpu"))
        )
    with gpus.expect_peers({1 - group.rank()}):
        found = gpu.start(values.to(rank.gpu), seed=1, step=2).wait()
    _assert_equal(found.cpu(), cpu.start(values, seed=1, step=2).wait())


def _under_hsdp(rank, device, shape, spec):
    """Returns a function that takes a step and returns this rank's shards of the gradients, and the report."""
    model = _Dictated(SIZES)
    model.weights = torch.nn.ParameterList(torch.zeros(2, size, device=device) for size in SIZES)
    fully_shard(model, mesh=init_device_mesh(device.type, shape, mesh_dim_names=("replicate", "shard")))
    report = compress_gradients(model, spec) if spec else None

    def step(number):
        generator = torch.Generator().manual_seed(10 * number + rank.index)
        model.zero_grad()
        model([torch.randn(2, size, generator=generator).to(device) for size in SIZES]).backward()
        return torch.cat([weight.grad.to_local().cpu().flatten() for weight in model.weights])

    return step, report


def _compare_under_hsdp(rank):
    for shape, spec, peers, error in [((2, 2), "int8", {0, 1}, 0.05), ((4, 1), "int4", _needed_peers(rank.index), 0.5)]:
        (gpu, report), (cpu, _), (dense, _) = (
            _under_hsdp(rank, device, shape, its)
            for device, its in ((rank.gpu, spec), (torch.device("cpu"), spec), (torch.device("cpu"), None))
        )
        _assert_equal(gpu(0), cpu(0))
        with gpus.expect_peers(peers):
            found = gpu(1)
        _assert_equal(found, cpu(1))
        exact = dense(1)
        assert 0 < (found - exact).norm() < error * exact.norm() and report.lossy_steps == 2, report.text


def give_the_bits_of_the_cpu_under_hsdp(rank):
    _join_hosts(rank, "aabb", "cpu:gloo,cuda:nccl")
    _compare_under_hsdp(rank)


def give_the_bits_of_the_cpu_under_hsdp_with_split_communicators(rank):
    _join_hosts(rank, "aabb", "cpu:gloo,cuda:nccl", device_id=rank.gpu)
    _compare_under_hsdp(rank)
