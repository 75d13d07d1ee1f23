# SPDX-License-Identifier: Apache-2.0
"""Only the user accepts a loss, and the program never offers one of the first entries as the baseline."""

import random
import re
from dataclasses import replace

import pytest
from msgspec import structs
from planted_losses import Site, checked, history_of
from samples import results

USUAL = Site("scaled layers, slowed link")


@pytest.mark.parametrize("good_nights", [1, 4, 7])
@pytest.mark.parametrize(("factor", "code"), [(1, 0), (1.35, 1)])
def test_a_loss_in_the_first_nights_of_a_new_case_fails(good_nights, factor, code):
    sites = [replace(USUAL, strategies=("ddp",))] * 8 + [USUAL] * good_nights + [replace(USUAL, plan=factor)] * 10
    assert checked(history_of(sites, random.Random(1))).exit_code == code


@pytest.mark.parametrize(
    ("part", "repeats", "lacking"),
    [
        ("link", True, {"unslowed": {}}),
        ("compute", False, {"unscaled_ns": 0}),
        ("compressor", True, {"compressing": {}}),
    ],
)
@pytest.mark.parametrize(("factor", "code"), [(1, 0), (1.35, 1)])
def test_a_loss_in_the_first_nights_after_an_upgrade_fails(part, repeats, lacking, factor, code):
    site = replace(USUAL, repeats=repeats)
    history = history_of([site] * 12 + [replace(site, **{part: factor})] * 10, random.Random(1))
    for addition in history.additions[:8]:
        addition.details = {index: structs.replace(own, **lacking) for index, own in addition.details.items()}
    assert checked(history).exit_code == code


def test_adding_ddp_to_a_job_accepts_no_earlier_loss():
    history = history_of([replace(USUAL, strategies=("mine",))] * 12 + [USUAL] * 10, random.Random(1))
    for addition in history.additions[10:]:
        for reference in addition.details[0].relative:
            addition.details[0].relative[reference] *= 1.35
    assert [row.name.split()[0] for row in checked(history).rows if row.fails] == ["mine"]


def test_the_command_for_a_baseline_comes_with_the_eighth_entry_and_chooses_that(mergewise):
    for night in range(1, 9):
        results("night", {"ddp": 1 + night / 1000}, launches=1)
        said = mergewise(f"history add night --label n{night}").out + mergewise("history check").out
        commands = re.findall(r"`mergewise\s+(history\s+baseline[^`]*)`", said)
        assert len(commands) == (2 if night == 8 else 0)
    assert all("The baseline is now n8" in mergewise(command).out for command in commands)
