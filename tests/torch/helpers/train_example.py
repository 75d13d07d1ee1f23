# SPDX-License-Identifier: Apache-2.0
"""One rank of test_tune_frameworks.py: train_example.py DIRECTORY SCRIPT MODEL STRATEGY.

Runs a script of examples/ twice: with a tune() that does nothing, and with the real one.
"""

import contextlib
import functools
import hashlib
import io
import json
import os
import runpy
import sys
from pathlib import Path

import mergewise_torch
import torch
from torch.nn.parallel import DistributedDataParallel

EXAMPLES = Path(__file__).resolve().parents[3] / "examples"
ddps, first_weights = [], []
construct = DistributedDataParallel.__init__


def digest(module):
    return hashlib.sha256(b"".join(p.detach().numpy().tobytes() for p in module.parameters())).hexdigest()


def noting(ddp, *arguments, **options):
    construct(ddp, *arguments, **options)
    ddps.append(ddp)
    first_weights.append(digest(ddp))


def run(tune):
    mergewise_torch.tune = tune
    with contextlib.redirect_stdout(io.StringIO()) as said:
        tuning = runpy.run_path(str(EXAMPLES / script), run_name="__main__")["tuning"]
    logged = ddps[-1]._get_ddp_logging_data()
    return {
        "weights": digest(ddps[-1]),
        "first_weights": first_weights[-1],
        "tuning": tuning and vars(tuning),
        "said": [line for line in said.getvalue().splitlines() if "mergewise: " in line],
        "built": [int(size) for size in (logged.get("rebuilt_bucket_sizes") or logged["bucket_sizes"]).split(",")],
        "gradients": [4 * p.numel() for p in ddps[-1].parameters() if p.requires_grad],
    }


def warm_up():
    import lightning  # noqa: F401
    import peft  # noqa: F401
    from transformers import Trainer  # noqa: F401


if __name__ == "__main__":
    directory, script, model, strategy = sys.argv[1:]
    sys.path.insert(0, str(EXAMPLES))
    sys.argv = [script, "--model", model, "--steps", "30"]
    DistributedDataParallel.__init__ = noting
    real = functools.partial(mergewise_torch.tune, steps=24, strategy=strategy or None)
    found = {"plain": run(lambda _: None), "tuned": run(real)}
    Path(directory, f"{os.environ['RANK']}.json").write_text(json.dumps(found))
    torch.distributed.barrier()
    torch.distributed.destroy_process_group()
