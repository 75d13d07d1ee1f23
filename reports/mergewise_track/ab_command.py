# SPDX-License-Identifier: Apache-2.0
"""Runs two benchmarks interleaved in random order, 5 to 12 times each, and reports regressions of the new one.

It compares the results that the commands print or write. It does not time the commands themselves.
"""

import argparse
import random
import re
import shlex
import signal
import sys
import time
from contextlib import suppress
from datetime import timedelta
from itertools import chain
from pathlib import Path
from statistics import fmean

from mergewise_track import ab_directory, command_runner, output, repeated_tables, sequential_testing
from mergewise_track.ab_directory import SIDES, State
from mergewise_track.cases import ExcludedRun, Measurement
from mergewise_track.compare import by_case, compare, pooled_measurement
from mergewise_track.errors import BadInput, NotMeasured
from mergewise_track.excluded_runs import Note, notes_of
from mergewise_track.readers.files import read_side
from mergewise_track.sides import side_of
from mergewise_track.verdicts import Comparison, Row

_SECONDS = {"ms": 1e-3, "": 1, "s": 1, "m": 60, "h": 3600}


def _duration(text: str) -> float:
    found = re.fullmatch(r"(\d{1,9}(?:\.\d+)?) ?(ms|s|m|h|)", text)
    if not found or not float(found[1]):
        raise argparse.ArgumentTypeError(f"'{text}' is not a duration, expected one such as 90s, 10m or 2h")
    return float(found[1]) * _SECONDS[found[2]]


def declare(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--base",
        metavar="COMMAND",
        help="baseline command, run by sh -c; {out} is replaced by an "
        "empty directory for its results; without {out}, its standard output is read",
    )
    parser.add_argument("--new", metavar="COMMAND", help="command to compare with the baseline")
    parser.add_argument(
        "-o",
        "--out",
        "--output",
        type=Path,
        default=Path("out/ab"),
        metavar="DIR",
        help="directory for the files of all runs (default: out/ab)",
    )
    parser.add_argument("--resume", action="store_true", help="resume from the runs in that directory")
    parser.add_argument(
        "--timeout", type=_duration, default="6h", metavar="TIME", help="timeout for one run (default: 6h)"
    )
    parser.add_argument("--seed", type=int, metavar="N", help="random seed for the order of runs (default: a new one)")
    output.add_pairing(parser)
    output.add_outputs(parser)
    parser.set_defaults(threshold=None)  # So that --resume can tell whether one was given.


def _state(options: argparse.Namespace, commands: dict[str, str], resumes: bool) -> State:
    if resumes:
        state = ab_directory.load(options.out)
        if not commands.items() <= state.commands.items():
            raise BadInput(f"the runs in {options.out} used other commands: omit --resume to start again")
    else:
        state = ab_directory.begin(
            options.out, commands, random.getrandbits(32) if options.seed is None else options.seed
        )
    state.match = options.match or state.match
    state.threshold = state.threshold if options.threshold is None else options.threshold
    ab_directory.save(options.out, state)
    return state


