# SPDX-License-Identifier: Apache-2.0
"""One rank of test_printed_code.py. A scenario is a JSON file with a function's name and arguments."""

import copy
import functools
import hashlib
import json
import os
import sys
from pathlib import Path
from typing import Any

import forked_ranks
import lightning
import peft
import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
import transformers
from mergewise_export.shapes import record_shapes
from tiny_families import FAMILIES, dit_with_lora, loss_from, text
from torch.distributed.checkpoint.state_dict import get_model_state_dict
from torch.nn.parallel import DistributedDataParallel
from torch.optim.optimizer import register_optimizer_step_post_hook
from torch.utils.data import DataLoader, default_collate
from train_advised import use_cpus, warm_up, whole  # noqa: F401

BATCH, STEPS, CLIP = 2, 2, 0.0001
SHARDED_STEPS, MICRO_BATCHES = 3, 2
LOOP = """
for batch in loader:
    loss_of(model, batch).backward()
    optimizer.step()
    optimizer.zero_grad()"""
# The code for DDP only sets it up. These are the rest of a user's script.
DDP_SCRIPTS = {
    "pytorch": LOOP,
    "trainer": "\ntransformers.Trainer(model, args, train_dataset=dataset).train()",
    "accelerate": "\nmodel, optimizer, loader = accelerator.prepare(model, optimizer, loader)" + LOOP,
    "lightning": "\ntrainer.fit(Module(model), loader)",
}


def loss_of(model, batch):
    return loss_from(model(**batch))


def adam(model):
    return torch.optim.AdamW(model.parameters(), lr=2e-5)


class Module(lightning.LightningModule):
    def __init__(self, model):
        super().__init__()
        self.model = model

    def training_step(self, batch):
        return loss_of(self.model, batch)

    def configure_optimizers(self):
        return adam(self)


class Samples(torch.utils.data.Dataset):
    """Remembers which samples the framework gave to this rank."""

    def __init__(self, samples):
        self.samples, self.given = samples, []

    def __len__(self):
        return len(self.samples)

    def __getitem__(self, index):
        return self.samples[index]

    def __getitems__(self, indices):
        self.given.append(default_collate([self[index] for index in indices]))
        return [self[index] for index in indices]


def record(family):
    build, sample = FAMILIES[family]
    if build is dit_with_lora:
        build = functools.partial(build, in_place=False)
    return record_shapes(
        build, lambda batch: default_collate([sample() for _ in range(batch)]), name=family, batch=1, loss=loss_from
    )


def start(directory, **training_arguments):
    forked_ranks.connect(300)
    os.chdir(directory)
    use_cpus()
    kind = transformers.TrainingArguments
    kind.__init__ = functools.partialmethod(
        kind.__init__, per_device_train_batch_size=BATCH, learning_rate=2e-5, **training_arguments
    )
    torch.manual_seed(dist.get_rank())


def gathered(tensor):
    return (tensor.full_tensor() if hasattr(tensor, "full_tensor") else tensor).detach().float().flatten().clone()


def run(code, model, dataset, loader, **names):
    """Returns the whole gradients of each step."""
    steps = []

    def note(*_):
        steps.append(
            {name: gathered(weight.grad) for name, weight in model.named_parameters() if weight.grad is not None}
        )

    with register_optimizer_step_post_hook(note):
        exec(
            code.replace('"cuda"', '"cpu"'),
            {"model": model, "dataset": dataset, "loader": loader, "loss_of": loss_of, "__name__": __name__, **names},
        )
    return steps


def run_under_autocast(code, model, dataset, loader):
    model.forward = torch.autocast("cpu", torch.bfloat16)(model.forward)
    return run(
        code,
        model,
        dataset,
        loader,
        optimizer=adam(model),
        transformers=transformers,
        Module=Module,
        DistributedDataParallel=DistributedDataParallel,
    )


def gradient_error(found, expected):
    """Returns the largest relative error of a tensor. One that is almost zero is measured against all of them."""
    assert found.keys() == expected.keys()
    floor = 0.05 * torch.cat(list(expected.values())).norm()
    return max(((found[name] - tensor).norm() / max(tensor.norm(), floor)).item() for name, tensor in expected.items())


