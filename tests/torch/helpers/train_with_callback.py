# SPDX-License-Identifier: Apache-2.0
"""One rank of test_tune_frameworks.py: train_with_callback.py DIRECTORY CASE...

Each case trains under a framework, and then once more from the checkpoint that lies after the search.
"""

import copy
import hashlib
import json
import os
import sys
from functools import partial
from pathlib import Path
from unittest import mock

import torch
from mergewise_torch import output
from mergewise_torch.search.candidate import Buckets
from mergewise_torch.tuning import compressed

TUNE = {"compress": "topk,density=0.01", "strategy": "omgs", "steps": 10}
SAVED, STEPS = 12, 16
draw = torch.Generator().manual_seed(0)
# One epoch ends at the checkpoint, where Trainer resumes with the very next batch.
SAMPLES = [{"x": torch.randn(32, generator=draw), "labels": torch.randn(4, generator=draw)} for _ in range(8 * SAVED)]


class Net(torch.nn.Module):
    def __init__(self):
        super().__init__()
        torch.manual_seed(0)
        self.layers = torch.nn.Sequential(torch.nn.Linear(32, 64), torch.nn.Tanh(), torch.nn.Linear(64, 4))

    def forward(self, x, labels):
        return {"loss": (self.layers(x) - labels).square().mean()}


def new_trainer(directory, fixed="", **options):
    from mergewise_torch.callbacks.trainer import CompressCallback, TuneCallback
    from transformers import Trainer, TrainingArguments

    arguments = TrainingArguments(
        directory,
        max_steps=STEPS,
        per_device_train_batch_size=2,
        learning_rate=1e-2,
        gradient_accumulation_steps=2,
        disable_tqdm=True,
        use_cpu=True,
        ddp_backend="gloo",
        **{"save_steps": SAVED, **options},
    )
    trainer = Trainer(Net(), arguments, train_dataset=SAMPLES)
    callback = CompressCallback(trainer, fixed) if fixed else TuneCallback(trainer, **TUNE)
    trainer.add_callback(callback)
    return trainer, callback


def with_trainer(directory, resumes, **options):
    """The resumed job writes to another directory than the one that it resumes from."""
    trainer, callback = new_trainer(directory / str(resumes), **options)
    trainer.train(resume_from_checkpoint=str(directory / f"False/checkpoint-{SAVED}") if resumes else None)
    return trainer.model, callback.tuning


def compiled(directory, resumes, fixed=""):
    return with_trainer(directory, resumes, fixed=fixed, torch_compile=True, torch_compile_backend="aot_eager")


def preempted(directory, resumes):
    from transformers import TrainerCallback
    from transformers.trainer_jit_checkpoint import JITCheckpointCallback

    class Preempt(TrainerCallback):
        def on_step_end(self, args, state, control, **_):
            # This is what Trainer's handler of SIGTERM does after three seconds.
            saver.jit_manager.is_checkpoint_requested = state.global_step == SAVED

    if not resumes:
        return with_trainer(directory / "whole", False)
    trainer, _ = new_trainer(directory / "False", enable_jit_checkpoint=True, save_steps=1000)
    (saver,) = (hook for hook in trainer.callback_handler.callbacks if isinstance(hook, JITCheckpointCallback))
    trainer.add_callback(Preempt())
    # In Transformers, all ranks race to remove one marker of the checkpoint, and the loser raises.
    with mock.patch("os.remove", lambda path: Path(path).unlink(missing_ok=True)):
        trainer.train()
    torch.distributed.barrier()
    return with_trainer(directory, True)


def rolled_back(directory, resumes):
    trainer, callback = new_trainer(directory / str(resumes))
    trainer.train()
    if resumes:
        torch.distributed.barrier()
        trainer.train(resume_from_checkpoint=str(directory / f"True/checkpoint-{SAVED}"))
    return trainer.model, callback.tuning