class _Session:
    def __init__(self, options: argparse.Namespace, state: State) -> None:
        self.options, self.state = options, state
        # One command may write several runs. The test uses their median, and this keeps each command's own values.
        self.found: dict[str, list[list[Measurement]]] = {side: [] for side in SIDES}
        self.unpooled: dict[str, list[Measurement]] = {}  # All values of the latest analysis.
        self.left_out: dict[str, list[ExcludedRun]] = {side: [] for side in SIDES}
        self.outliers: list[Note] = []  # The outliers of the latest analysis.
        self.read = 0  # The number of runs that have been read.

    def look(self, pairs: int, alpha: float) -> list[Row]:
        """Runs or reads benchmarks until there are `pairs` pairs, and compares them at significance level `alpha`."""
        for index in range(self.read, 2 * pairs):
            side = self.state.order[index]
            directory = self.options.out / side / f"{index // 2 + 1:02}"
            if index < len(self.state.seconds):
                found = read_side(directory, self.options.machine, left_out=self.left_out[side])
            else:
                self._announce(index, pairs)
                found = self._measure(side, directory)
            self.found[side].append(found)
            if index == 1:
                self._rows(alpha)  # Reject a --match that pairs nothing now, not after an hour.
        self.read = 2 * pairs
        return self._rows(alpha)

    def _rows(self, alpha: float) -> list[Row]:
        self.outliers = []
        whole = {side: list(chain(*self.found[side])) for side in SIDES}
        tests = repeated_tables.tests_to_split(*whole.values())
        self.unpooled = {side: repeated_tables.split(whole[side], tests) for side in SIDES}
        base, new = (
            [
                pooled_measurement(case)
                for found in self.found[side]
                for case in by_case(repeated_tables.split(found, tests)).values()
            ]
            for side in SIDES
        )
        return compare(base, new, self.state.threshold, self.state.match, alpha, self.outliers)

    def notes(self) -> list[Note]:
        return [
            note
            for side, other in (SIDES, SIDES[::-1])
            for note in notes_of(side, self.unpooled[side], self.left_out[side], self.unpooled[other])
        ] + self.outliers

    def _announce(self, index: int, pairs: int) -> None:
        line = f"pair {index // 2 + 1} of {pairs}, {self.state.order[index]}"
        line += ", confirming what looks slower" if pairs == sequential_testing.CONFIRMED else ""
        if self.state.seconds:
            left, most = (
                timedelta(seconds=round((2 * count - index) * fmean(self.state.seconds)))
                for count in (pairs, sequential_testing.CONFIRMED)
            )
            line += f": {left} left" + (f", at most {most}" if most > left else "")
        with suppress(OSError):  # A closed pipe does not stop the measuring.
            print(line, file=sys.stderr, flush=True)

    def _measure(self, side: str, directory: Path) -> list[Measurement]:
        command, name, out = self.state.commands[side], f"{side}-{directory.name}", self.options.out
        stderr = out / "logs" / f"{name}.stderr"
        stdout = stderr.with_suffix(".stdout") if "{out}" in command else directory / "stdout.txt"
        if directory.exists():  # `mergewise ab` was killed during this run.
            ab_directory.set_aside([directory, stdout, stderr], out / "unfinished", f"{name}-")
        directory.mkdir(parents=True)
        stderr.parent.mkdir(exist_ok=True)
        begin = time.monotonic()
        try:
            failure = command_runner.launch(command, directory, stdout, stderr, self.options.timeout)
            found = [] if failure else read_side(directory, self.options.machine, left_out=self.left_out[side])
        except (BadInput, NotMeasured) as error:
            failure = f"left no result ({error})"
        except KeyboardInterrupt:
            failure = "was stopped by a signal"
        if failure:
            for log in filter(Path.exists, (stdout, stderr)):
                command_runner.show_last_lines(log)
            kept = ab_directory.set_aside([directory, stdout, stderr], out / "unfinished", f"{name}-")
            raise NotMeasured(
                f"the {side} command `{command}` {failure}; its files are in {kept}, and `mergewise ab "
                f"--resume --out {shlex.quote(str(out))}` continues after the finished runs"
            )
        self.state.seconds.append(time.monotonic() - begin)
        ab_directory.save(out, self.state)
        return found


def run(options: argparse.Namespace) -> int:
    commands = {side: getattr(options, side) for side in SIDES if getattr(options, side)}
    resumes = options.resume and (options.out / "ab.json").exists()
    if len(commands) < 2 and not resumes:
        raise BadInput(f"expected --base COMMAND and --new COMMAND, or --resume with runs in {options.out}")
    output.check_outputs(options, [options.out / "ab.json", *options.out.glob("*/[0-9][0-9]/**/*")])
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    with ab_directory.locked_directory(options.out):
        state = _state(options, commands, resumes)
        session = _Session(options, state)
        rows = sequential_testing.decide(session.look)
    comparison = Comparison(
        *output.labels(options, options.out / "base", options.out / "new"),
        rows,
        state.threshold,
        notes=session.notes(),
        sides={side: side_of(session.unpooled[side]) for side in SIDES},
    )
    return output.publish(comparison, options)
