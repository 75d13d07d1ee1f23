# SPDX-License-Identifier: Apache-2.0
"""Runs the unchanged binary against the real NCCL, on the hollow GPUs of tests/emulation/hollow."""

import itertools
import json
import re
import subprocess

import pytest
from hollow import OTHER_NCCL, gpu_variables
from needs import BUILD, skip_or_fail
from processes import kill_a_rank, lines_until
from strategy_ids import REPLAYABLE

HOLLOW = BUILD / "hollow"
COST = {"model": "linear", "a_ns": 20e3, "b_ns_per_byte": 0.01}
HALVES = {"dear", "deferred_gather", "megatron"}
STRATEGIES = [*sorted(REPLAYABLE - {"megatron"}), {"megatron": {"distributed_optimizer": True, "bucket_size": 300000}}]


class HollowMachine:
    """Runs the real binary in the directory of an emulated machine, whose result it then has."""

    def __init__(self, machine):
        self.machine, self.directory = machine, machine.directory
        machine.program = BUILD / "bin/mergewise"
        # Three of these sizes are no multiple of any number of ranks.
        tensors = [
            {"name": f"layer{index}.weight", "bytes": size, "backward_ns": 2e5, "forward_ns": 3e5}
            for index, size in enumerate([4004, 32 << 20, 1200004, 52, 2 << 20])
        ]
        model = {"name": "small", "forward_ns": 1.5e6, "tensors": tensors}
        (self.directory / "model.json").write_text(json.dumps({"schema": "mergewise/model/1", **model}))
        (self.directory / "profile.json").write_text(
            json.dumps(
                {
                    "schema": "mergewise/profile/1",
                    **model,
                    **dict.fromkeys(("all_reduce", "all_gather", "all_to_all", "reduce_scatter"), COST),
                    "compressors": {name: {"compress": COST, "decompress": COST} for name in ("int8", "topk")},
                }
            )
        )

    def variables(self, gpus, nvswitch=False):
        return (
            gpu_variables(BUILD, self.directory, gpus, 90 if nvswitch else 89)
            | OTHER_NCCL
            | {"NCCL_CHECK_POINTERS": "1", "HOLLOW_CALLS": "."}
        )

    def run(self, *arguments, gpus=2, nvswitch=False, **keys):
        defaults = {"ranks": [gpus], "workloads": [{"profile": "profile.json"}], "search": "model"}
        output = self.machine.run(*arguments, **defaults | self.variables(gpus, nvswitch) | keys)
        if not keys.get("status"):
            check_ranks_agree([self.calls(rank) for rank in range(gpus)])
        return output

    def calls(self, rank):
        """Each call is a name, a count, a type, and a root or peer. A launch or a wait has only its thread blocks."""
        lines = (self.directory / f"calls.{rank}").read_text().splitlines()
        return [(name, *map(int, numbers)) for name, *numbers in map(str.split, lines)]

    def most_blocks(self):
        return max(call[1] for call in self.calls(0) if call[0] == "launch")

    def names(self):
        return {call[0] for call in self.calls(0)} - {"launch", "wait"}

    def cases(self):
        return self.machine.result()["cases"]


def check_ranks_agree(calls):
    """Real GPUs would hang where this fails."""
    collectives = [[call for call in own if call[0] not in ("launch", "wait", "ncclSend", "ncclRecv")] for own in calls]
    assert collectives[0] or any(call[0] == "ncclSend" for call in calls[0])
    for rank, own in enumerate(calls):
        assert collectives[rank] == collectives[0], f"rank {rank} issued other collectives than rank 0"
        for peer, other in enumerate(calls):
            assert [call[1:3] for call in own if call[0] == "ncclSend" and call[3] == peer] == [
                call[1:3] for call in other if call[0] == "ncclRecv" and call[3] == rank
            ], (rank, peer)


@pytest.fixture
def hollow(version, machine):
    assert (HOLLOW / "libnvidia-ml.so.1").exists(), "run ci/build.sh release emulated"
    return HollowMachine(machine)


def test_a_rank_that_skips_a_collective_or_a_receive_is_noticed():
    whole = [("ncclAllReduce", 8, 7, -1), ("ncclAllReduce", 4, 7, -1)]
    for calls in ([whole, whole[1:]], [whole, whole[::-1]], [[*whole, ("ncclSend", 8, 1, 1)], whole]):
        with pytest.raises(AssertionError):
            check_ranks_agree(calls)