def compare_ddp(family, framework, code):
    # Trainer would otherwise multiply the loss of some models by the ranks, with or without our code.
    start(sys.argv[1], max_grad_norm=0, save_strategy="no", average_tokens_across_devices=False)
    build, sample = FAMILIES[family]
    model = build().train()
    reference, before = copy.deepcopy(model), {name: buffer.double() for name, buffer in model.named_buffers()}
    dataset = Samples([sample() for _ in range(BATCH * STEPS * (1 if framework == "pytorch" else 2))])
    found = run_under_autocast(code + DDP_SCRIPTS[framework], model, dataset, DataLoader(dataset, BATCH))
    expected = run_under_autocast(
        "model = DistributedDataParallel(model, find_unused_parameters=True)" + LOOP, reference, None, dataset.given
    )
    # A buffer's error is measured against its change, because statistics start with large values.
    buffers = [
        ((model.get_buffer(name).double() - buffer).norm() / ((buffer - before[name]).norm() + 1e-9)).item()
        for name, buffer in reference.named_buffers()
    ]
    return {
        "gradients": [gradient_error(*pair) for pair in zip(found, expected, strict=True)],
        "buffers": max(buffers, default=0),
    }


def sentence():
    """Nothing predicts the first word, but for GPT-2 Trainer would count its label when it averages the loss."""
    words = text()["input_ids"]
    return {"input_ids": words, "labels": words.index_fill(0, torch.tensor(0), -100)}


def pretrained(config, lora, seed):
    """Loads a checkpoint in bf16. The seed decides what a user adds to it, which is adapters or a new embedding."""
    if dist.get_rank() == 0:
        torch.manual_seed(0)
        built = transformers.AutoModelForCausalLM.from_config(transformers.AutoConfig.from_pretrained(config))
        built.bfloat16().save_pretrained("pretrained")
    dist.barrier()
    model = transformers.AutoModelForCausalLM.from_pretrained("pretrained", dtype=torch.bfloat16)
    torch.manual_seed(seed)
    if lora:
        return peft.get_peft_model(
            model, peft.LoraConfig(r=lora, target_modules="all-linear", task_type="CAUSAL_LM", init_lora_weights=False)
        )
    torch.nn.init.normal_(model.get_input_embeddings().weight, std=0.02)
    return model


def train_without_sharding(model, batches):
    """Computes in bf16 with weights in fp32. Returns the mean gradients of each step, and the last weights."""
    trained = {name: weight for name, weight in model.train().named_parameters() if weight.requires_grad}
    weights, steps = {name: gathered(weight) for name, weight in trained.items()}, []
    optimizer = torch.optim.AdamW(weights.values(), lr=2e-5)
    for begin in range(0, len(batches), MICRO_BATCHES):
        for name, weight in trained.items():
            weight.data, weights[name].grad = weights[name].view_as(weight).bfloat16(), torch.zeros(weight.numel())
        for batch in batches[begin : begin + MICRO_BATCHES]:
            for name, gradient in zip(trained, torch.autograd.grad(model(**batch).loss, trained.values()), strict=True):
                weights[name].grad += gathered(gradient) / MICRO_BATCHES / dist.get_world_size()
        for weight in weights.values():
            dist.all_reduce(weight.grad)
        steps.append({name: weight.grad for name, weight in weights.items()})
        optimizer.step()
    return steps, weights


def compare_sharded(config, lora, framework, code):
    start(sys.argv[1], max_grad_norm=0, lr_scheduler_type="constant")
    reference, model = pretrained(config, lora, 1), pretrained(config, lora, 1 + dist.get_rank())
    first = {name: gathered(weight) for name, weight in reference.named_parameters()}
    loaders = 1 if framework == "pytorch" else dist.get_world_size()
    dataset = Samples([sentence() for _ in range(BATCH * SHARDED_STEPS * MICRO_BATCHES * loaders)])
    calls = []
    next(module for name, module in model.named_modules() if name.endswith(".0.mlp")).register_forward_pre_hook(
        lambda *_: calls.append(None)
    )
    # Trainer and Lightning save at the end of the epoch.
    code += {
        "pytorch": "\ndcp.save(get_model_state_dict(model), checkpoint_id='checkpoint')",
        "accelerate": "\naccelerator.save_state('checkpoint')",
    }.get(framework, "")
    found = run(code, model, dataset, DataLoader(dataset, BATCH), dcp=dcp, get_model_state_dict=get_model_state_dict)
    recomputed = len(calls) == 2 * len(dataset.given)
    expected, weights = train_without_sharding(reference, dataset.given)
    last = {name: gathered(weight) for name, weight in model.named_parameters()}
    own = torch.cat(list(last.values()))
    dist.broadcast(of_rank_0 := own.clone(), 0)
    dist.all_reduce(differences := (own != of_rank_0).sum())
    types = {
        kind: sorted({str(weight.dtype) for weight in model.parameters() if weight.requires_grad == is_trained})
        for kind, is_trained in (("trained", True), ("frozen", False))
    }
    tied = model.get_input_embeddings().weight is model.get_output_embeddings().weight
    prompt = text()["input_ids"][None]
    answer = model.eval().generate(input_ids=prompt, min_new_tokens=2, max_new_tokens=2, synced_gpus=True)
    return {
        "gradients": [gradient_error(*pair) for pair in zip(found, expected, strict=True)],
        "update": gradient_error(*({name: end[name] - first[name] for name in weights} for end in (last, weights))),
        "types": types,
        "tied": tied,
        "recomputed": recomputed,
        "replicas_are_equal": differences.item() == 0,
        "saved": any(Path().rglob("checkpoint*/*")),
        "generated": answer.shape[1] - prompt.shape[1],
    }


