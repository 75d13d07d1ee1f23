# SPDX-License-Identifier: Apache-2.0
"""Runs of Mergewise that both sides hold are no evidence, so a stale artifact does not pass."""

import json
from pathlib import Path
from xml.etree import ElementTree

import pytest
from samples import dated_google, name, run_result, side


def store(directory, numbers, steps=None, id_key="run_id"):
    """A number stands for one run, whatever its file is called."""
    Path(directory).mkdir(exist_ok=True)
    for number in numbers:
        document = json.loads(run_result("", steps or {"ddp": 1, "wfbp": 1}, noise=1 + number % 5 / 1000))
        document[id_key] = f"2026-01-{number + 1:02}T00:00:00Z"
        Path(directory, f"{directory}{number}.json").write_text(json.dumps(document))


@pytest.mark.parametrize("id_key", ["run_id", "started"])
@pytest.mark.parametrize("new", ["a", "b"], ids=["itself", "a copy"])
def test_the_same_runs_are_inconclusive_in_every_output(mergewise, new, id_key):
    for directory in "ab":
        store(directory, range(3), id_key=id_key)
    done = mergewise(f"compare a {new} --json --junit out.xml --markdown out.md --html out.html")
    assert done.code == 3 and set(done.verdicts.values()) == {"not comparable"}
    assert ElementTree.parse("out.xml").find("testsuite").get("errors") == "1"
    assert all("Both sides hold the same runs" in Path(file).read_text() for file in ("out.md", "out.html"))


@pytest.mark.parametrize(("factor", "code"), [(1, 3), (1.2, 1)])
def test_stale_runs_beside_new_ones_neither_pass_nor_hide_a_loss(mergewise, factor, code):
    store("a", range(5))
    store("b", range(5))
    store("b", range(5, 8), {"ddp": factor, "wfbp": 1})
    done = mergewise("compare a b --json")
    assert done.code == code and len(done.cases[name("ddp")]["new_launches"]) == 3


def test_a_resumed_copy_has_not_measured_the_common_cases_again(mergewise):
    store("a", range(3), {"ddp": 1, "wfbp": None})
    store("b", range(3))
    assert mergewise("compare a b").code == 3


def test_other_samples_make_another_run(mergewise):
    store("a", range(3))
    store("b", range(3), {"ddp": 0.5, "wfbp": 1})
    done = mergewise("compare a b --json")
    assert (done.code, done.verdicts) == (0, {name("ddp"): "faster", name("wfbp"): "same"})


def test_two_cases_of_the_same_runs_may_be_matched(mergewise):
    store("a", range(3), {"ddp": 1, "wfbp": 0.8, "single": 2})
    assert mergewise("compare a a --match strategy=ddp:wfbp").code == 0


def test_ab_notices_commands_that_only_copy_a_result(mergewise):
    store("a", [0])
    done = mergewise("ab --base", "cp a/* {out}", "--new", "cp a/* {out}")
    assert done.code == 3 and "same runs" in done.out


def test_the_files_of_other_programs_are_compared(mergewise):
    side("a", dated_google)
    assert mergewise("compare a a").code == 0
