# SPDX-License-Identifier: Apache-2.0
"""Tests reordering, removing and renaming in a history, and moving its baselines."""

import json
from pathlib import Path

import pytest
from mergewise_track.history import store
from samples import google, name, result

DB = Path("mergewise-history.db")
CHECK = "history check --format json"
COMMIT = "3fa9c1d27be04411aa90c55e61d2f0b7c8e9d301"


@pytest.fixture
def add(mergewise):
    offs = (1 + (7 * count % 11 - 5) / 1000 + count / 1e6 for count in range(1000))

    def one(label, *more, **factors):
        off = next(offs)
        Path("r").write_text(result({key: factor * off for key, factor in (factors or {"ddp": 1}).items()}))
        done = mergewise("history add r --label", label, *more)
        assert done.code == 0, done.err
        return done

    return one


@pytest.fixture
def stepped(mergewise, add):
    """At n9 ddp steps by 30 %. At n11 wfbp gets the name dear."""
    for night in range(12):
        add(f"n{night}", ddp=1.3 if night >= 9 else 1, single=1, **{"dear" if night == 11 else "wfbp": 1})
    assert "none was accepted" in mergewise("history baseline n0").out


def labels():
    return store.read(DB).labels


def failing(mergewise):
    return {case for case, row in mergewise(CHECK).cases.items() if row["fails"]}


def test_a_retried_job_of_an_old_commit_clears_nothing(mergewise, add, stepped):
    assert "n5 (2) is placed after n5" in add("n5", ddp=1, single=1, wfbp=1).out
    add("late", "--after", "n5", ddp=1, single=1, wfbp=1)
    assert labels()[5:9] == ["n5", "n5 (2)", "late", "n6"] and name("ddp") in failing(mergewise)
    mergewise("history export -o e.json")
    mergewise("history import e.json --db other")
    assert store.read(Path("other")) == store.read(DB)


def test_a_label_that_is_used_again_for_far_slower_code_does_not_pass(mergewise, add):
    for label in ["nightly"] * 8 + ["release"]:
        add(label)
    mergewise("history baseline nightly")
    add("nightly", ddp=2)
    assert mergewise(CHECK).code == 3
    mergewise("history move", "nightly (9)", "--date", "now")
    assert mergewise(CHECK).code == 1


def test_dates_give_the_order_in_any_spelling(add):
    dates = {
        "e": "2026-03-02",
        "a": "1772355600",
        "c": "2026-03-01T11:00:00Z",
        "b": "2026-03-01 12:00:00 +0200",
        "f": "2026-03-02",
        "d": "2026-03-01T07:00-05:00",
    }
    add("g")
    for label, date in [*dates.items(), ("e", dates["e"])]:
        add(label, "--date", date)
    assert labels() == [*"abcde", "e (2)", *"fg"]


def test_an_entry_moves_between_entries_of_one_date(mergewise, add):
    for label in "abcd":
        add(label, "--date", "2026-03-01")
    for words, order in (("d --after a", "adbc"), ("a --after b", "dbac"), ("c --date 2020-01-01", "cdba")):
        assert mergewise(f"history move {words}").code == 0 and labels() == list(order)


@pytest.mark.parametrize(
    ("label", "given", "code"),
    [
        (COMMIT[:8], COMMIT, 0),
        (COMMIT, COMMIT[:7], 0),
        (COMMIT[:8], COMMIT.upper(), 0),
        (COMMIT[:8], COMMIT[:6], 0),
        (f"v1.2-4-g{COMMIT[:7]}", COMMIT, 0),
        ("12345678", "12345678" + COMMIT[8:], 0),
        ("night-1", "night-12", 2),
        ("1234567", "12345678", 2),
        (COMMIT[:8], "3fa9c1d3" + COMMIT[8:], 2),
    ],
)
def test_a_commit_is_found_by_any_length_of_its_hash(mergewise, add, label, given, code):
    add(label)
    add(label)
    assert mergewise("history baseline", given).code == code
    assert store.read(DB).baseline == (None if code else label)


def test_a_baseline_lists_what_it_accepts(mergewise, stepped):
    done = json.loads(mergewise("history baseline n11 --format json").out)
    assert {(row["name"], row["verdict"]) for row in done["accepted"]} == {
        (name("ddp"), "slower"),
        (name("wfbp"), "missing"),
    }
    mergewise("history baseline n0")
    assert f"{name('ddp')}: slower, " in (said := mergewise("history baseline n9").out) and "wfbp" not in said


