# SPDX-License-Identifier: Apache-2.0
"""Hosts h0, h1, ... as network namespaces on one switch, whose interfaces, routes and firewalls a test sets up."""

import os
import subprocess
import uuid
from dataclasses import dataclass
from pathlib import Path

from sandbox import ROOT

PROGRAM = Path(os.environ.get("MERGEWISE_PROGRAM", ROOT / "build/release/bin/mergewise")).resolve()
PORT = 29500


@dataclass
class Outcome:
    codes: list[int]
    logs: list[str]  # By rank: standard output and then standard error.
    printed: str  # Rank 0's standard output.


class Hosts:
    """Host i has 10.88.0.(i + 1) on eth0. The switch's end of an interface NAME is called NAMEp(i)."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.tag = f"mw{uuid.uuid4().hex[:8]}"
        self.spaces: list[str] = []
        self.ranks: list[subprocess.Popen] = []
        self.count = 0

    def make(self, count: int) -> "Hosts":
        self.count = count
        for host in ("switch", *range(count)):
            subprocess.run(["ip", "netns", "add", f"{self.tag}-{host}"], check=True)
            self.spaces.append(f"{self.tag}-{host}")
            self.ip(host, "link set lo up")
        self.ip("switch", "link add br0 up type bridge")
        self.plug("eth0", "10.88.0.{}/24")
        return self

    def ip(self, host: int | str, *commands: str) -> None:
        subprocess.run(
            ["ip", "-n", f"{self.tag}-{host}", "-batch", "-"], input="\n".join(commands), text=True, check=True
        )

    def shell(self, host: int | str, script: str) -> str:
        return subprocess.check_output(["ip", "netns", "exec", f"{self.tag}-{host}", "sh", "-ec", script], text=True)

    def plug(self, name: str, address: str, first: int = 1) -> None:
        """Gives every host this interface. `address` has a place for a number, which counts up from `first`."""
        for host in range(self.count):
            self.ip(
                "switch",
                f"link add {name}p{host} type veth peer name {name} netns {self.tag}-{host}",
                f"link set {name}p{host} master br0 up",
            )
            self.ip(host, f"address add {address.format(first + host)} dev {name}", f"link set {name} up")

    def add_sink(self, host: int) -> None:
        """An interface, and routing table 100, in which packets vanish."""
        self.ip(
            host,
            "link add sink type veth peer name sinkend",
            "link set sink arp off up",
            "link set sinkend up",
            "route add default dev sink table 100",
        )

    def firewall(self, host: int, other: int, action: str = "lookup 100") -> None:
        """Stops the TCP packets from one host to the other, except those of the rendezvous's port."""
        self.add_sink(host)
        self.ip(
            host,
            f"rule add prio 10 ipproto tcp dport {PORT} lookup main",
            f"rule add prio 11 ipproto tcp sport {PORT} lookup main",
            f"rule add prio 20 ipproto tcp to 10.88.0.{other + 1} {action}",
        )

    def sent(self, host: int, name: str) -> int:
        return int(self.shell(host, f"cat /sys/class/net/{name}/statistics/tx_bytes"))

    def start(self, *arguments: str, name: str = "h{}", **variables: str) -> None:
        self.ranks = []
        for rank in range(self.count):
            environment = {
                "PATH": os.environ["PATH"],
                "MERGEWISE_REPORT": "off",
                "RANK": str(rank),
                "WORLD_SIZE": str(self.count),
                "MASTER_ADDR": "10.88.0.1",
                "MASTER_PORT": str(PORT),
                "SLURMD_NODENAME": name.format(rank),
                "OPENBLAS_NUM_THREADS": "1",
                **variables,
            }
            with open(self.folder / f"out.{rank}", "w") as out, open(self.folder / f"err.{rank}", "w") as err:
                self.ranks.append(
                    subprocess.Popen(
                        ["ip", "netns", "exec", f"{self.tag}-{rank}", PROGRAM, *arguments],
                        cwd=self.folder,
                        env=environment,
                        stdout=out,
                        stderr=err,
                    )
                )

    def log(self, rank: int) -> str:
        return "".join((self.folder / f"{stream}.{rank}").read_text() for stream in ("out", "err"))

    def wait(self) -> Outcome:
        codes = [rank.wait(120) for rank in self.ranks]
        return Outcome(codes, [self.log(rank) for rank in range(self.count)], (self.folder / "out.0").read_text())

    def run(self, *arguments: str, name: str = "h{}", **variables: str) -> Outcome:
        self.start(*arguments, name=name, **variables)
        return self.wait()

    def close(self) -> None:
        for rank in self.ranks:
            rank.kill()
            rank.wait()
        for space in self.spaces:
            subprocess.run(["ip", "netns", "del", space], check=True)