def compare_batch_norms(framework: str, code: str, dtype: str) -> dict[str, Any]:
    """Compares the first step of a sharded ResNet with that of a copy in 16 bits."""
    start(sys.argv[1], max_grad_norm=0, save_strategy="no", average_tokens_across_devices=False)
    build, sample = FAMILIES["resnet"]
    torch.manual_seed(0)
    model = build().train()
    reference = copy.deepcopy(model).to(getattr(torch, dtype))
    model.get_input_embeddings = lambda: (
        None
    )  # Accelerate asks for them, and Transformers' ResNet would raise an error.
    torch.manual_seed(dist.get_rank())
    dataset = Samples([sample() for _ in range(BATCH * (1 if framework == "pytorch" else 2))])
    try:
        (found,) = run(code, model, dataset, DataLoader(dataset, BATCH), adam=adam)
    except RuntimeError as error:
        return {"error": str(error)}
    (batch,) = dataset.given
    loss_of(reference, batch | {"pixel_values": batch["pixel_values"].to(reference.dtype)}).backward()
    expected = {name: gathered(weight.grad) / dist.get_world_size() for name, weight in reference.named_parameters()}
    for gradient in expected.values():
        dist.all_reduce(gradient)
    means = (
        {name: gathered(buffer) for name, buffer in one.named_buffers() if name.endswith("running_mean")}
        for one in (model, reference)
    )
    return {"gradients": gradient_error(found, expected), "statistics": gradient_error(*means)}


def two_epochs(directory, config, lora, framework, code, resumes):
    """Adds clipping and checkpoints to the code as a user would. A resumed training runs only the second epoch."""
    start(directory, max_grad_norm=CLIP, save_strategy="epoch", output_dir=".", num_train_epochs=2)
    # With so few tokens, the usual loss scale would overflow and skip the first steps.
    torch.amp.GradScaler.__init__ = functools.partialmethod(torch.amp.GradScaler.__init__, init_scale=16)
    saver = lightning.pytorch.callbacks.ModelCheckpoint(".", "{epoch}", save_top_k=-1)
    lightning.Trainer = functools.partial(lightning.Trainer, max_epochs=2, gradient_clip_val=CLIP, callbacks=saver)
    dataset = [sentence()] * (2 * MICRO_BATCHES * BATCH)
    model = pretrained(config, lora, dist.get_rank() + 9 * resumes)
    if resumes:
        code = code.replace("trainer.train()", "trainer.train('checkpoint-1')")
        code = code.replace("(Sharded(), loader)", "(Sharded(), loader, ckpt_path='epoch=0.ckpt')")
    if framework == "accelerate":
        setup, _, loop = code.rpartition("\n\n")
        clip = f"if accelerator.sync_gradients: accelerator.clip_grad_norm_(model.parameters(), {CLIP})"
        loop = loop.replace("optimizer.step()", f"{clip}\n        optimizer.step()")
        first = "accelerator.load_state('saved')" if resumes else f"{loop}\naccelerator.save_state('saved')"
        code = f"{setup}\n{first}\n{loop}"
    steps = run(code, model, dataset, DataLoader(dataset, BATCH))
    # Loading a checkpoint makes a step with zeros, to create the optimizer's state.
    return {
        "norms": [norm / CLIP for step in steps if (norm := torch.cat(list(step.values())).norm().item())],
        "weights": hashlib.sha256(whole(model).numpy().tobytes()).hexdigest(),
    }


if __name__ == "__main__":
    request = json.loads(Path(sys.argv[2]).read_text())
    forked_ranks.report(globals()[request.pop("function")](**request))
