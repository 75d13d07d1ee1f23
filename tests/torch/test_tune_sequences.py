# SPDX-License-Identifier: Apache-2.0
"""Draws orders of steps, new DDPs, calls, saves, loads, rollbacks, overflows, freezing, restarts and uneven steps."""

from collections import Counter

import pytest
from scenarios import scenarios_of

# In 291, a call arrives before the last one's reducer has its final buckets. One rank then makes a forward pass alone.
FIRST = (*range(14), 291, "hsdp0", "hsdp1")
MORE = (*range(14, 291), *range(292, 300), *(f"hsdp{seed}" for seed in range(2, 30)))

of = scenarios_of("train_tuned_sequences.py")


@pytest.mark.parametrize("seed", [*FIRST, *(pytest.param(seed, marks=pytest.mark.nightly) for seed in MORE)])
def test_tune_keeps_its_word_in_any_order_of_events(seed):
    for rank in of(seed):
        assert not rank["broken"] and not rank["warned"]


@pytest.mark.parametrize(
    "seeds", [pytest.param(FIRST, id="first"), pytest.param(MORE, id="more", marks=pytest.mark.nightly)]
)
def test_the_sequences_reach_every_property(seeds):
    checked = sum((Counter(of(seed)[0]["checked"]) for seed in seeds), Counter())
    assert set(checked) == {
        "compressed",
        "dense",
        "buckets",
        "loaded",
        "rolled back",
        "late rank",
        "forward on one rank",
        "unused on one rank",
        "second group",
        "hsdp",
        "freeze",
        "restart",
        "model on one rank",
    }, checked
