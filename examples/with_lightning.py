# SPDX-License-Identifier: Apache-2.0
"""tune() under Lightning, which starts its two processes itself: python examples/with_lightning.py"""

from typing import Any

import lightning
import mergewise
import torch
from tiny_models import from_command_line


class Task(lightning.LightningModule):  # type: ignore[misc]
    def __init__(self, model: Any) -> None:
        super().__init__()
        self.model = model

    def training_step(self, batch: dict[str, Any]) -> Any:
        return self.model(**batch).loss

    def configure_optimizers(self) -> Any:
        return torch.optim.AdamW(self.parameters(), lr=1e-3)


model, samples, steps = from_command_line()
task = Task(model)
tuning = mergewise.tune(task)

trainer = lightning.Trainer(
    strategy="ddp",
    devices=2,
    max_steps=steps,
    accumulate_grad_batches=2,
    logger=False,
    enable_checkpointing=False,
    enable_progress_bar=False,
    enable_model_summary=False,
)
trainer.fit(task, torch.utils.data.DataLoader(samples, batch_size=4))
