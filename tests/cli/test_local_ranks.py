# SPDX-License-Identifier: Apache-2.0
"""Local ranks are the user's own command line once more, with the rank in the environment."""

import os
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

from processes import end, lines_until, ranks_of, result_of


def words_of(pid: int, file: str) -> list[bytes]:
    return Path(f"/proc/{pid}/{file}").read_bytes().split(b"\0")


def test_ranks_get_the_same_arguments_and_their_own_local_rank(program: Any, long_config: Path, tmp_path: Path) -> None:
    process = program.start("run", "--ranks=2", "--nvtx", "", "--out", tmp_path / "a b", long_config, LOCAL_RANK="7")
    try:
        lines_until(process, "measuring")
        ranks = ranks_of(process.pid)
        assert [words_of(pid, "cmdline") for pid in ranks] == [words_of(process.pid, "cmdline")] * 2
        told = [word for pid in ranks for word in words_of(pid, "environ") if word.startswith(b"LOCAL_RANK=")]
        assert told == [b"LOCAL_RANK=0", b"LOCAL_RANK=1"]
    finally:
        process.terminate()
        end(process, 60)


def test_a_rank_is_connected_to_rank_0_and_its_two_neighbours(program: Any, long_config: Path, tmp_path: Path) -> None:
    process = program.start("run", long_config, "--ranks", 6, "--timeout", "60s", "--out", tmp_path)
    try:
        lines_until(process, "calibrating")
        connections = {f"socket:[{line.split()[9]}]" for line in Path("/proc/net/tcp").read_text().splitlines()}
        for pid in ranks_of(process.pid)[1:]:
            assert sum(str(fd.readlink()) in connections for fd in Path(f"/proc/{pid}/fd").iterdir()) == 3
    finally:
        process.terminate()
        end(process, 60)


def test_ranks_meet_where_their_launcher_says(program: Any, make_config: Callable[..., Path], tmp_path: Path) -> None:
    done = program.run(
        "run", make_config(strategies=["single"]), "--out", tmp_path / "out", "--rendezvous", "file:/dev/null/nowhere"
    )
    assert done.returncode == 0, done.stderr
    assert result_of(tmp_path / "out")["cases"][0]["ranks"] == 2


def test_the_signal_of_a_rank_that_crashed_is_named(program: Any, long_config: Path, tmp_path: Path) -> None:
    # ASan would turn the signal into an exit code.
    options = f"{os.environ.get('ASAN_OPTIONS', '')}:handle_sigbus=0"
    process = program.start("run", long_config, "--out", tmp_path, ASAN_OPTIONS=options)
    lines_until(process, "warming up")
    os.kill(ranks_of(process.pid)[1], signal.SIGBUS)
    code, errors = end(process, 60)
    assert code == 3 and "rank 1 by signal 7 (SIGBUS" in errors and "rank 0 by signal" not in errors
