# SPDX-License-Identifier: Apache-2.0
"""`check` and `run` judge each host by what NCCL logged there, and keep what it prints out of their JSON."""

import json
import os
import signal
import subprocess
from pathlib import Path

import pytest
from needs import skip_or_fail

# The first argument is a device, which exists only in the command's own mount namespace.
TWO_HOSTS = """
mount -t tmpfs none /sys/class && (mkdir -p /sys/class/$1 && cd /sys/class/$1 && mkdir -p ports/1 device/net/hsn0 &&
  echo '4: ACTIVE' >ports/1/state && echo '200 Gb/sec' >ports/1/rate && echo 200000 >device/net/hsn0/speed) || exit 1
shift
for rank in 0 1; do
  RANK=$rank WORLD_SIZE=2 SLURMD_NODENAME=n$rank PTX_NCCL_LOG=log.$rank "$@" --rendezvous file:. >out.$rank &
done
wait
"""


def log(network, path, selected=""):
    lines = f"NET/OFI {selected}", f"Using network {network}", f"Channel 00/0 : 0[0] -> 1[0] [send] via {path}"
    return "".join(f"n:1:1 [0] NCCL INFO {line}\n" for line in lines)


DIRECT, STAGED = log("IB", "NET/IB/0/GDRDMA"), log("IB", "NET/IB/0")
EFA = log("Libfabric", "NET/Libfabric/0/GDRDMA", "Selected provider is efa, fabric is efa (found 1 nics)")
TCP = log("Libfabric", "NET/Libfabric/0", "Selected provider is tcp, fabric is tcp (found 1 nics)")
OLD_TCP = log("AWS Libfabric", "NET/AWS Libfabric/0", "Selected Provider is tcp;ofi_rxm (found 2 nics)")
CLUSTERS = {
    "efa": ("infiniband/efa_0", [EFA, EFA], [], ""),
    "tcp on one host": ("infiniband/efa_0", [EFA, TCP], [("socket_transport", ["n1"])], "FI_PROVIDER"),
    "older plugin": ("cxi/cxi0", [OLD_TCP] * 2, [("socket_transport", ["n0", "n1"])], "FI_PROVIDER"),
    "unused plugin": ("infiniband/mlx5_0", [log("IB", "NET/IB/0", "Selected Provider is tcp")] * 2, [], ""),
    "slingshot": ("cxi/cxi0", [log("Socket", "NET/Socket/0")] * 2, [("socket_transport", ["n0", "n1"])], "aws-ofi"),
    "nvlink": ("infiniband/mlx5_0", [log("Socket", "P2P/MNNVL")] * 2, [], ""),
    "no gpudirect": ("infiniband/mlx5_0", [STAGED, DIRECT], [("no_gpudirect", ["n0"])], "peermem"),
}


def on_two_hosts(machine, device, logs, *words, **environment):
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
        skip_or_fail("needs root and mount namespaces")
    for rank, text in enumerate(logs):
        (machine.directory / f"log.{rank}").write_text(text)
    machine.call(
        "unshare",
        "--mount",
        "sh",
        "-c",
        TWO_HOSTS,
        "sh",
        device,
        machine.program,
        *words,
        "--device",
        "cuda",
        **environment,
    )
    return (machine.directory / "out.0").read_text()


@pytest.mark.parametrize(("device", "logs", "expected", "remedy"), CLUSTERS.values(), ids=CLUSTERS)
def test_check_judges_the_path_of_each_host(machine, device, logs, expected, remedy):
    record = json.loads(on_two_hosts(machine, device, logs, "check", "--json"))
    found = [one for one in record["findings"] if one["kind"] in ("socket_transport", "no_gpudirect")]
    assert [(one["kind"], one["hosts"]) for one in found] == expected and remedy in json.dumps(found)
    assert record["ranks"][0]["rdma_devices"] == [{"name": device.partition("/")[2], "gbps": 200}]


def test_hosts_with_other_paths_get_their_own_line(machine):
    output = on_two_hosts(machine, "infiniband/efa_0", [EFA, TCP], "check")
    assert "On n1, NCCL's network is Libfabric (tcp), and its channels use NET.\n" in output


def test_a_run_records_the_finding_and_the_settings_of_libfabric(machine):
    settings = {"FI_PROVIDER": "efa", "OFI_NCCL_PROTOCOL": "RDMA"}
    output = on_two_hosts(
        machine,
        "infiniband/efa_0",
        [EFA, EFA.replace("/GDRDMA", "")],
        "run",
        machine.config(ranks=[2]),
        "--json",
        **settings,
    )
    environment = json.loads(output)["environment"]
    assert "GPUDirect RDMA on n0, but not on n1" in output and environment["nccl_transport"]["provider"] == "efa"
    assert settings.items() <= environment["settings"].items()


def test_a_run_that_fails_keeps_the_transport_of_its_finished_cases(machine):
    (machine.directory / "log").write_text(DIRECT)
    job = json.loads(machine.config().read_text())["workloads"][0]
    slow = {
        "schema": "mergewise/model/1",
        "name": "slow",
        "forward_ms": 1,
        "tensors": [{"name": "w", "bytes": 4096, "backward_ms": 4000}],
    }
    (machine.directory / "slow.json").write_text(json.dumps(slow))
    config = machine.config(ranks=[2], workloads=[job, {"file": "slow.json"}])
    with machine.start(machine.program, "run", config, "--out", ".", PTX_NCCL_LOG="log") as process:
        next(line for line in process.stderr if line.startswith("slow"))
        os.kill(int(Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()[1]), signal.SIGKILL)
        process.communicate(timeout=120)
    result = machine.result()
    assert not result["complete"] and result["environment"]["nccl_transport"]["network"] == "IB"


@pytest.mark.parametrize("command", ["check", "run", "calibrate"])
def test_what_nccl_prints_stays_out_of_the_json(machine, command):
    own = {
        "run": [machine.config(ranks=[2])],
        "check": [],
        "calibrate": ["--largest", 4, "--collectives", "all_reduce", "--variants", "back_to_back"],
    }[command]
    said = machine.call(
        "sh",
        "-c",
        '"$@" >out.json',
        "sh",
        machine.program,
        command,
        *own,
        "--device",
        "cuda",
        "--ranks",
        2,
        "--format",
        "JSON",
        PTX_NCCL_VERSION="22105",
        NCCL_DEBUG="INFO",
    )
    assert "schema" in json.loads((machine.directory / "out.json").read_text())
    assert "NCCL version of the mock" in said and "Using network" in said
