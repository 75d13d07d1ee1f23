# SPDX-License-Identifier: Apache-2.0
"""`mergewise check --device cuda`, whose ranks and pairs are connected by the mock NCCL."""

import json
import subprocess

import pytest
from needs import skip_or_fail

# Starts two hosts that have an RDMA device. The device exists only in the command's own mount namespace.
WITH_RDMA = """
mount -t tmpfs none /sys/class && port=/sys/class/infiniband/mlx5_0/ports/1 && mkdir -p $port || exit 1
echo '4: ACTIVE' >$port/state; echo '400 Gb/sec (4X NDR)' >$port/rate
for rank in 0 1; do RANK=$rank WORLD_SIZE=2 SLURMD_NODENAME=n$rank "$@" --rendezvous file:. & done; wait
"""


def test_every_pair_of_hosts_is_connected_by_nccl_and_no_rate_is_shown(machine):
    command = (
        machine.program,
        "check",
        "--device",
        "cuda",
        "--format",
        "json",
        "--rendezvous",
        f"file:{machine.directory}",
    )
    ranks = [
        machine.start(*command, RANK=str(rank), WORLD_SIZE="3", SLURMD_NODENAME=f"n{rank}", PTX_CALLS=".")
        for rank in range(3)
    ]
    try:
        printed = [rank.communicate(timeout=120) for rank in ranks]
    finally:
        for rank in ranks:
            rank.kill()
    record = json.loads(printed[0][0] or "null")
    assert record, printed
    assert len({rank["environment"]["gpu"]["uuid"] for rank in record["ranks"]}) == 3
    assert all(rank["library"].startswith("NCCL") for rank in record["ranks"])
    assert record["links"] == [] and "emulated GPUs" in record["untimed"]
    assert {finding["kind"] for finding in record["findings"]} <= {"shared_processors", "one_processor"}
    # Only the tests of pairs gather.
    assert all(any("ncclAllGather" in name for _, name in machine.calls(rank)) for rank in range(3))


def test_without_a_launcher_every_gpu_of_the_host_is_checked(machine):
    command = (machine.program, "check", "--device", "cuda")
    assert "rank 2" in machine.call(*command, status=3, PTX_GPUS="3", PTX_TROUBLE="wrong_sums@2")
    machine.call(*command, "--ranks", 2, PTX_GPUS="3", PTX_TROUBLE="wrong_sums@2")


def test_ranks_on_one_gpu_need_mending(machine):
    output = machine.call(machine.program, "check", "--device", "cuda", "--ranks", 2, status=3, PTX_GPUS="1")
    assert "1 x Fake GPU" in output and "Fix: ranks 0-1 on " in output
    assert "use the same GPU" in output and "gave the right sum" not in output


def test_a_wrong_sum_fails_the_check_after_the_hosts_were_shown(machine):
    output = machine.call(
        machine.program, "check", "--device", "cuda", "--ranks", 2, status=3, PTX_TROUBLE="wrong_sums@1"
    )
    assert "2 x Fake GPU" in output and "an all-reduce of 1 from each of 2 ranks gave" in output
    assert "Verdict" not in output


def test_the_pairs_inside_a_host_are_tested(machine):
    with machine.start(machine.program, "check", "--device", "cuda", "--ranks", 3, "--budget", "10m") as check:
        output = check.communicate(timeout=600)[0]
    assert "NCCL's network is IB, and its channels use NET, P2P.\n3 pairs of GPUs inside a host exchanged" in output


@pytest.mark.parametrize(("level", "where"), [(None, ""), ("warn", ""), ("INFO", ""), ("INFO", "log.%p")])
def test_a_run_records_the_transport_and_keeps_the_log_that_the_user_asked_for(machine, level, where):
    (machine.directory / ".nccl.conf").write_text(f"NCCL_DEBUG_FILE={where}\n")
    output = machine.run(ranks=[2], HOME=str(machine.directory), **{"NCCL_DEBUG": level} if level else {})
    if where:
        assert "NCCL INFO" not in output
        output = "".join(file.read_text() for file in machine.directory.glob("log.[0-9]*"))
    assert (output.count("NCCL WARN"), output.count("Using network")) == (2 * bool(level), 2 * (level == "INFO"))
    environment = machine.result()["environment"]
    assert environment["nccl_transport"] == {"network": "IB", "paths": ["NET", "P2P"]}
    assert [environment["settings"].get(f"NCCL_DEBUG{end}") for end in ("", "_FILE", "_SUBSYS")] == [
        level,
        where or None,
        None,
    ]


@pytest.mark.extended
@pytest.mark.parametrize("network", ["Socket", "IB"])
@pytest.mark.parametrize("command", ["check", "run", "calibrate"])
def test_sockets_on_hosts_with_rdma_are_reported(machine, command, network):
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
        skip_or_fail("needs root and mount namespaces")
    own = {
        "run": [machine.config(ranks=[2]), "--out", "."],
        "check": [],
        "calibrate": ["--largest", 4, "--collectives", "all_reduce", "--variants", "back_to_back"],
    }[command]
    output = machine.call(
        "unshare",
        "--mount",
        "sh",
        "-c",
        WITH_RDMA,
        "sh",
        machine.program,
        command,
        *own,
        "--device",
        "cuda",
        NCCL_NET=network,
    )
    said = "NCCL uses TCP sockets on n0 and n1, although there is an RDMA device (mlx5_0): look at NCCL_IB_DISABLE"
    assert "Device: cuda" in output and output.count(said) == (network == "Socket"), output
    if command == "run":
        assert ("socket_transport" in json.dumps(machine.result())) == (network == "Socket")


@pytest.mark.extended
def test_a_hang_of_living_ranks_names_its_usual_causes(machine):
    output = machine.call(
        machine.program,
        "check",
        "--device",
        "cuda",
        "--ranks",
        2,
        "--timeout",
        "10s",
        status=3,
        PTX_TROUBLE="hanging_launches",
    )
    assert all(words in output for words in ("All ranks are alive", "NCCL_P2P_DISABLE", "/dev/shm")), output
    assert "died" not in output and "firewall" not in output


# Starts two hosts. The second one's port is down.
WITH_UNEQUAL_PORTS = """
for rank in 0 1; do
  port=class$rank/infiniband/mlx5_0/ports/1 && mkdir -p $port && echo '400 Gb/sec (4X NDR)' >$port/rate || exit 1
done
echo '4: ACTIVE' >class0/infiniband/mlx5_0/ports/1/state; echo '1: DOWN' >class1/infiniband/mlx5_0/ports/1/state
for rank in 0 1; do
  RANK=$rank WORLD_SIZE=2 SLURMD_NODENAME=n$rank unshare --mount \\
    sh -c 'mount --bind class$RANK /sys/class && exec "$@"' sh "$@" --rendezvous file:. --address 127.0.0.1 &
done
wait
"""


@pytest.mark.extended
@pytest.mark.parametrize(
    ("trouble", "output"),
    [({}, "table"), ({"PTX_TROUBLE": "hanging_launches"}, "table"), ({"PTX_TROUBLE": "hanging_launches"}, "json")],
)
def test_a_dead_port_is_named_once_whether_or_not_nccl_works(machine, trouble, output):
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
        skip_or_fail("needs root and mount namespaces")
    check = (machine.program, "check", "--device", "cuda", "--timeout", "8s" if trouble else "60s", "--format", output)
    said = machine.call("sh", "-c", WITH_UNEQUAL_PORTS, "sh", *check, **trouble)
    assert said.count("the active RDMA ports are none on n1, but 1 x 400 Gbit/s on n0") == 1, said
    assert ("Verdict" in said) == (not trouble)
