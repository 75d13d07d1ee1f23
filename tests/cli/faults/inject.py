# SPDX-License-Identifier: Apache-2.0
"""Injects faults at seeded moments, and checks that all ranks exit in time, name the failed rank and lose no data.

It kills and stops ranks, cuts and slows their links, and fills the disk. It does so in each phase of a run (see
jobs.py). It checks the guarantees of docs/clusters.md#when-a-host-fails, and prints how long the ranks took to exit.
It needs root. tests/cli/test_interruptions.py runs the first six.

Usage: inject.py [RUNS] [--seed N] [--only NUMBER...]
"""

import argparse
import ctypes
import os
import random
import re
import select
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from signal import SIGCONT, SIGINT, SIGKILL, SIGSTOP, SIGTERM

sys.path.insert(0, str(Path(__file__).parents[1]))

from jobs import DEADLINE_S, RANKS, ClusterJob, Job, LocalJob, is_running
from processes import ROOT, result_of, wait_until

LIMIT_S = DEADLINE_S + 10
LIBC = ctypes.CDLL(None)
PR_SET_CHILD_SUBREAPER, IN_MODIFY = 36, 2
BOTH = (ClusterJob, LocalJob)
SIGNAL = "stopped by a signal"


@dataclass(frozen=True)
class Fault:
    jobs: tuple[type[Job], ...]
    victims: tuple[int | None, ...]
    words: str  # One message must have them, behind the victim's rank and host.


FAULTS = {
    "rank 0 stopped": Fault(BOTH, (0,), " stalled"),
    "link cut": Fault((ClusterJob,), (0, 1, 2), " lost contact"),
    "link slowed": Fault((ClusterJob,), (0, 1, 2), " got a slow link"),
    "disk full": Fault((ClusterJob,), (0,), ".*No space left"),
    "rank killed": Fault(BOTH, (1, 2), " died"),
    "launcher killed": Fault((LocalJob,), (None,), SIGNAL),
    "rank stopped": Fault(BOTH, (1, 2), " stalled"),
    "rank 0 killed": Fault(BOTH, (0,), " died"),
    "Ctrl-C": Fault((LocalJob,), (None,), SIGNAL),
    "time limit": Fault((ClusterJob,), (None,), SIGNAL),
}
# By phase: the line of progress that comes before it, and how many seconds it lasts at least.
PHASES = {
    "meeting": ("", 0.0),
    "calibration": ("calibrating all_reduce on 3 ranks", 0.5),
    "preparation": ("3 ranks: preparing", 0.2),
    "verification": ("3 ranks: verifying", 0.2),  # Steps of this length have no warm-up after it.
    "block": ("3 ranks: measuring", 1.0),
    "writing": ("3 ranks: measuring", 0.5),
}


@dataclass(frozen=True)
class Trial:
    number: int
    fault: str
    phase: str
    job: type[Job]
    victim: int | None
    delay: float


def draw_trials(runs: int, seed: int) -> list[Trial]:
    """The faults come in turn, and each goes through all phases before it repeats one."""
    draws = random.Random(seed)
    phases: dict[str, list[str]] = defaultdict(list)
    trials = []
    for number in range(runs):
        name, fault = list(FAULTS.items())[number % len(FAULTS)]
        if not phases[name]:
            # A link that is slow from the start is no fault, but what is to be measured.
            phases[name] = [phase for phase in PHASES if (name, phase) != ("link slowed", "meeting")]
            draws.shuffle(phases[name])
        phase = phases[name].pop()
        # Rank 2 is the one that the others still wait for.
        victim = draws.choice([rank for rank in fault.victims if (rank, phase) != (2, "meeting")])
        trials.append(Trial(number, name, phase, draws.choice(fault.jobs), victim, draws.uniform(0, PHASES[phase][1])))
    return trials


def await_write(folder: Path) -> None:
    events = LIBC.inotify_init1(os.O_CLOEXEC)
    try:
        assert LIBC.inotify_add_watch(events, bytes(folder), IN_MODIFY) >= 0, "cannot watch the directory"
        assert select.select([events], [], [], 60)[0], "nothing was written"
    finally:
        os.close(events)


def await_moment(job: Job, trial: Trial) -> None:
    job.await_meeting()
    if trial.phase == "meeting":
        return
    job.let_all_meet()
    job.await_line(PHASES[trial.phase][0])
    if trial.fault == "link slowed":
        wait_until(lambda: job.bytes_sent() > 4e6, what="some traffic at the full rate")
    time.sleep(trial.delay)
    if trial.phase == "writing":
        await_write(job.out)


def do_harm(job: Job, trial: Trial) -> None:
    if trial.fault == "link cut":
        job.cut(trial.victim)
    elif trial.fault == "link slowed":
        job.slow(trial.victim)
    elif trial.fault == "disk full":
        # Twice, to take the room too that a file gives back which is being replaced just now.
        for _ in range(2):
            with suppress(OSError), open(job.out / "filler", "ab", buffering=0) as filler:
                while True:
                    filler.write(bytes(1 << 16))
            time.sleep(0.05)
    elif trial.fault == "time limit":
        for rank in job.pids:
            job.signal(rank, SIGTERM)
    elif trial.victim is None:
        job.process.send_signal(SIGINT if trial.fault == "Ctrl-C" else SIGKILL)
    else:
        job.signal(trial.victim, SIGKILL if trial.fault.endswith("killed") else SIGSTOP)


