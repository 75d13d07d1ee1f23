# SPDX-License-Identifier: Apache-2.0
"""Runs a scenario of a script in tests/torch/helpers on ranks of its own, and prints what each rank found.

The tests get the same from `scenarios_of`. tests/torch/helpers/fork_server.py starts the ranks.
"""

import argparse
import atexit
import contextlib
import functools
import json
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from needs import NEW_TORCH_PYTHON, skip_or_fail
from torch_ranks import HELPERS, free_port, rank_environment

SECONDS = 240


class ForkServer:
    """The process that has imported PyTorch in one interpreter."""

    def __init__(self, python):
        self.log = tempfile.TemporaryFile("w+")  # noqa: SIM115
        self.process = subprocess.Popen(
            [python, HELPERS / "fork_server.py"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self.log,
            text=True,
            start_new_session=True,
            env={**rank_environment(), "GLOO_SOCKET_IFNAME": "lo"},
        )

    def ask(self, request):
        """Returns None, or why the scenario failed."""
        with contextlib.suppress(BrokenPipeError):
            os.write(self.process.stdin.fileno(), f"{json.dumps(request)}\n".encode())
        answer = json.loads(self.process.stdout.readline() or '"broken"')
        if answer != "broken":
            return self.ask(request) if answer == "again" else answer
        self.log.seek(0)
        return f"the fork server has ended:\n{self.log.read()[-6000:]}"

    def close(self):
        """Also ends the ranks of an interrupted scenario, and the programs that ranks have left behind."""
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.communicate()
        self.log.close()


_servers = {}


@atexit.register
def _close_servers():
    while _servers:
        _servers.popitem()[1].close()


@functools.cache
def _has_torch(python):
    asking = [python, "-c", "import importlib.util, sys; sys.exit(not importlib.util.find_spec('torch'))"]
    return Path(python).exists() and subprocess.run(asking, check=False).returncode == 0


@functools.cache
def _run(python, script, ranks, seconds, *arguments):
    """Returns why the scenario failed or None, and for each rank its output and its findings as JSON."""
    if python not in _servers:
        _servers[python] = ForkServer(python)
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        try:
            failure = _servers[python].ask(
                {
                    "script": str(HELPERS / script),
                    "directory": directory,
                    "ranks": ranks,
                    "seconds": seconds,
                    "arguments": arguments,
                    "port": free_port(),
                }
            )
        except BaseException:
            _close_servers()  # The next scenario would get this one's answer.
            raise
        logs, findings = (
            [
                file.read_text(errors="replace") if file.exists() else ""
                for file in (Path(directory, f"{rank}.{kind}") for rank in range(ranks))
            ]
            for kind in ("log", "json")
        )
    if not failure and not all(findings):
        failure = f"rank {findings.index('')} ended without a report"
    return failure, logs, findings


def scenarios_of(script, ranks=2, python=NEW_TORCH_PYTHON, seconds=SECONDS):
    """Returns a function that gives each rank's findings in the scenario of a name, or fails the test.

    A scenario runs once, when it is first asked for. Further arguments of the function go to the script.
    """

    def findings_in(name, *arguments):
        if not _has_torch(python):
            skip_or_fail(f"there is no {python} with PyTorch: run ci/setup.sh --tests")
        failure, logs, findings = _run(python, script, ranks, seconds, str(name), *map(str, arguments))
        if failure:
            raise AssertionError(
                "\n".join(
                    [
                        f"The scenario {name!r} of {script} failed: {failure}",
                        *(f"--- rank {rank}\n{log[-6000:]}" for rank, log in enumerate(logs)),
                    ]
                )
            )
        return [json.loads(text) for text in findings]

    return findings_in


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("script", help="such as train_fixed.py")
    parser.add_argument("scenario", nargs="+", help="its name, and its arguments if it has any")
    parser.add_argument("--ranks", type=int, default=2, help="default: %(default)s; train_replicas.py needs 4")
    parser.add_argument("--python", default=NEW_TORCH_PYTHON, help="an interpreter with PyTorch")
    parser.add_argument("--seconds", type=int, default=SECONDS, help="when a hang is ended; default: %(default)s")
    options = parser.parse_args()
    if not _has_torch(options.python):
        parser.error(f"there is no {options.python} with PyTorch: run ci/setup.sh --tests")
    script = Path(options.script).name
    failure, logs, findings = _run(options.python, script, options.ranks, options.seconds, *options.scenario)
    for rank, (log, text) in enumerate(zip(logs, findings, strict=True)):
        print(f"--- rank {rank}\n{log}{text}")
    return failure and f"The scenario failed: {failure}"


if __name__ == "__main__":
    sys.exit(main())