@pytest.mark.parametrize(("gpus", "keys"), [(2, {}), (3, {"graphs": True}), (8, {})], ids=["2", "3 in graphs", "8"])
def test_every_kind_of_plan_runs(hollow, gpus, keys):
    order = 'ordered=echo \'{"groups": [1, 3, 5], "order": [1, 2, 0]}\''
    hollow.run("--strategy-command", order, gpus=gpus, strategies=STRATEGIES, **keys)
    assert {case["strategy"] for case in hollow.cases() if case["status"] == "ok"} == {*REPLAYABLE, "ordered"}
    assert hollow.names() == {"ncclAllReduce", "ncclReduceScatter", "ncclAllGather"}


def test_compressed_gradients_are_exchanged(hollow):
    hollow.run(gpus=3, strategies=["wfbp", "single"], compressors=["topk", "int8"])
    assert [case["status"] for case in hollow.cases()] == ["ok"] * 4
    assert hollow.names() >= {"ncclAllGather", "ncclSend", "ncclRecv"}


@pytest.mark.parametrize(
    ("nccl", "halves"),
    [
        ({"uneven_shards": "padded"}, {"ncclReduceScatter", "ncclAllGather"}),
        ({"uneven_shards": "grouped"}, {"ncclReduce", "ncclBroadcast"}),
        ({"merge": "group_call"}, {"ncclReduce", "ncclBroadcast"}),
    ],
    ids=str,
)
def test_uneven_shards_are_sent_as_the_config_says(hollow, nccl, halves):
    hollow.run(gpus=3, strategies=["dear"], nccl=nccl)
    assert hollow.names() >= halves and ("ncclReduce" in hollow.names()) == ("ncclReduce" in halves)


@pytest.mark.parametrize("policy", ["default", "efficiency", "zero"])
def test_buffers_are_registered_under_every_policy(hollow, version, policy):
    keys = {"strategies": ["ddp", "dear"], "nccl": {"register_buffers": True, "cta_policy": policy}, "nvswitch": True}
    if version < (2, 28) and policy != "default":
        assert "needs NCCL 2.28" in hollow.run(status=2, **keys)
        return
    output = hollow.run(NCCL_DEBUG="INFO", NCCL_DEBUG_SUBSYS="INIT,ENV", **keys)
    for case in hollow.cases():
        if version < (2, 20):  # It gives no handle on these GPUs, which the case must admit.
            assert ", 0 of " in case["communicator"] and "register_buffers not used" in case["not_used"]
        else:
            way = "as windows" if version >= (2, 28) else "by ncclCommRegister"
            assert f"buffers registered {way}" in case["communicator"]
    if policy != "default":
        assert f"Comm config CTA policy flags set to {1 if policy == 'efficiency' else 2}" in output


def test_nccl_reads_the_limits_of_ctas_from_our_config(hollow):
    output = hollow.run(nccl={"min_ctas": 3, "max_ctas": 4}, NCCL_DEBUG="INFO", NCCL_DEBUG_SUBSYS="ENV")
    assert "Comm config Min CTAs set to 3" in output and "Comm config Max CTAs set to 4" in output
    assert 3 <= hollow.most_blocks() <= 4


@pytest.mark.parametrize(("compressor", "most"), [("none", 5), ("int8", 8)])
def test_a_case_claims_only_a_limit_of_ctas_that_holds(hollow, version, compressor, most):
    hollow.run(gpus=4, nvswitch=True, strategies=["single"], compressors=[compressor], nccl={"max_ctas": 5})
    assert "at most 8 CTAs (5 outside all-to-alls)" in hollow.cases()[0]["communicator"]
    assert hollow.most_blocks() <= most
    # Later versions give these sends fewer channels.
    assert hollow.most_blocks() > 5 or compressor == "none" or version >= (2, 29)


def test_a_slowed_link_waits_behind_the_real_collective(hollow):
    hollow.run(workloads=[{"file": "model.json", "comm_ratio": 1}], strategies=["single"], min_backward="50ms")
    (case,) = hollow.cases()
    assert case["workload"]["slowed_link"]["factor"] > 10
    # A wait never ends early, so this holds on a machine of any speed.
    assert case["breakdown"]["busy_ns"] > 40e6 and 40e6 < case["slowed_by_ns"] <= case["collectives_ns"]