def with_accelerate(directory, resumes, fixed=""):
    from accelerate import Accelerator
    from mergewise_torch import compress_gradients, tune

    accelerator, net = Accelerator(cpu=True), Net()
    tuning = compress_gradients(net, fixed) if fixed else tune(net, **TUNE)
    accelerator.register_for_checkpointing(tuning)
    model, optimizer = accelerator.prepare(net, torch.optim.AdamW(net.parameters(), lr=1e-2))
    if resumes:
        accelerator.load_state(directory)
    for step in range(SAVED * resumes, STEPS):
        if step == SAVED and not resumes:
            accelerator.save_state(directory)
        accelerator.backward(model(**SAMPLES[2 * step + accelerator.process_index])["loss"])
        optimizer.step()
        optimizer.zero_grad()
    return net, tuning


def with_lightning(directory, resumes, finds_rate=False, fits_again=False, fixed=""):
    import lightning
    from mergewise_torch.callbacks.lightning import CompressCallback, TuneCallback

    class Task(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.net = Net()

        def training_step(self, _):
            # Lightning by itself repeats a batch after a restart.
            return self.net(**SAMPLES[2 * self.global_step + self.global_rank])

        def configure_optimizers(self):
            return torch.optim.AdamW(self.parameters(), lr=1e-2)

    task, saved = Task(), directory / "tuning"
    callback = CompressCallback(saved, fixed) if fixed else TuneCallback(saved, **TUNE)

    def fit(out, *more, checkpoint=None):
        saves = lightning.pytorch.callbacks.ModelCheckpoint(directory / out, "{step}", save_top_k=-1)
        trainer = lightning.Trainer(
            strategy="ddp",
            devices=2,
            max_steps=STEPS,
            logger=False,
            enable_progress_bar=False,
            callbacks=[callback, saves, *more],
            enable_model_summary=False,
        )
        with mock.patch.object(output, "warn") as warn:
            trainer.fit(task, torch.utils.data.DataLoader(SAMPLES, batch_size=4), ckpt_path=checkpoint)
        warn.assert_not_called()

    finder = lightning.pytorch.callbacks.LearningRateFinder(num_training_steps=3, update_attr=False)
    fit(
        "out",
        *[finder] * (finds_rate and not resumes),
        checkpoint=directory / f"out/step={SAVED}.ckpt" if resumes else None,
    )
    first = copy.deepcopy((task, callback.tuning))
    if fits_again and not resumes:
        fit("second")
        assert callback.tuning.lossy_steps == first[1].lossy_steps + STEPS
    return first


def result(run, directory, resumes):
    model, tuning = run(directory, resumes)
    weights = b"".join(parameter.detach().numpy().tobytes() for parameter in model.parameters())
    torch.distributed.barrier()
    return {
        "weights": hashlib.sha256(weights).hexdigest(),
        **vars(tuning),
        "counters": [tuning.steps, tuning.lossy_steps, tuning.bytes_sent],
    }


CASES = {
    "trainer": with_trainer,
    "sigterm": preempted,
    "rollback": rolled_back,
    "compiled": compiled,
    "accelerate": with_accelerate,
    "lightning": with_lightning,
    "lr finder": partial(with_lightning, finds_rate=True),
    "second fit": partial(with_lightning, fits_again=True),
    "fixed trainer": partial(with_trainer, fixed=TUNE["compress"]),
    "fixed accelerate": partial(with_accelerate, fixed="int8"),
    "fixed compiled": partial(compiled, fixed="int8"),
    "fixed lightning": partial(with_lightning, fits_again=True, fixed="int4"),
}


def warm_up():
    import lightning  # noqa: F401
    from transformers import Trainer  # noqa: F401


if __name__ == "__main__":
    # Some cases search twice, and a plan from real times could differ between the two.
    with mock.patch.object(
        compressed, "compressed_candidates", lambda *_: [Buckets({"bucket_cap_mb_list": [0.001, 1.0]}, [], 1.0)]
    ):
        found = {
            case: [result(CASES[case], Path(sys.argv[1], case), resumes) for resumes in (False, True)]
            for case in sys.argv[2:]
        }
    Path(sys.argv[1], f"{os.environ['RANK']}.json").write_text(json.dumps(found))
    torch.distributed.barrier()
    torch.distributed.destroy_process_group()
