# SPDX-License-Identifier: Apache-2.0
"""Callbacks for Hugging Face Trainer that call tune() or compress_gradients(), and save every rank's state.

By itself Trainer saves only the first rank's state, but each rank has residuals of its own.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import transformers

from mergewise_torch.api import compress_gradients, tune
from mergewise_torch.tuning_result import Tuning


class TuneCallback(transformers.TrainerCallback):  # type: ignore[misc]
    """trainer.add_callback(TuneCallback(trainer, compress="topk,density=0.01"))

    The state is kept inside each checkpoint, including the one that Trainer writes on SIGTERM.
    """

    _call: Callable[..., Tuning] = staticmethod(tune)

    def __init__(self, trainer: transformers.Trainer, **arguments: Any) -> None:
        self.tuning: Tuning | None = None
        self._trainer, self._arguments = trainer, arguments
        self._loaded: str | None = None
        self._saved_step: int | None = None
        # Trainer tells callbacks neither where it resumes from, nor of its checkpoint on SIGTERM. It calls these two
        # private methods on all ranks with the checkpoint's directory. Without them, the public events are used.
        for name, wrapper in (("_save_rng_state", self._save_too), ("_load_optimizer_and_scheduler", self._note_load)):
            if hasattr(trainer, name):
                setattr(trainer, name, partial(wrapper, getattr(trainer, name)))

    def on_train_begin(
        self,
        args: transformers.TrainingArguments,
        state: transformers.TrainerState,
        control: transformers.TrainerControl,
        **_: object,
    ) -> None:
        resume = self._loaded or (self._checkpoint(args, state) if state.global_step > 0 else None)
        self._loaded = self._saved_step = None
        self.tuning = self._call(
            self._trainer.model, scaler=self._trainer.accelerator.scaler, **{"resume": resume, **self._arguments}
        )

    def on_save(
        self,
        args: transformers.TrainingArguments,
        state: transformers.TrainerState,
        control: transformers.TrainerControl,
        **_: object,
    ) -> None:
        if self.tuning is not None and self._saved_step != state.global_step:
            self.tuning.save(self._checkpoint(args, state))

    def _save_too(self, save: Callable[[str], None], output_dir: str) -> None:
        save(output_dir)
        if self.tuning is not None:
            self.tuning.save(output_dir)
            self._saved_step = self._trainer.state.global_step

    def _note_load(self, load: Callable[[str | None], None], checkpoint: str | None) -> None:
        load(checkpoint)
        self._loaded = checkpoint

    @staticmethod
    def _checkpoint(args: transformers.TrainingArguments, state: transformers.TrainerState) -> Path:
        return Path(args.output_dir, f"checkpoint-{state.global_step}")


class CompressCallback(TuneCallback):
    """trainer.add_callback(CompressCallback(trainer, "int8"))"""

    _call = staticmethod(compress_gradients)

    def __init__(self, trainer: transformers.Trainer, spec: str = "int8", **arguments: Any) -> None:
        super().__init__(trainer, spec=spec, **arguments)
