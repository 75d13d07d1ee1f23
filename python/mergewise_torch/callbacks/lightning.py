# SPDX-License-Identifier: Apache-2.0
"""Callbacks for Lightning that call tune() or compress_gradients(), and save every rank's state.

By itself Lightning saves only the first rank's state, but each rank has residuals of its own.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import lightning

from mergewise_torch.api import compress_gradients, tune
from mergewise_torch.tuning_result import Tuning

STEPS_KEY = "mergewise_steps"


class TuneCallback(lightning.Callback):  # type: ignore[misc]
    """lightning.Trainer(callbacks=[TuneCallback("tuning", compress="topk,density=0.01")])

    A checkpoint is a single file, so the state is kept in `directory`/step-N. Delete it together with its checkpoint.
    If the model has made M steps in all, as in a second fit, the name is step-N-M.
    """

    _call: Callable[..., Tuning] = staticmethod(tune)

    def __init__(self, directory: str | Path, **arguments: Any) -> None:
        self.tuning: Tuning | None = None
        self._directory, self._arguments = Path(directory), arguments
        self._loaded_steps: int | None = None

    def on_load_checkpoint(
        self, trainer: lightning.Trainer, module: lightning.LightningModule, checkpoint: dict[str, Any]
    ) -> None:
        self._loaded_steps = checkpoint.get(STEPS_KEY)

    def on_train_start(self, trainer: lightning.Trainer, module: lightning.LightningModule) -> None:
        steps, self._loaded_steps = self._loaded_steps, None
        # The finders of learning rate and batch size restore a checkpoint that was saved before tune() was called.
        resumes = trainer.ckpt_path and (steps is not None or trainer.global_step > 0)
        self.tuning = self._call(
            module,
            scaler=getattr(trainer.precision_plugin, "scaler", None),
            **{"resume": self._checkpoint(trainer, steps) if resumes else None, **self._arguments},
        )

    def on_save_checkpoint(
        self, trainer: lightning.Trainer, module: lightning.LightningModule, checkpoint: dict[str, Any]
    ) -> None:
        if self.tuning is not None:
            checkpoint[STEPS_KEY] = self.tuning.steps
            self.tuning.save(self._checkpoint(trainer, checkpoint[STEPS_KEY]))

    def _checkpoint(self, trainer: lightning.Trainer, steps: int | None) -> Path:
        # A new Trainer counts from 0 again, and must not overwrite the state of an earlier fit's checkpoint.
        suffix = "" if steps in (None, trainer.global_step) else f"-{steps}"
        return self._directory / f"step-{trainer.global_step}{suffix}"


class CompressCallback(TuneCallback):
    """lightning.Trainer(callbacks=[CompressCallback("compression", "int8")])"""

    _call = staticmethod(compress_gradients)

    def __init__(self, directory: str | Path, spec: str = "int8", **arguments: Any) -> None:
        super().__init__(directory, spec=spec, **arguments)
