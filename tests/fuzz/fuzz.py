#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the fuzzers one after the other, after `ci/build.sh fuzz fuzzers`. Exits with 1 if one finds a fault."""

import argparse
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

from seeds import ROOT, SEEDS

BUILD = ROOT / "build/fuzz"
LONGEST = {"control": 1024, "quantities": 100, "traces": 40_000}


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def fuzz(name: str, seconds: float) -> bool:
    """Returns whether it found nothing. libFuzzer's own limit would count a busy machine's other work."""
    directory = BUILD / "runs" / name
    for part in "corpus", "seeds":
        (directory / part).mkdir(parents=True, exist_ok=True)
    for number, seed in enumerate(SEEDS[name]()):
        (directory / "seeds" / str(number)).write_bytes(seed)
    log, used = directory / "log.txt", 0.0
    # The entropic schedule would take a third of the time.
    command = [
        BUILD / f"bin/fuzz_{name}",
        "-timeout=120",
        "-print_final_stats=1",
        "-entropic=0",
        f"-max_len={LONGEST[name]}",
        "-len_control=0",
        "corpus",
        "seeds",
    ]
    with log.open("w") as output, subprocess.Popen(command, cwd=directory, stderr=output) as fuzzer:
        while fuzzer.poll() is None:
            used = cpu_seconds(fuzzer.pid)
            if used >= seconds:
                fuzzer.send_signal(signal.SIGUSR1)  # It then ends after its present input.
            time.sleep(0.5)
    text = log.read_text(errors="replace")
    runs = re.findall(r"number_of_executed_units: *(\d+)", text)
    fine = fuzzer.returncode == 0 and bool(runs)
    if not fine:
        print("\n".join(text.splitlines()[-80:]))
    print(
        f"fuzz: {name} ran {runs[0] if runs else 'no'} inputs in {used:.0f} CPU s, and found",
        "nothing" if fine else f"a fault; its input is in {directory}",
        flush=True,
    )
    return fine


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"one of {', '.join(SEEDS)} (default: all)")
    parser.add_argument("--seconds", type=float, default=120, help="CPU time of each fuzzer (default: 120)")
    arguments = parser.parse_args()
    names = arguments.names or list(SEEDS)
    for name in names:
        if name not in SEEDS or not (BUILD / f"bin/fuzz_{name}").exists():
            parser.error(
                f"there is no fuzzer '{name}': run `ci/build.sh fuzz fuzzers`, and name one of {', '.join(SEEDS)}"
            )
    faulty = [name for name in names if not fuzz(name, arguments.seconds)]
    print(f"fuzz: FAILED: {', '.join(faulty)}" if faulty else f"fuzz: {', '.join(names)} found nothing")
    return bool(faulty)


if __name__ == "__main__":
    sys.exit(main())
