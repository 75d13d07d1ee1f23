# SPDX-License-Identifier: Apache-2.0
"""Wrong interfaces and addresses on four emulated hosts, h0 to h3 at 10.77.0.1 to 10.77.0.4."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest
from sandbox import ROOT, cases_in

RUN = "mergewise run bench.yaml"


def on_hosts(script: str, environment: dict[str, str], folder: Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [ROOT / "ci/cluster.sh", "4", "1gbit", "--", "bash", "-c", f"export SLURMD_NODENAME=h$RANK; {script}"],
        cwd=folder,
        env=environment,
        capture_output=True,
        text=True,
        timeout=180,
        check=False,
    )


def ranks_that_say(words: str, done: subprocess.CompletedProcess[str]) -> set[str]:
    return set(re.findall(rf"^\[(\d)\] mergewise: .*{re.escape(words)}", done.stderr, re.MULTILINE))


def renamed(rank: int) -> str:
    """Only this rank's host has no eth0."""
    return f"[ $RANK != {rank} ] || {{ ip link set eth0 down; ip link set eth0 name ens1 up; }};"


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        (f"{RUN} --interface lo", "rank 0 on h0 is to use the loopback address 127.0.0.1, which rank 1 on h1 cannot"),
        (f"{RUN} --interface lo --rendezvous file:meet", "rank 0 on h0 is to use the loopback address"),
        (f"{renamed(2)} {RUN} --interface eth0", "rank 2 on h2: no network interface 'eth0'"),
        (f"{renamed(0)} {RUN} --interface eth0", "rank 0 on h0: no network interface 'eth0'"),
        (f"MASTER_ADDR=10.77.0.3 {RUN}", "is on h2, the host of rank 2, but rank 0 runs on h0"),
    ],
    ids=["loopback", "loopback_by_file", "interface", "interface_of_rank_0", "master"],
)
def test_all_ranks_name_the_mistake(environment: dict[str, str], folder: Path, script: str, expected: str) -> None:
    done = on_hosts(script, environment, folder)
    assert done.returncode == 2 and ranks_that_say(expected, done) == set("0123"), done.stderr


def test_only_a_link_that_allows_it_gives_way_to_the_real_network(environment: dict[str, str], folder: Path) -> None:
    config = (folder / "bench.yaml").read_text()
    (folder / "bench.yaml").write_text(config + "link: {a_us: 10, gbps: 4}\n")
    done = on_hosts(RUN, environment, folder)
    assert done.returncode == 0 and "Link: emulated" in done.stdout, done.stderr
    shutil.rmtree(folder / "out")
    (folder / "bench.yaml").write_text(config + "link: {a_us: 10, gbps: 4, only_on_one_host: true}\n")
    for command in (RUN, f"{RUN} --resume", "mergewise run out/bench"):
        done = on_hosts(command, environment, folder)
        assert done.returncode == 0 and "Link: real, between hosts" in done.stdout, done.stderr
    assert "only_on_one_host" not in (folder / "out/bench/result.json").read_text()


def test_a_name_that_stands_for_loopback_is_named_by_all(environment: dict[str, str], folder: Path) -> None:
    (folder / "names").write_text("127.0.1.1 master\n")
    # `ip netns exec` has given each host mounts of its own.
    done = on_hosts(f"mount --bind names /etc/hosts && MASTER_ADDR=master {RUN} --timeout 2s", environment, folder)
    assert done.returncode == 3 and ranks_that_say("'master' resolves to 127.0.1.1", done) == set("0123"), done.stderr


def test_gradients_may_take_another_network_than_the_meeting(environment: dict[str, str], folder: Path) -> None:
    second = "10.77.1.$((RANK + 1))"
    done = on_hosts(
        f"ip address add {second}/24 dev eth0 label eth0:fast && unset SLURMD_NODENAME && {RUN} --interface eth0:fast",
        environment,
        folder,
    )
    assert done.returncode == 0, done.stderr
    for case in cases_in(folder):
        assert "10.77.1.1" in case["communicator"]
        assert "one_host" not in case["flags"], "hosts of one name are still several"
