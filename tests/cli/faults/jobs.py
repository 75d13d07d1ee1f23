# SPDX-License-Identifier: Apache-2.0
"""Starts a run of three ranks for fault injection, as local ranks or on the emulated hosts of ci/cluster.sh."""

import json
import os
import re
import signal
import subprocess
import threading
from contextlib import suppress
from pathlib import Path

from processes import ROOT, ranks_of, wait_until

RANKS = 3
DEADLINE_S = 5
MEGABITS = 200
# On a host, the last rank waits for a line from the gate. The shell tells the rank's process and its exit code.
ON_A_HOST = """
if [ "$RANK" = 2 ]; then read -r _ <"$0"; fi
SLURMD_NODENAME=n$RANK "$@" & echo "process $!" >&2
wait $! 2>/dev/null; echo "exit $?" >&2
"""


def write_config(folder: Path, **more: object) -> Path:
    """One rank finishes a set at once. Three then calibrate, and take a tenth of a second for each iteration."""
    tensors = [{"name": f"t{i}", "bytes": 1 << 19, "backward_ms": 1} for i in range(4)]
    (folder / "model.yaml").write_text(
        json.dumps({"schema": "mergewise/model/1", "name": "net", "batch": 1, "forward_ms": 1, "tensors": tensors})
    )
    (folder / "config.yaml").write_text(
        json.dumps(
            {
                "name": "faults",
                "workloads": [{"file": "model.yaml"}],
                "strategies": ["wfbp", "single"],
                "ranks": [1, RANKS],
                "iterations": {"block": 2, "max": 40, "target": 1e-9},
                **more,
            }
        )
    )
    return folder / "config.yaml"


def is_running(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] != "Z"
    except OSError:
        return False


class Job:
    """Both kinds give `pid(rank)`, `host(rank)` and `exit_code(rank)`. Standard output and error are in `lines`."""

    def __init__(self, starter: list[object], program: Path, config: Path) -> None:
        self.out, self.temporary = config.parent / "out", config.parent / "tmp"
        self.temporary.mkdir()
        self.lines: list[str] = []
        self.pids: dict[int, int] = {}
        command = [*starter, program, "run", config, "--out", self.out, "--timeout", f"{DEADLINE_S}s", "--no-report"]
        self.process = subprocess.Popen(
            list(map(str, command)),
            text=True,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env=os.environ | {"TMPDIR": str(self.temporary), "SLURMD_NODENAME": "n0"},
        )
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def read(self) -> None:
        for line in self.process.stdout:
            self.lines.append(line)

    def text(self) -> str:
        return "".join(self.lines)

    def await_line(self, pattern: str) -> re.Match[str]:
        return wait_until(lambda: re.search(pattern, self.text()), what=f"a line '{pattern}'")

    def signal(self, rank: int, number: int) -> None:
        with suppress(ProcessLookupError):
            os.kill(self.pids[rank], number)

    def close(self) -> None:
        for rank, pid in self.pids.items():
            if is_running(pid):
                self.signal(rank, signal.SIGKILL)
        self.process.terminate()
        self.process.wait(60)
        self.reader.join(60)


class LocalJob(Job):
    def __init__(self, program: Path, folder: Path) -> None:
        super().__init__([], program, write_config(folder, link={"a_us": 100, "gbps": MEGABITS / 1000}))

    def await_meeting(self) -> None:
        found = wait_until(lambda: len(pids := ranks_of(self.process.pid)) == RANKS and pids, what="all ranks")
        self.pids = dict(enumerate(found))

    def let_all_meet(self) -> None:
        """None of them is held back."""

    def host(self, _rank: int) -> str:
        return "n0"

    def exit_code(self, rank: int) -> int:
        """The launcher's, which stands for all. The ranks of a killed one are children of this process by now."""
        code = self.process.wait(60)
        return os.waitstatus_to_exitcode(os.waitpid(self.pids[rank], 0)[1]) if code == -signal.SIGKILL else code


class ClusterJob(Job):
    def __init__(self, program: Path, folder: Path) -> None:
        os.mkfifo(folder / "gate")
        self.gate = os.open(folder / "gate", os.O_RDWR)
        starter = [ROOT / "ci/cluster.sh", RANKS, f"{MEGABITS}mbit", "--", "sh", "-c", ON_A_HOST, folder / "gate"]
        super().__init__(starter, program, write_config(folder))
        self.name = f"mw{self.process.pid}"

    def find(self, rank: int) -> None:
        self.pids[rank] = int(self.await_line(rf"\[{rank}\] process (\d+)\n")[1])

    def await_meeting(self) -> None:
        """Until rank 1 is connected to rank 0, and both wait for rank 2."""
        self.find(0)
        self.find(1)
        sockets = Path(f"/proc/{self.pids[1]}/net/tcp")
        wait_until(lambda: any(line.split()[3] == "01" for line in sockets.read_text().splitlines()), what="rank 1")

    def let_all_meet(self) -> None:
        os.write(self.gate, b"\n")
        self.find(2)

    def host(self, rank: int) -> str:
        return f"n{rank}"

    def exit_code(self, rank: int) -> int:
        return int(self.await_line(rf"\[{rank}\] exit (\d+)\n")[1])

    def bytes_sent(self) -> int:
        return int(Path(f"/proc/{self.pids[0]}/net/dev").read_text().split("eth0:")[1].split()[8])

    def cut(self, rank: int) -> None:
        subprocess.run(["ip", "-n", f"{self.name}-switch", "link", "set", f"port{rank}", "down"], check=True)

    def slow(self, rank: int) -> None:
        for space, interface in ((f"{self.name}-switch", f"port{rank}"), (f"{self.name}-{rank}", "eth0")):
            subprocess.run(
                [
                    "tc",
                    "-n",
                    space,
                    "qdisc",
                    "change",
                    "dev",
                    interface,
                    "root",
                    "tbf",
                    "rate",
                    f"{MEGABITS / 100}mbit",
                    "burst",
                    "131072",
                    "latency",
                    "50ms",
                ],
                check=True,
            )

    def close(self) -> None:
        super().close()
        os.close(self.gate)
