# SPDX-License-Identifier: Apache-2.0
"""One rank of test_defer_updates_clock.py: train_deferred_clock.py DIRECTORY PROFILE PLAN"""

import json
import os
import sys
from pathlib import Path

import mergewise
import torch
import torch.distributed as dist
import virtual_clock
from forked_ranks import report
from stand_in import stand_in_for


def main(directory, profile_file, plan_file):
    profile = json.loads(Path(profile_file).read_text())
    virtual_clock.install(profile, int(os.environ["RANK"]), dist.FileStore(f"{directory}/store", -1))
    ddp = torch.nn.parallel.DistributedDataParallel(stand_in_for(profile))
    optimizer = torch.optim.SGD(ddp.parameters(), 0.0, foreach=True)
    result = mergewise.defer_updates(ddp, optimizer, plan_file)
    for _ in range(5):
        begin, virtual_clock.LINK.sent = virtual_clock.COMPUTE.time, []
        ddp(torch.zeros(1, requires_grad=True)).sum().backward()
        if not result.deferred_steps:
            virtual_clock.synchronize()  # DDP waits for its own all-reduces through futures, which the clock misses.
        torch.nn.utils.clip_grad_norm_(ddp.parameters(), 1.0)
        optimizer.step()
        optimizer.zero_grad()
    report(
        {
            "step_ns": virtual_clock.COMPUTE.time - begin,
            "collectives": virtual_clock.LINK.sent,
            "deferred_steps": result.deferred_steps,
        }
    )


if __name__ == "__main__":
    main(*sys.argv[1:])
