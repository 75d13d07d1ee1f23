# SPDX-License-Identifier: Apache-2.0
"""Records trainings whose forward pass autograd sees only in part: record_traces.py DIRECTORY CASE...

Each case becomes DIRECTORY/CASE.json. The trunk has three layers, and a batch has four samples.
"""

import sys
from pathlib import Path

import torch
from torch import nn
from torch.profiler import profile, schedule
from torch.utils.data import DataLoader

trunk = nn.Sequential(nn.Conv1d(2, 4, 3), nn.Flatten(), nn.Linear(24, 32), nn.ReLU(), nn.Linear(32, 32))
head = nn.Linear(32, 3)
x = torch.randn(4, 2, 8)


def frozen():
    trunk.requires_grad_(False)
    return head(trunk(x))


def no_grad():
    return head(torch.no_grad()(trunk)(x))


def inference_mode():
    return head(torch.inference_mode()(trunk)(x).clone())


def detached():
    return head(trunk(x).detach())


def evaluated():
    with torch.no_grad():
        head(trunk(torch.randn(16, 2, 8)))
    return no_grad()


def loaded():
    def blurred(samples):
        return nn.functional.conv1d(torch.stack(samples), torch.ones(2, 2, 1))

    return head(torch.no_grad()(trunk)(next(iter(DataLoader(x, batch_size=4, collate_fn=blurred)))))


def record(forward, file):
    trunk.requires_grad_(True)
    optimizer = torch.optim.SGD(head.parameters(), lr=0.01)
    with profile(
        record_shapes=True,
        schedule=schedule(wait=1, warmup=1, active=3, repeat=1),
        on_trace_ready=lambda done: done.export_chrome_trace(str(file)),
    ) as profiler:
        for _ in range(5):
            forward().sum().backward()
            optimizer.step()
            optimizer.zero_grad()
            profiler.step()


def record_lightning(file, accumulation):
    import lightning
    from lightning.pytorch.profilers import PyTorchProfiler

    class Probe(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.trunk, self.head = trunk.requires_grad_(False), head

        def training_step(self, batch):
            return self.head(self.trunk(batch)).sum()

        def configure_optimizers(self):
            return torch.optim.SGD(self.head.parameters(), lr=0.01)

    profiler = PyTorchProfiler(
        file.parent / file.stem, record_shapes=True, schedule=schedule(wait=1, warmup=1, active=5, repeat=1)
    )
    trainer = lightning.Trainer(
        accelerator="cpu",
        max_epochs=1,
        profiler=profiler,
        logger=False,
        accumulate_grad_batches=accumulation,
        enable_checkpointing=False,
    )
    trainer.fit(Probe(), DataLoader(torch.randn(40, 2, 8), batch_size=4))
    (written,) = (file.parent / file.stem).glob("*.json")
    written.rename(file)


if __name__ == "__main__":
    torch.set_num_threads(1)
    for case in sys.argv[2:]:
        file = Path(sys.argv[1], f"{case}.json")
        if case.startswith("lightning_"):
            record_lightning(file, accumulation=int(case.removeprefix("lightning_")))
        else:
            record(globals()[case], file)