@pytest.mark.parametrize(("nvswitch", "keys"), [(False, {}), (True, {}), (True, {"graphs": True})], ids=str)
def test_a_wait_holds_two_blocks_whatever_its_collective_takes(hollow, nvswitch, keys):
    hollow.run(
        workloads=[{"file": "model.json", "comm_ratio": 1}],
        strategies=["wfbp"],
        min_backward="50ms",
        nvswitch=nvswitch,
        **keys,
    )
    launches = [call for call in hollow.calls(0) if call[0] in ("launch", "wait")]
    blocks = {(before[1], call[1]) for before, call in itertools.pairwise(launches) if call[0] == "wait"}
    assert len(blocks) > 1, "small collectives take fewer blocks"
    assert {wait for _, wait in blocks} == {2}


def test_half_weights_are_gathered_in_their_type_on_a_slowed_link(hollow):
    strategies = [{"megatron": {"distributed_optimizer": True, "param_dtype": dtype}} for dtype in ("fp32", "bf16")]
    hollow.run(workloads=[{"file": "model.json", "comm_ratio": 1}], strategies=strategies, min_backward="50ms")
    full, half = hollow.cases()
    assert half["slowed_by_ns"] == pytest.approx(0.75 * full["slowed_by_ns"], rel=0.02)
    assert len({call[2] for call in hollow.calls(0) if call[0] == "ncclAllGather"}) >= 2


def test_nvidias_recipe_takes_only_the_links_kernel_for_communication(version):
    """It counts the kernels whose names start with nccl."""
    kernels = set(re.findall(rb"\d([a-z_]+_kernel)[EI]", (BUILD / "lib/mergewise_gpu.so").read_bytes()))
    assert {name for name in kernels if name.startswith(b"nccl")} == {b"nccl_mergewise_occupy_kernel"}
    assert b"hold_kernel" in kernels


def test_a_killed_rank_is_named_and_what_was_measured_is_kept(hollow):
    machine = hollow.machine
    config = machine.config(
        ranks=[3], workloads=[{"profile": "profile.json"}], iterations={"block": 2, "max": 100000, "target": 1e-9}
    )
    process = machine.start(machine.program, "run", config, "--out", ".", **hollow.variables(3))
    lines_until(process, "measuring")
    kill_a_rank(process, 3, 1)
    assert [case["status"] for case in hollow.cases()] == ["partial"]


@pytest.mark.parametrize(("nvswitch", "path"), [(False, "SHM"), (True, "P2P")])
def test_the_log_and_the_profiler_are_read_as_nccl_writes_them(hollow, version, nvswitch, path):
    output = hollow.run(strategies=["single"], nvswitch=nvswitch, NCCL_ALGO="Ring", NCCL_PROTO="Simple")
    environment = hollow.machine.result()["environment"]
    assert environment["gpu"]["libraries"]["nccl"] == ".".join(map(str, version)) and "NCCL INFO" not in output
    assert environment["nccl_transport"] == {"network": "Socket", "paths": [path]}
    chosen = {
        (choice["count"], choice["type"], choice["algorithm"], choice["protocol"], choice["ranks"])
        for choice in environment["nccl_choices"]
        if choice["collective"] == "AllReduce"
    }
    largest = max(call[1] for call in hollow.calls(0) if call[0] == "ncclAllReduce")
    assert ((largest, "ncclFloat32", "RING", "SIMPLE", 2) in chosen) if version >= (2, 28) else not chosen


@pytest.mark.parametrize("workload", [{"profile": "profile.json"}, {"file": "model.json"}], ids=str)
def test_an_algorithm_without_halves_skips_only_their_cases(hollow, version, workload):
    hollow.run(
        workloads=[workload],
        strategies=STRATEGIES,
        compressors=["none", "topk"],
        NCCL_ALGO="Tree",
        strategies_by_compressor={"topk": ["ddp"]},
    )
    skipped = {
        (case["strategy"], case["compressor"] != "none"): case["reason"]
        for case in hollow.cases()
        if case["status"] != "ok"
    }
    # An older NCCL falls back to the ring.
    assert set(skipped) == ({*((name, False) for name in HALVES), ("ddp", True)} if version >= (2, 24) else set())
    assert all("NCCL_ALGO=Tree leaves NCCL no algorithm" in reason for reason in skipped.values())


