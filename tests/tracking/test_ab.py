# SPDX-License-Identifier: Apache-2.0
"""Tests `mergewise ab` with commands that print prepared results and log each of their runs."""

import json
import signal
import subprocess
from pathlib import Path

import false_alarms
import pytest
from samples import hyperfine, result

BASE, NEW = "echo base >>log; cat a", "echo new >>log; cat b"


@pytest.fixture(autouse=True)
def prepared(empty_directory):
    for file in "ab":
        Path(file).write_text(result({"ddp": 1}))
    handlers = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGHUP)}
    yield
    for number, handler in handlers.items():
        signal.signal(number, handler)


def launches():
    return Path("log").read_text().split()


@pytest.mark.parametrize(("factor", "code", "pairs"), [(1, 0, 5), (1.2, 1, 12)])
def test_it_runs_recorded_pairs_and_confirms_a_suspicion(mergewise, factor, code, pairs):
    Path("b").write_text(result({"ddp": factor}))
    done = mergewise("ab --base", BASE, "--new", NEW)
    assert done.code == code and "left" in done.err
    assert launches() == json.loads(Path("out/ab/ab.json").read_text())["order"][: 2 * pairs]
    assert set(zip(launches()[::2], launches()[1::2], strict=True)) == {("base", "new"), ("new", "base")}
    assert mergewise("compare out/ab/base out/ab/new").out == done.out


def test_out_is_an_empty_folder_whatever_its_name(mergewise):
    Path("a").write_text(hyperfine())
    done = mergewise("ab --base", 'test -z "$(ls {out}/)" && cp a {out}/x', "--new", 'cp a "{out}"', "-o", "it's $(x)")
    assert done.code == 0 and len(list(Path("it's $(x)").glob("*/0?/?"))) == 10


@pytest.mark.parametrize(
    ("fault", "said"),
    [("exit 7", "exit code 7"), ("exit", "left no result"), ("kill $PPID; exec sleep 600", "stopped by a signal")],
)
def test_after_a_failure_it_resumes_without_measuring_twice(mergewise, fault, said):
    new = f"if [ -e out/ab/new/03 ] && mkdir once; then echo last words >&2; {fault}; fi; {NEW}"
    done = subprocess.run(
        ["mergewise", "ab", "--base", BASE, "--new", new], capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == 3 and said in done.stderr and "| last words" in done.stderr
    assert mergewise("ab --resume --base other").code == 2
    assert mergewise("ab --resume").code == 0 and len(launches()) == 10


def test_a_command_that_hangs_is_ended(mergewise):
    done = mergewise("ab --timeout 0.1s --base", "exec sleep 600", "--new", "exec sleep 600")
    assert done.code == 3 and "--timeout" in done.err


def test_earlier_launches_and_strangers_folders_are_kept(mergewise):
    for _ in range(2):
        mergewise("ab --base", BASE, "--new", NEW)
    assert len(list(Path("out/ab").rglob("stdout.txt"))) == 20
    Path("base").mkdir()
    assert mergewise("ab -o . --base", BASE, "--new", NEW).code == 2


@pytest.mark.slow
def test_simulated_sessions_find_what_is_slower_and_little_else():
    sessions = [false_alarms.session(seed, 0.02, 5)[0] for seed in range(10)]
    assert sum(verdicts[:5].count("slower") for verdicts in sessions) >= 48
    assert sum("slower" in false_alarms.session(seed)[0] for seed in range(20)) <= 1
