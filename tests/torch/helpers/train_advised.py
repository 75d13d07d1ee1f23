# SPDX-License-Identifier: Apache-2.0
"""One rank of test_advised_code.py. It trains with the advised code, and then saves a checkpoint."""

import functools
import hashlib
import json
import os
import sys
import warnings
from pathlib import Path

import accelerate
import forked_ranks
import lightning
import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
import transformers
from fsdp_jobs import batch_for, build_model
from lightning.pytorch.plugins.environments import TorchElasticEnvironment
from torch.distributed.checkpoint.state_dict import get_state_dict
from torch.nn.parallel import DistributedDataParallel
from torch.optim.optimizer import register_optimizer_step_post_hook
from train_sharded import count_collectives

MICRO_BATCHES = 5  # A step has two micro-batches, so the last step is incomplete.
# Advice that keeps DDP's arguments leaves the user's own setup in place.
OWN_SETUPS = {
    "pytorch": "model = DistributedDataParallel(model)",
    "trainer": "import transformers\nargs = transformers.TrainingArguments()",
    "accelerate": "import accelerate\naccelerator = accelerate.Accelerator()",
    "lightning": "import lightning\ntrainer = lightning.Trainer(strategy='ddp')",
}
# The advised code for DDP only sets up the model. These loops are the rest of a user's script.
LOOPS = {
    "pytorch": """
optimizer = torch.optim.AdamW(model.parameters())
for index, batch in enumerate(loader, 1):
    model.require_backward_grad_sync = index in (2, 4, 5)
    model(**batch).loss.backward()
    if model.require_backward_grad_sync:
        optimizer.step()
        optimizer.zero_grad()""",
    "trainer": """
args.gradient_accumulation_steps = 2
trainer = transformers.Trainer(model, args, train_dataset=dataset)
trainer.train()""",
    "accelerate": """
accelerator.gradient_accumulation_steps = 2
model, optimizer, loader = accelerator.prepare(model, torch.optim.AdamW(model.parameters()), loader)
for batch in loader:
    with accelerator.accumulate(model):
        accelerator.backward(model(**batch).loss)
        optimizer.step()
        optimizer.zero_grad()""",
    "lightning": """
trainer.accumulate_grad_batches = 2
trainer.fit(model, loader)""",
}


class Module(lightning.LightningModule):
    def __init__(self, model):
        super().__init__()
        self.model = model

    def training_step(self, batch):
        return self.model(**batch).loss

    def configure_optimizers(self):
        return torch.optim.AdamW(self.parameters())


def warm_up():
    from transformers import LlamaModel, Qwen2Model, Trainer  # noqa: F401


def after_init(owner, then):
    construct = owner.__init__

    def extended(self, *arguments, **keywords):
        construct(self, *arguments, **keywords)
        then(self, **keywords)

    owner.__init__ = extended


def allow_fsdp(state, fsdp_plugin=None, **_):
    """Accelerate takes these steps only on accelerators. All its other code also runs on CPUs."""
    if fsdp_plugin is not None:
        state.distributed_type = accelerate.PartialState().distributed_type = accelerate.DistributedType.FSDP
        state.fsdp_plugin = fsdp_plugin
        if state.mixed_precision != "no":
            fsdp_plugin.set_mixed_precision(state.mixed_precision)


def use_cpus():
    """Supplies what the code calls the user's other arguments."""
    os.environ.update(ACCELERATE_USE_CPU="true", LOCAL_WORLD_SIZE=os.environ["WORLD_SIZE"])
    after_init(accelerate.state.AcceleratorState, allow_fsdp)
    arguments = transformers.TrainingArguments
    arguments.__init__ = functools.partialmethod(
        arguments.__init__, use_cpu=True, num_train_epochs=1, per_device_train_batch_size=1, disable_tqdm=True
    )
    TorchElasticEnvironment.detect = staticmethod(lambda: True)
    lightning.Trainer = functools.partial(
        lightning.Trainer,
        accelerator="cpu",
        devices=dist.get_world_size(),
        max_epochs=1,
        logger=False,
        enable_progress_bar=False,
    )


def whole(model):
    return torch.cat(
        [
            (weight.full_tensor() if hasattr(weight, "full_tensor") else weight).detach().flatten()
            for weight in model.parameters()
        ]
    )


def train(directory, framework, code, shards):
    forked_ranks.connect(300)
    os.chdir(sys.argv[1])
    use_cpus()
    rank, ranks = dist.get_rank(), dist.get_world_size()
    torch.manual_seed(rank)
    model = build_model(directory)
    start = whole(model)
    dist.broadcast(start, 0)
    dataset = [{key: value[0] for key, value in batch_for(model, 1, 8).items()} for _ in range(MICRO_BATCHES * ranks)]
    loader = torch.utils.data.DataLoader(dataset)
    if framework == "pytorch":
        loader = iter(list(loader)[:MICRO_BATCHES])  # The code must work with a loader that has no length.
    counts, steps, ddps = count_collectives(), [], []

    def note_step(*_):
        steps.append(dict(counts))
        counts.clear()

    register_optimizer_step_post_hook(note_step)
    after_init(DistributedDataParallel, lambda ddp, **_: ddps.append(ddp))
    names = {
        "model": Module(model) if framework == "lightning" and not shards else model,
        "loader": loader,
        "dataset": dataset,
        "__name__": __name__,
    }
    if framework == "pytorch" and not shards:
        exec("import mergewise\nfrom torch.nn.parallel import DistributedDataParallel", names)
    warnings.filterwarnings("error", ".*gradient_checkpointing_enable")
    exec(code.replace('"cuda"', '"cpu"'), names)
    if not shards and not ddps and not names.keys() & {"args", "accelerator", "trainer"}:
        exec(OWN_SETUPS[framework], names)
    if not shards:
        exec("import torch, transformers" + LOOPS[framework], names)
    # Trainer and Lightning have saved at the end of the epoch.
    if framework == "accelerate":
        names["accelerator"].save_state("checkpoint")
    elif framework == "pytorch":
        weights, moments = get_state_dict(names["model"], names["optimizer"])
        dcp.save({"weights": weights, "moments": moments}, checkpoint_id="checkpoint")
    dist.barrier()
    end, logs = whole(model), [ddp._get_ddp_logging_data() for ddp in ddps]
    return {
        "weights": hashlib.sha256(end.numpy().tobytes()).hexdigest(),
        "moved": (end - start).abs().max().item(),
        "checkpoints": model.is_gradient_checkpointing,
        "steps": steps,
        "saved": any(Path().rglob("checkpoint*/*")),
        "buckets": [(log.get("rebuilt_bucket_sizes") or log["bucket_sizes"]).count(",") + 1 for log in logs],
    }


if __name__ == "__main__":
    forked_ranks.report(train(**json.loads(Path(sys.argv[2]).read_text())))
