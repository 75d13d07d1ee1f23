# SPDX-License-Identifier: Apache-2.0
"""The compression hook on real ranks. Each public function of the compression_*.py of MODULES is a case."""

import re

import pytest
from needs import NEW_TORCH_PYTHON, TORCH_PYTHON
from scenarios import scenarios_of
from torch_ranks import HELPERS

MODULES = ("call", "means", "state", "ranks", "checkpoints", "updates")
CASES = [
    f"{module}.{name}"
    for module in MODULES
    for name in re.findall(r"^def ([a-z]\w*)\(\)", (HELPERS / f"compression_{module}.py").read_text(), re.MULTILINE)
]
CASES.append("last_steps")
LONG = [
    "state.every_compressor_resumes",
    "state.resuming_with_other_options_of_ddp",
    "state.resuming_with_a_scaler_or_a_list_of_caps",
    "state.names_do_not_depend_on_the_compiler",
    "updates.the_rate_of_false_warnings",
    "updates.the_rate_of_missed_outliers",
]
# PyTorch 1.13 has no GradScaler for CPUs, list of caps, untyped storage or compiler, and cannot all-reduce bf16.
# It has neither torch.distributed.checkpoint nor Accelerate, and no hooks on optimizers.
NEED_NEW_TORCH = re.compile(
    "scale|overflow|every_compressor_resumes|allocate|compiler|every_ranks_state|the_rate|second_momentum"
)
LAUNCHES = {
    "two": (NEW_TORCH_PYTHON, 2, [case for case in CASES if case not in LONG]),
    "four": (NEW_TORCH_PYTHON, 4, CASES),
    "older": (TORCH_PYTHON, 2, [case for case in CASES if not NEED_NEW_TORCH.search(case)]),
}


@pytest.mark.parametrize(
    ("name", "case"),
    [
        pytest.param(name, case, marks=[] if name == "two" else [pytest.mark.nightly])
        for name, (_, _, cases) in LAUNCHES.items()
        for case in cases
    ],
)
def test_on_real_ranks(name, case):
    python, ranks, _ = LAUNCHES[name]
    of = scenarios_of("train_compressed.py", ranks, python, seconds=900 if case in LONG else 240)
    assert of(case) == ["ok"] * ranks
