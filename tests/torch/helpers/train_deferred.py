# SPDX-License-Identifier: Apache-2.0
"""One rank of test_defer_updates.py: train_deferred.py DIRECTORY CASE

The case runs under plain DDP and then with the call, and the rank reports how far the two are apart.
"""

import contextlib
import io
import sys
import warnings

import deferred_life  # noqa: F401 (These modules add their cases.)
import deferred_loops  # noqa: F401
import deferred_losses  # noqa: F401
import deferred_models  # noqa: F401
import deferred_readers  # noqa: F401
import torch
import torch.distributed as dist
import transformers as hf
from deferred_training import CASES, Training, flat
from forked_ranks import connect, report

WITH_TORCHSCRIPT = ("torchscript", "torchscript_then_penalty", "scripting_needs_finish", "model_is_traced")


def warm_up():
    return hf.BertModel, hf.GPT2LMHeadModel, hf.LlamaForCausalLM, hf.T5ForConditionalGeneration


def outcome(name, defers):
    torch.set_default_dtype(torch.float64)
    torch.manual_seed(0)
    training = Training(defers)
    found = flat(CASES[name](training) or [0.0])
    weights = training.weights() if training.models else torch.zeros(1)
    return training, weights, weights - flat(training.first or [0.0]), found


def main(name):
    if name in WITH_TORCHSCRIPT and not hasattr(torch.jit, "script"):
        report({"lacks": f"PyTorch {torch.__version__} has no TorchScript"})
    connect(30)
    with warnings.catch_warnings(record=True):
        _, _, *expected = outcome(name, False)
    with warnings.catch_warnings(record=True) as warned, contextlib.redirect_stdout(io.StringIO()) as said:
        warnings.simplefilter("always")
        training, weights, *found = outcome(name, True)
    dist.broadcast(first := weights.clone(), 0)
    errors = [float((own - right).norm() / (right.norm() + 1e-30)) for own, right in zip(found, expected, strict=True)]
    report(
        {
            "errors": errors,
            "tolerance": training.tolerance,
            "replicas_equal": torch.equal(first, weights),
            "deferred_steps": [result.deferred_steps for result in training.results],
            "said": [line for line in said.getvalue().splitlines() if "mergewise" in line],
            "warned": [str(one.message) for one in warned if "mergewise" in str(one.message)],
        }
    )


if __name__ == "__main__":
    report(list(CASES)) if sys.argv[2] == "names" else main(sys.argv[2])