def await_end(job: Job, trial: Trial, since: float) -> float:
    """Returns how long the ranks that could still run took."""
    harmed = trial.victim if trial.fault.startswith("rank") else None
    others = [rank for rank in range(RANKS) if rank != harmed]
    waited = [job.pids[rank] for rank in others] + ([job.process.pid] if trial.job is LocalJob else [])
    wait_until(lambda: not any(map(is_running, waited)), since + LIMIT_S - time.monotonic(), "the end of all ranks")
    took = time.monotonic() - since
    if trial.job is ClusterJob and trial.fault.endswith("stopped"):
        job.signal(harmed, SIGCONT)
        others.append(harmed)
    codes = [job.exit_code(rank) for rank in others]
    assert set(codes) == {3}, f"exit codes {codes}"
    job.process.wait(60)
    job.reader.join(60)
    return took


def check_names(job: Job, trial: Trial) -> None:
    messages = re.findall(r"mergewise: (?!note)(.*)", job.text())
    for message in messages:
        if blamed := re.match(r"(ranks? .*?) (died|stalled|got a slow link)", message):
            assert blamed[1] == f"rank {trial.victim} on {job.host(trial.victim)}" or (
                trial.phase == "meeting" and trial.victim is None
            ), "another rank is blamed"
        if ends := re.match(r"(.*) lost contact with (.*?) \(", message):
            assert f"rank {trial.victim} on {job.host(trial.victim)}" in ends.groups(), "another link is blamed"
    if trial.phase == "meeting":
        # Hosts are not known to all before they have met, and a signal may come before a rank can catch it.
        assert any(trial.victim is None or re.search(rf"\brank {trial.victim}\b", message) for message in messages)
        return
    name = "" if trial.victim is None else f"rank {trial.victim} on {job.host(trial.victim)}"
    right = [message for message in messages if re.match(name + FAULTS[trial.fault].words, message)]
    assert right, "no message names the fault"
    assert trial.job is ClusterJob or len(messages) == 1, "local ranks have one message"
    if trial.victim is not None and trial.fault != "disk full":
        assert all(" during '" in message for message in right), "the place is not named"


def check_what_is_left(job: Job, trial: Trial) -> None:
    assert not any(map(is_running, job.pids.values())), "a rank is left"
    assert trial.job is LocalJob or not list(Path("/run/netns").glob(f"{job.name}-*")), "a host is left"
    left = [file.name for folder in (job.out, job.temporary) for file in folder.iterdir()]
    assert set(left) <= {"result.json", "trace.json", "filler"}, f"files are left: {left}"
    if trial.phase == "meeting":
        return
    result = result_of(job.out)
    assert [case["status"] for case in result["cases"] if case["ranks"] == 1] == ["ok", "ok"], "a finished set is lost"
    assert not result["complete"]
    if trial.phase in ("block", "writing"):
        assert any(case["samples_ns"] for case in result["cases"] if case["ranks"] == RANKS), "samples are lost"
    has_table = re.search(r"(?s)net, batch 1, 1 rank\b.*\bstep ms\b.*\bwfbp +4 +\d", job.text())
    assert has_table and f"{job.out}/result.json" in job.text(), "no table with its path"


def carry_out(program: Path, trial: Trial) -> float | None:
    """The time from the fault until all ranks had ended; None, and why on standard error, if the trial failed."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        (folder / "out").mkdir()
        if trial.fault == "disk full":
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "none", folder / "out"], check=True)
            stack.callback(subprocess.run, ["umount", "-l", folder / "out"], check=True)
        job = trial.job(program, folder)
        stack.callback(job.close)
        try:
            await_moment(job, trial)
            do_harm(job, trial)
            since = time.monotonic()
            if trial.phase == "meeting":
                job.let_all_meet()
            took = await_end(job, trial, since)
            check_names(job, trial)
            check_what_is_left(job, trial)
        except (AssertionError, OSError, ValueError, subprocess.SubprocessError) as error:
            print(f"FAILED: {trial}: {error!r}\n{job.text()}", file=sys.stderr)
            return None
        return took


def table(trials: list[Trial], times: list[float | None]) -> str:
    cells = defaultdict(list)
    for trial, took in zip(trials, times, strict=True):
        cells[trial.fault, trial.phase].append(took)
    rows = [["longest time until all had ended, s (runs)", *PHASES], ["---"] * (1 + len(PHASES))]
    for fault in FAULTS:
        found = [cells[fault, phase] for phase in PHASES]
        rows.append(
            [fault, *("-" if not one else "FAILED" if None in one else f"{max(one):.1f} ({len(one)})" for one in found)]
        )
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runs", nargs="?", type=int, default=200)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--at-once", type=int, default=6, help="how many runs; they mostly wait")
    parser.add_argument("--only", type=int, nargs="+", help="the numbers of the runs to repeat")
    parser.add_argument("--program", type=Path, default=ROOT / "build/release/bin/mergewise")
    options = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("emulated hosts and small disks need root")
    # The ranks of a killed launcher become children of this process, which so learns their exit codes.
    LIBC.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    trials = [one for one in draw_trials(options.runs, options.seed) if not options.only or one.number in options.only]
    with ThreadPoolExecutor(options.at_once) as pool:
        times = list(pool.map(lambda trial: carry_out(options.program, trial), trials))
    print(f"{table(trials, times)}\n\n{times.count(None)} of {len(trials)} failed")
    return 1 if None in times else 0


if __name__ == "__main__":
    sys.exit(main())
