# SPDX-License-Identifier: Apache-2.0
"""Runs one case on its ranks: run.py CASE. Without a case it lists them, for which it needs no PyTorch.

Exit codes: 0 passed, 1 failed, 2 no such case, 77 this machine cannot run the case (it prints why).
"""

import ast
import importlib.metadata
import multiprocessing
import sys
import tempfile
from multiprocessing.connection import wait
from pathlib import Path

RANKS = {"hosts": 4}  # The cases of other modules have two.


def cases():
    """MODULE.FUNCTION for each public function of the files cases_MODULE.py."""
    return [
        f"{file.stem.removeprefix('cases_')}.{node.name}"
        for file in sorted(Path(__file__).parent.glob("cases_*.py"))
        for node in ast.parse(file.read_text(encoding="utf-8")).body
        if isinstance(node, ast.FunctionDef) and not node.name.startswith("_")
    ]


def run(case):
    import rank
    import torch._dynamo  # noqa: F401 (DDP imports it, which takes seconds. The ranks inherit it.)

    # Importing PyTorch has left a bundle's wheel open in this cache, and forked ranks would share its file position.
    importlib.metadata.MetadataPathFinder().invalidate_caches()
    # Forking is safe, since nothing has touched CUDA yet.
    context = multiprocessing.get_context("fork")
    size = RANKS.get(case.partition(".")[0], 2)
    with tempfile.TemporaryDirectory() as directory:
        ranks = [context.Process(target=rank.main, args=(case, index, size, directory)) for index in range(size)]
        for process in ranks:
            process.start()
        wait([process.sentinel for process in ranks])
        # The other ranks get a moment to say what they saw.
        for process in ranks:
            process.join(10)
            process.kill()
            process.join()
    codes = [process.exitcode for process in ranks]
    if set(codes) in ({0}, {rank.LEFT_OUT}):
        return codes[0]
    print(f"{case} failed: the ranks' exit codes are {codes}")
    return 1


if __name__ == "__main__":
    if len(sys.argv) == 1:
        print("\n".join(cases()))
    elif len(sys.argv) == 2 and sys.argv[1] in cases():
        sys.exit(run(sys.argv[1]))
    else:
        print(f"run.py: expected one of {', '.join(cases())}", file=sys.stderr)
        sys.exit(2)
