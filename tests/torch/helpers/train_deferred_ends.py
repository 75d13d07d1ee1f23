# SPDX-License-Identifier: Apache-2.0
"""One rank of test_defer_updates.py, where a rank goes its own way: train_deferred_ends.py DIRECTORY SCENARIO"""

import os
import signal
import sys
import time
from pathlib import Path
from unittest import mock

import mergewise
import torch
import torch.distributed as dist
from deferred_training import Training, mlp, rank
from forked_ranks import connect, report
from mergewise_torch.deferring.link import GlooLink
from mergewise_torch.ranks import agreement


def started(defers=True, steps=4):
    torch.manual_seed(0)
    training = Training(defers)
    training.start(mlp())
    training.run(steps=range(steps))
    return training


def before_gathers(call):
    """The second rank's link calls this before each all-gather from now on."""
    exchange = GlooLink._exchange

    def delayed(link, received, sent):
        if sent is None and link.rank == 1:
            call()
        exchange(link, received, sent)

    GlooLink._exchange = delayed


def is_right(training, expected):
    return {"is_right": torch.allclose(training.weights(), expected, atol=1e-6)}


def ends_first(expected):
    """The second rank's script ends before it has sent the last step's all-gathers."""
    training = started()
    before_gathers(lambda: time.sleep(0.1))
    training.run(steps=range(1))
    dist.destroy_process_group()
    return {} if int(os.environ["RANK"]) else is_right(training, expected)


def dies(_):
    def die():
        while not Path("stepped").exists():
            time.sleep(0.01)
        report({}, ends_like_a_script=True)
        os._exit(0)

    training, errors = started(), []
    training.results[0].finish()
    before_gathers(die)
    training.run(steps=range(1))
    Path("stepped").touch() if rank() == 0 else time.sleep(60)
    for use in (training.model.state_dict, training.model.state_dict, training.results[0].remove, training.weights):
        try:
            use()
        except mergewise.BucketError as error:
            errors.append(str(error))
    return {"errors": errors}


def interrupted(expected):
    """A signal ends the first rank's wait for an all-gather, as before a preemption, and the rank then saves."""

    def wait_for_the_signal():
        while not Path("interrupted").exists():
            time.sleep(0.01)

    training = started()
    training.results[0].finish()
    before_gathers(wait_for_the_signal)
    training.run(steps=range(1))
    if rank() == 0:
        signal.signal(signal.SIGALRM, signal.default_int_handler)
        try:
            signal.setitimer(signal.ITIMER_REAL, 0.2)
            training.weights()
        except KeyboardInterrupt:
            Path("interrupted").touch()
    return is_right(training, expected)


def removed_on_one_rank(expected):
    training = started(steps=3)
    if rank() == 0:
        training.results[0].remove()
    with mock.patch.object(agreement, "FIRST_STEP_TIMEOUT", 0.2):
        training.run(steps=range(2))
    return is_right(training, expected)


def called_on_one_rank(expected):
    with mock.patch.object(agreement, "FIRST_STEP_TIMEOUT", 0.2):
        return is_right(started(rank() == 0, steps=5), expected)


if __name__ == "__main__":
    connect(30)
    report(globals()[sys.argv[2]](started(False, steps=5).weights()), ends_like_a_script=sys.argv[2] == "ends_first")
