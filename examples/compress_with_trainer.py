# SPDX-License-Identifier: Apache-2.0
"""compress_gradients() under Hugging Face Trainer: torchrun --nproc-per-node 2 examples/compress_with_trainer.py

A tiny GPT-2 learns to count. The script needs no other file, and downloads nothing.
"""

import tempfile

import mergewise
import torch
import torch.distributed as dist
from transformers import GPT2Config, GPT2LMHeadModel, Trainer, TrainingArguments, set_seed

STEPS = 30

set_seed(0)
model = GPT2LMHeadModel(
    GPT2Config(vocab_size=64, n_positions=16, n_embd=64, n_layer=2, n_head=2, bos_token_id=0, eos_token_id=0)
)
samples = [{"input_ids": row, "labels": row} for row in (torch.randint(64, (512, 1)) + torch.arange(16)) % 64]

compression = mergewise.compress_gradients(model, "int8")

with tempfile.TemporaryDirectory() as directory:
    on_cpu = {} if torch.cuda.is_available() else {"use_cpu": True, "ddp_backend": "gloo"}
    arguments = TrainingArguments(
        directory,
        max_steps=STEPS,
        per_device_train_batch_size=4,
        learning_rate=3e-3,
        gradient_accumulation_steps=2,
        logging_steps=10,
        save_strategy="no",
        disable_tqdm=True,
        **on_cpu,
    )
    trainer = Trainer(model, arguments, train_dataset=samples)
    trainer.train()

weights = torch.cat([parameter.detach().flatten() for parameter in model.parameters()])
copies = [torch.empty_like(weights) for _ in range(dist.get_world_size())]
dist.all_gather(copies, weights)
if dist.get_rank() == 0:
    losses = [entry["loss"] for entry in trainer.state.log_history if "loss" in entry]
    print(
        f"{compression.lossy_steps} of {compression.steps} steps were compressed, to "
        f"{compression.bytes_sent / (STEPS * weights.nbytes):.2f} of the bytes. The loss went from {losses[0]:.2f} "
        f"to {losses[-1]:.2f}. The replicas {'are equal' if all(map(weights.equal, copies)) else 'differ'}."
    )
dist.destroy_process_group()