def test_a_baseline_lists_the_first_of_two_steps_and_a_step_without_a_verdict(mergewise, add):
    for night, factor in enumerate([1] * 8 + [1.3] * 4 + [1.7] * 4):
        add(f"n{night}", ddp=factor, **({"wfbp": 1.3 if night > 13 else 1} if night > 11 else {}))
    mergewise("history baseline n0")
    assert name("ddp") in mergewise("history baseline n9").out and failing(mergewise) == {name("ddp")}
    assert name("wfbp") in mergewise("history baseline n15").out


@pytest.mark.parametrize("words", ["move n0 --after n11", "remove --case ddp"])
def test_a_correction_lists_what_it_accepts(mergewise, stepped, words):
    assert f"{name('ddp')}: slower" in mergewise(f"history {words}").out


def test_a_history_can_be_emptied(mergewise, add):
    add("a")
    assert [mergewise(f"history {words}").code for words in ("remove a", "list", "check")] == [0, 0, 3]


def test_the_baseline_of_one_case_leaves_the_others_open(mergewise, stepped):
    assert "accepts 1 change:" in mergewise("history baseline n11 --case wfbp").out
    assert failing(mergewise) == {name("ddp")}
    assert "keep their own" in mergewise("history baseline n1").out and failing(mergewise) == {name("ddp")}
    mergewise("history baseline n10 --case ddp")
    assert mergewise(CHECK).code == 0 and "baseline of ddp" in mergewise("history list").out
    mergewise("history baseline n11")
    assert store.read(DB).case_anchors == {}


def test_a_renamed_case_continues_its_series(mergewise, add, stepped):
    mergewise("history export -o before.json")
    assert mergewise("history rename wfbp dear").code == 0
    assert "Added 0 of 12" in mergewise("history import before.json").out
    assert f"as '{name('dear')}'" in add("n3", ddp=1, single=1, wfbp=1).out
    assert mergewise(CHECK).verdicts == {name("ddp"): "slower", name("dear"): "same", name("single"): "same"}
    assert len(mergewise("history show dear").out.splitlines()) == 1 + 13


def test_rename_takes_a_cases_rates_along_and_can_be_undone(mergewise):
    Path("r").write_text(google())
    mergewise("history add r --label copy")
    before = [series.name for series in store.read(DB).series]
    assert mergewise("history rename copy memcpy").out.count("Renamed") == len(before) == 2
    mergewise("history rename memcpy copy")
    assert [series.name for series in store.read(DB).series] == before
    assert "has this already" in mergewise("history add r --label copy").out


def test_a_renamed_entry_keeps_its_place_and_its_baseline(mergewise, add):
    for label in "abac":
        add(label)
    mergewise("history baseline", "a (2)")
    mergewise("history rename a z")
    assert (labels(), store.read(DB).baseline) == (["z", "z (2)", "b", "c"], "z (2)")
    mergewise("history remove z")
    assert (labels(), store.read(DB).baseline) == (["z", "b", "c"], "z")


def test_what_is_removed_stays_removed(mergewise, stepped):
    mergewise("history export -o before.json")
    for words in ("n4", "--case wfbp", "n11 --case ddp"):
        assert mergewise(f"history remove {words}").code == 0
    after = store.read(DB)
    assert "n4" not in after.labels and name("wfbp") not in [series.name for series in after.series]
    assert mergewise(CHECK).verdicts[name("ddp")] == "missing"
    assert "Added 0 of 12" in mergewise("history import before.json").out and store.read(DB) == after


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("remove a", "is a baseline"),
        ("remove", "expected the LABEL"),
        ("remove --case batch", "matches 2 cases"),
        ("remove x", "no single entry"),
        ("rename ddp wfbp", "has both"),
        ("rename dpp x", "the nearest are"),
        ("rename a b", "already"),
        ("move a --after a", "after itself"),
        ("baseline b --case x", "no case"),
        ("add r --label c --after x", "no single entry"),
    ],
)
def test_a_wrong_correction_is_one_sentence_and_changes_nothing(mergewise, add, words, said):
    for label in "ab":
        add(label, ddp=1, wfbp=1)
    mergewise("history baseline a")
    before = DB.read_bytes()
    done = mergewise(f"history {words}")
    assert (done.code, done.err.count("\n"), DB.read_bytes()) == (2, 1, before) and said in done.err


def test_a_slower_machine_can_be_accepted_on_an_unchanged_commit(mergewise, add):
    for night in range(12):
        add(COMMIT[:8], ddp=1.3 if night >= 9 else 1)
    assert "add --latest" in mergewise("history baseline", COMMIT).out and failing(mergewise)
    mergewise("history baseline --latest", COMMIT)
    assert store.read(DB).baseline == f"{COMMIT[:8]} (12)" and not failing(mergewise)
