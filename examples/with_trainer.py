# SPDX-License-Identifier: Apache-2.0
"""tune() under Hugging Face Trainer: torchrun --nproc-per-node 2 examples/with_trainer.py"""

import tempfile

import mergewise
import torch
from tiny_models import from_command_line
from transformers import Trainer, TrainingArguments

model, samples, steps = from_command_line()
tuning = mergewise.tune(model)

with tempfile.TemporaryDirectory() as directory:
    on_cpu = {} if torch.cuda.is_available() else {"use_cpu": True, "ddp_backend": "gloo"}
    arguments = TrainingArguments(
        directory,
        max_steps=steps,
        per_device_train_batch_size=4,
        learning_rate=1e-3,
        gradient_accumulation_steps=2,
        save_steps=20,
        disable_tqdm=True,
        **on_cpu,
    )
    Trainer(model, arguments, train_dataset=samples).train()
