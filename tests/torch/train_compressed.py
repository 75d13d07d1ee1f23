# SPDX-License-Identifier: Apache-2.0
"""One rank of test_compression.py. It prints each case's name, and "ok" or the traceback, as JSON.

Usage: train_compressed.py RANK RANKS DIRECTORY MODULE.CASE...
"""

import faulthandler
import importlib
import json
import os
import sys
import traceback
from datetime import timedelta

import torch.distributed as dist


def main(rank, ranks, directory, cases):
    faulthandler.enable()
    outcomes = {}
    for case in cases:
        # Each case has a group of its own, so that one which fails on one rank does not spoil the next.
        dist.init_process_group("gloo", store=dist.FileStore(f"{directory}/{case}", ranks), rank=rank, world_size=ranks,
                                timeout=timedelta(seconds=90))
        dist.barrier()  # A case that sends nothing could end the group while another rank is still connecting.
        module, _, name = case.partition(".")
        try:
            getattr(importlib.import_module(f"compression_{module}"), name)()
            outcomes[case] = "ok"
        except Exception:
            outcomes[case] = traceback.format_exc()
        dist.destroy_process_group()
    print(json.dumps(outcomes), flush=True)
    # Gloo's threads can abort an interpreter that is shutting down while they release a callback.
    os._exit(0)


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]), sys.argv[3], sys.argv[4:])
