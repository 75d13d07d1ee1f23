# SPDX-License-Identifier: Apache-2.0
"""Under the virtual clock, defer_updates() sends what its plan says, and takes the plan's time."""

import json
from itertools import pairwise

import pytest
from clocked_jobs import plan_for, profile_of
from scenarios import scenarios_of


@pytest.mark.parametrize("ratio", [1, 1.5, 2])
@pytest.mark.parametrize("model", ["resnet50", "densenet121", "bert_base"])
def test_a_step_takes_the_time_of_its_plan(tmp_path, model, ratio):
    profile = profile_of(model, ratio)
    plan_for(tmp_path, profile, "--strategy", "deferred_gather", "-o", tmp_path / "plan.json")
    plan = json.loads((tmp_path / "plan.json").read_text())
    whole = [{"begin": begin, "end": end, "collective": "all_reduce"} for begin, end in pairwise([0, *plan["groups"]])]
    for rank in scenarios_of("train_deferred_clock.py")(tmp_path / "profile.json", tmp_path / "plan.json"):
        print(f"{model} at {ratio}: {rank['step_ns'] / plan['iteration_ns'] - 1:+.3%}")
        assert rank["step_ns"] == pytest.approx(plan["iteration_ns"], rel=0.02)
        assert rank["deferred_steps"] == 2 * ("sends" in plan) and ("sends" in plan or ratio == 1)
        for (collective, size), send in zip(rank["collectives"], plan.get("sends", whole), strict=True):
            planned = sum(tensor["bytes"] for tensor in profile["tensors"][send["begin"] : send["end"]])
            padded = [8 * len(profile["tensors"])] if send.get("norm") else range(planned, planned + 128)
            assert collective == send["collective"] and size in padded
