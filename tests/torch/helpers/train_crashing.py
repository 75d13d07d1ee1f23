# SPDX-License-Identifier: Apache-2.0
"""One rank of test_scenarios.py, whose scenarios end badly on the second rank: train_crashing.py DIRECTORY SCENARIO"""

import atexit
import os
import resource
import threading

import torch
from forked_ranks import run_over_tcp

RANK = int(os.environ["RANK"])


def crashes():
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    os.abort()


def hangs():
    threading.Event().wait()


FAULTS = {
    "crashes": crashes,
    "raises": lambda: 1 / 0,
    "hangs": hangs,
    "fails at exit": lambda: atexit.register(os._exit, 7),
}


def run(name):
    is_fresh, torch.was_touched = not hasattr(torch, "was_touched"), True
    if RANK == 1 and name in FAULTS:
        FAULTS[name]()
    return {"rank": RANK, "is_fresh": is_fresh, "drawn": torch.rand(4).tolist()}


if __name__ == "__main__":
    run_over_tcp(run, 600, ends_like_a_script=["fails at exit"])
