# SPDX-License-Identifier: Apache-2.0
"""The ranks and interpreters on which the scenarios of tests/torch/helpers/train_buckets.py run."""

from needs import NEW_TORCH_PYTHON, TORCH_PYTHON
from scenarios import scenarios_of

MODELS = ["resnet18", "gpt", "odd"]
KINDS = [
    "accumulation",
    "static_graph",
    "fp16",
    "bf16",
    "mixed",
    "sparse",
    "sparse_unused",
    "called_forward",
    "given_ddp",
    "compiled",
]
STUCK = ["fails_later", "fails_first_in_collective", "fails_in_other_group", "runs_out_of_batches"]
LAUNCHES = {2: (2, NEW_TORCH_PYTHON), "older": (2, TORCH_PYTHON), 4: (4, NEW_TORCH_PYTHON)}


def of(launch, scenario):
    """What each rank found in a scenario."""
    return scenarios_of("train_buckets.py", *LAUNCHES[launch], seconds=600)(scenario)
