# SPDX-License-Identifier: Apache-2.0
"""Tests that a history is judged by its typed fields, and that records without them give the same verdicts."""

import json
from pathlib import Path

import pytest
from samples import name, result

CHECK = "history check --format json"


def edited(mergewise, edit):
    """Returns the check of a copy of the history, in whose export `edit` has changed each addition."""
    export = json.loads(mergewise("history export").out)
    for addition in export["additions"]:
        edit(addition)
    Path("export.json").write_text(json.dumps(export))
    assert mergewise(f"history import export.json --db {edit.__name__}.db").code == 0
    return mergewise(f"{CHECK} --db {edit.__name__}.db")


def without_fields(addition):
    for details in addition.get("details", {}).values():
        for key in ("problem", "buckets"):
            details.pop(key, None)


def reworded(addition):
    addition["values"] = {
        key: "other words" if isinstance(value, str) else value for key, value in addition["values"].items()
    }


def add(mergewise, label, text):
    Path("night.json").write_text(text)
    assert mergewise("history add night.json --label", label).code == 0


@pytest.mark.parametrize(("status", "verdict"), [("skipped", "skipped"), ("failed", "missing")])
def test_the_kind_of_a_problem_decides_and_not_its_words(mergewise, status, verdict):
    add(mergewise, "a", result({"ddp": 1}, status=status, reason="why"))
    done = mergewise(CHECK)
    assert done.verdicts == edited(mergewise, reworded).verdicts == {name("ddp"): verdict}
    assert edited(mergewise, without_fields).cases == done.cases


def test_a_changed_plan_is_named_by_its_buckets(mergewise):
    add(mergewise, "a", result({"ddp": 1}, plan={"groups": [2]}))
    add(mergewise, "b", result({"ddp": 1}, plan={"groups": [1, 2]}))
    for done in (mergewise(CHECK), edited(mergewise, without_fields)):
        assert "1 bucket -> 2 buckets" in done.out


def test_the_fields_that_only_earlier_builds_wrote_are_kept(mergewise):
    earlier = {"earlier_batch": 32, "earlier_name": "ddp on net, batch 32, 4 ranks"}

    def with_earlier(addition):
        addition["details"]["0"] |= earlier

    add(mergewise, "a", result({"ddp": 1}))
    assert edited(mergewise, with_earlier).cases == mergewise(CHECK).cases
    (addition,) = json.loads(mergewise("history export --db with_earlier.db").out)["additions"]
    assert addition["details"]["0"].items() >= earlier.items()


@pytest.mark.parametrize("renamed", [False, True])
def test_other_ranks_are_not_comparable_and_not_missing(mergewise, renamed):
    add(mergewise, "a", result({"ddp": 1}))
    if renamed:
        assert mergewise("history rename", "4 ranks", "8 ranks").code == 0
    add(mergewise, "b", result({"ddp": 1}, ranks=8))
    assert list(mergewise(CHECK).verdicts.values()) == ["not comparable"]
