# SPDX-License-Identifier: Apache-2.0
"""Like train_deferred.py, with cases in which Trainer, Accelerate or Lightning runs the loop."""

import os
import sys
from functools import partial
from unittest import mock

import lightning
import torch
from accelerate import Accelerator
from deferred_training import ADAMW, CASES, batch, case, flat, mlp, plan_for, rank
from torch import nn
from train_deferred import main
from transformers import Trainer, TrainingArguments

STEPS = 8


class Regression(nn.Module):
    def __init__(self):
        super().__init__()
        self.layers = mlp()

    def forward(self, x, labels):
        return {"loss": (self.layers(x) - labels).square().mean()}


def samples():
    return [{"x": torch.randn(16), "labels": torch.randn(16)} for _ in range(64)]


def under_trainer(t, **options):
    """It also returns the logged norms and losses, and the checkpoint's state of the optimizer."""
    t.in_float32()
    arguments = TrainingArguments(
        f"trainer{t.defers}",
        max_steps=STEPS,
        per_device_train_batch_size=2,
        use_cpu=True,
        learning_rate=1e-2,
        gradient_accumulation_steps=2,
        max_grad_norm=0.1,
        save_steps=5,
        logging_steps=1,
        disable_tqdm=True,
        ddp_backend="gloo",
        **options,
    )
    trainer = Trainer(model := t.watch(Regression()), arguments, train_dataset=samples())
    t.call(model, trainer.create_optimizer())
    trainer.train()
    saved = torch.load(f"trainer{t.defers}/checkpoint-5/optimizer.pt")["state"]
    return [
        *(entry[key] for entry in trainer.state.log_history[:-1] for key in ("loss", "grad_norm")),
        *(own["exp_avg"] for own in saved.values()),
    ]


CASES["trainer"] = partial(under_trainer, ddp_find_unused_parameters=False)
CASES["trainer_with_its_defaults"] = under_trainer


@case
def accelerate(t):
    accelerator, model = Accelerator(cpu=True, gradient_accumulation_steps=2), t.watch(Regression())
    model, optimizer = accelerator.prepare(model, ADAMW(model.parameters()))
    t.call(model, optimizer)
    torch.manual_seed(rank())
    for _ in range(2 * STEPS):
        with accelerator.accumulate(model):
            accelerator.backward(model(batch(), batch())["loss"])
            if accelerator.sync_gradients:
                accelerator.clip_grad_norm_(model.parameters(), 0.1)
            optimizer.step()
            optimizer.zero_grad()


class Lit(lightning.LightningModule):
    def __init__(self, t, is_automatic):
        super().__init__()
        self.t, self.model, self.automatic_optimization = t, t.watch(Regression()), is_automatic

    def training_step(self, given):
        loss = self.model(**given)["loss"]
        if not self.automatic_optimization:
            self.manual_backward(loss)
            self.optimizers().step()
            self.optimizers().zero_grad()
        return loss

    def configure_optimizers(self):
        self.t.call(self.model, optimizer := ADAMW(self.parameters()), plan_for(self.model, [2, 10, 18], [0, 1]))
        return optimizer


def under_lightning(t, is_automatic=True, **options):
    trainer = lightning.Trainer(
        accelerator="cpu",
        devices=torch.distributed.get_world_size(),
        strategy="ddp",
        max_steps=STEPS,
        logger=False,
        enable_checkpointing=False,
        enable_progress_bar=False,
        enable_model_summary=False,
        **options,
    )
    with mock.patch.dict(os.environ):  # Lightning removes the launcher's variables.
        trainer.fit(Lit(t, is_automatic), torch.utils.data.DataLoader(samples(), batch_size=2))
    return [flat(own["exp_avg"] for own in trainer.optimizers[0].state.values())]


CASES["lightning"] = partial(under_lightning, gradient_clip_val=0.1, accumulate_grad_batches=2)
CASES["lightning_by_hand"] = partial(under_lightning, is_automatic=False)

if __name__ == "__main__":
    main(sys.argv[2])
