# SPDX-License-Identifier: Apache-2.0
"""Records a step for shapes/test_users_step.py. A scenario is the name of a job, or a config as JSON."""

import json
import sys

import forked_ranks
import lightning
import torch
from mergewise_export.libraries.job import Sizes
from mergewise_export.libraries.transformers_job import job_of
from mergewise_export.shapes import record_shapes
from torch import nn


class Texts(nn.Linear):
    def forward(self, texts):
        return super().forward(torch.ones(len(texts), 4))


class TwoOutputs(nn.Module):
    def __init__(self, is_auxiliary):
        super().__init__()
        self.body, self.head, self.is_auxiliary = nn.Linear(4, 4), nn.Linear(4, 9), is_auxiliary

    def forward(self, x):
        logits = self.head(hidden := self.body(x))
        return logits, (hidden if self.is_auxiliary else logits).sum()


class Coder(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.encoder, self.decoder = nn.Linear(4, 2), nn.Linear(2, 4)

    def forward(self, x):
        return self.encoder(x)

    def training_step(self, batch):
        self.log("loss", loss := self.decoder(self(batch["image"])).sum())
        return {"loss": loss}


def floats(batch):
    return torch.ones(batch, 4)


JOBS = {
    "texts": (lambda: Texts(4, 8), lambda batch: (["a text"] * batch,)),
    "own loss": (lambda: TwoOutputs(False), floats),
    "auxiliary loss": (lambda: TwoOutputs(True), floats),
    "training step": (Coder, lambda batch: {"image": floats(batch)}),
    "forward's inputs": (Coder, floats),
}


def record(name):
    if name in JOBS:
        return record_shapes(*JOBS[name], name=name, batch=64)
    config = json.loads(name)
    job = job_of(config, Sizes(config.pop("length")))
    return record_shapes(job.build, job.default_inputs()[0].make, name="config", batch=1, loss=job.loss)


if __name__ == "__main__":
    forked_ranks.report(record(sys.argv[2]))