@pytest.mark.parametrize("site", [{}, {"NCCL_HOSTID": "node7"}], ids=str)
def test_two_ranks_share_a_gpu_as_in_the_selftest(hollow, site):
    keys = {"ranks": [2], "workloads": [{"profile": "profile.json"}], "compressors": ["none", "topk", "int8"]}
    keys |= {"nccl": {"max_ctas": 2}} | hollow.variables(1, nvswitch=True) | site
    assert "ranks 0, 1 use the same GPU" in hollow.machine.run(status=3, **keys)
    hollow.machine.run(NCCL_MULTI_RANK_GPU_ENABLE="1", **keys)
    assert [(case["status"], "shared_gpu" in case["flags"]) for case in hollow.cases()] == [("ok", True)] * 3
    assert hollow.machine.result()["environment"]["nccl_transport"] == {"network": "Socket", "paths": ["NET"]}


# Starts two hosts with two GPUs each, between which NCCL takes its sockets.
ON_TWO_HOSTS = """
for rank in 0 1 2 3; do
  RANK=$rank WORLD_SIZE=4 LOCAL_RANK=$rank SLURMD_NODENAME=n$((rank / 2)) NCCL_HOSTID=n$((rank / 2)) \\
    "$@" --rendezvous file:. --address 127.0.0.1 &
done
wait
"""


def test_check_connects_every_adapter_and_all_ranks_of_two_hosts(hollow):
    cluster = {"gpus_per_node": 2, "network": {"gbps": 100}, "node": {"gbps": 100}}
    (hollow.directory / "lab.yaml").write_text(json.dumps(cluster))
    check = (hollow.machine.program, "check", "--device", "cuda", "--cluster", "./lab.yaml", "--budget", "10m")
    said = " ".join(hollow.machine.call("sh", "-c", ON_TWO_HOSTS, "sh", *check, **hollow.variables(4)).split())
    assert "2 pairs of ranks on neighboring hosts exchanged data" in said and "Verdict" in said, said
    assert all("ncclAllGather" in {call[0] for call in hollow.calls(rank)} for rank in range(4))


def test_leave_to_share_a_gpu_slows_no_ranks_that_have_their_own(hollow):
    hollow.run(strategies=["single"], nvswitch=True, NCCL_MULTI_RANK_GPU_ENABLE="1")
    assert hollow.machine.result()["environment"]["nccl_transport"]["paths"] == ["P2P"]


def test_a_variable_that_unblocks_the_communicator_is_named(hollow):
    output = hollow.run(status=3, NCCL_COMM_BLOCKING="0")
    assert "NCCL_COMM_BLOCKING=0" in output and not (hollow.directory / "calls.0").exists()


def test_a_small_shared_memory_gets_the_flag_of_a_container(hollow):
    private = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs -o size=1m none /dev/shm && exec "$@"', "sh"]
    if subprocess.run([*private, "true"], capture_output=True, check=False).returncode != 0:
        skip_or_fail("a /dev/shm of its own needs root and mount namespaces")
    machine = hollow.machine
    config = machine.config(ranks=[2], workloads=[{"profile": "profile.json"}])
    output = machine.call(
        *private, machine.program, "run", config, status=3, NCCL_CUMEM_HOST_ENABLE="0", **hollow.variables(2)
    )
    assert "--shm-size" in output


def test_the_mock_answers_odd_calls_as_nccl_does(hollow, version):
    def codes(program, **variables):
        return dict(re.findall(r"(?m)^([^:]+): (\d)$", hollow.machine.call(HOLLOW / program, **variables)))

    real = codes("odd_calls_real", **hollow.variables(1))
    mock = codes("odd_calls_mock", NCCL_CHECK_POINTERS="1")
    # The newest NCCL accepts this call. The mock rejects it, because our code must work with the older ones too.
    if version >= (2, 29):
        del real["only a minimum of CTAs"], mock["only a minimum of CTAs"]
    assert len(set(real.values())) >= 3 and mock == real
