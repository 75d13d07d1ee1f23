# SPDX-License-Identifier: Apache-2.0
"""int8 and int4 in PyTorch. Each function under @on_ranks in a quantized_*.py is a case."""

import re

import pytest
from needs import NEW_TORCH_PYTHON, TORCH_PYTHON
from scenarios import scenarios_of
from torch_ranks import HELPERS

CASES = [
    f"{file.stem}.{name}:{ranks}"
    for file in sorted(HELPERS.glob("quantized_*.py"))
    for counts, name in re.findall(r"^@on_ranks\(([\d, ]*\d).*\ndef (\w+)", file.read_text(), re.MULTILINE)
    for ranks in counts.split(", ")
]
# PyTorch 1.13 has no GradScaler for CPUs and no torch.distributed.checkpoint, and tune() declines it. Its
# operators do not say whether they are views, so they cannot be counted.
NEEDS_NEW = "scaler|checkpoint|tune|operations_are_few"
LAUNCHES = {
    "new": (NEW_TORCH_PYTHON, CASES),
    "older": (TORCH_PYTHON, [case for case in CASES if not re.search(NEEDS_NEW, case)]),
}


@pytest.mark.parametrize(
    ("name", "case"),
    [
        pytest.param(name, case, marks=[] if name == "new" else [pytest.mark.nightly])
        for name, (_, cases) in LAUNCHES.items()
        for case in cases
    ],
)
def test_on_real_ranks(name, case):
    scenario, ranks = case.split(":")
    of = scenarios_of("train_quantized.py", int(ranks), LAUNCHES[name][0], seconds=120)
    assert of(scenario) == ["ok"] * int(ranks)
