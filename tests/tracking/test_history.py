# SPDX-License-Identifier: Apache-2.0
"""Tests the history file, and the changes that `history check` detects."""

import json
import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

import false_alarms
import numpy as np
import pytest
from mergewise_track.errors import BadInput
from mergewise_track.history import links, store
from samples import google, name, result

DB = Path("mergewise-history.db")
CHECK = "history check --format json"


@pytest.fixture
def add(mergewise):
    """Adds a night for each factor, called n0, n1, ..., with 0.5 % of noise. The first is the baseline."""
    noise = enumerate(1 + 0.005 * np.random.default_rng(1).standard_normal(200))

    def nights(factors, strategies=("ddp",), **keys):
        for factor, (night, off) in zip(factors, noise, strict=False):
            Path("r").write_text(result(dict.fromkeys(strategies, factor * off), **keys))
            assert mergewise(f"history add r --label n{night}").code == 0
            if night == 0:
                mergewise("history baseline n0")

    return nights


@pytest.mark.parametrize(
    ("factors", "verdict", "said"),
    [
        ([1] * 8, "same", ""),
        ([1] * 6 + [2], "unclear", "7 of the 8"),
        ([1] * 10 + [1.2], "slower", "step at n10"),
        ([1] * 10 + [1.1] * 20, "slower", "step at n10"),
        ([1] + [1.2] * 9, "slower", "step at n1:"),
        ([1] * 10 + [0.7] * 3, "faster", "step at n10"),
        ([1] * 9 + [1.5] + [1] * 2, "same", ""),
        ([1] * 10 + [1.3] * 4 + [1], "same", ""),
        ([1] * 5 + [1.3] + [1] * 5 + [1.2], "unclear", "the next one"),
        ([1] * 8 + [0.7] * 8 + [0.9] * 3, "slower", "lost again at n16"),
        ([1] * 10 + [1.02**week for week in range(1, 11)], "slower", "drift that began near n10"),
        ([1.02**week for week in range(10)], "slower", "drift"),
        ([1.003**night for night in range(40)], "slower", "drift"),
    ],
)
def test_steps_and_drift_are_found_with_their_label(mergewise, add, factors, verdict, said):
    add(factors)
    done = mergewise(CHECK)
    (case,) = done.cases.values()
    assert case["verdict"] == verdict and said in case["advice"], case
    assert done.code == {"slower": 1, "unclear": 3}.get(verdict, 0)


def test_a_step_names_the_software_and_only_the_baseline_accepts_it(mergewise, add):
    add([1] * 9, communicator="NCCL 2.28")
    add([1.2], communicator="NCCL 2.30")
    assert "step at n9 (NCCL: 2.28 -> 2.30)" in mergewise("history check --html p.html").out
    assert "<title>n9</title>" in Path("p.html").read_text()
    assert "before, it was n0" in mergewise("history baseline n9").out
    assert mergewise(CHECK).code == 0
    assert "baseline; NCCL" in mergewise("history show DDP").out.splitlines()[-1]


@pytest.mark.parametrize(
    "address",
    [
        "https://example.com/a/b",
        "https://example.com/a/b/",
        "git@example.com:a/b.git",
        "ssh://git@example.com:22/a/b",
        "https://ci:secret@example.com/a/b.git",
        "https://example.com/a/b/commit/{commit}",
    ],
)
def test_labels_link_to_their_commits(address):
    commits = {
        "3fa9c1d2": "3fa9c1d2",
        "12345678": "12345678",
        "v1.2": "v1.2",
        "v1.2-4-g3fa9c1d": "3fa9c1d",
        "2026-03-01-1234567": "",
        "nightly": "",
    }
    assert links.links_of(list(commits), links.repository(address)) == [
        commit and f"https://example.com/a/b/commit/{commit}" for commit in commits.values()
    ]


def test_a_repository_that_is_no_web_address_is_rejected(mergewise, capsys):
    with pytest.raises(SystemExit):
        mergewise("history html --repository javascript:alert(1)")
    assert "is no repository" in capsys.readouterr().err


def test_without_a_baseline_it_ends_with_3_and_names_the_command(mergewise):
    assert mergewise(CHECK).code == 3 and not DB.exists()
    Path("r").write_text(google())
    for night in range(8):
        mergewise("history add r --label", night)
        done = mergewise("history check")
        assert done.code == 3 and "There is no baseline yet" in done.out
    assert "`mergewise history baseline --latest --db" in done.out


def test_the_help_of_check_has_the_exit_codes(mergewise, capsys):
    with pytest.raises(SystemExit):
        mergewise("history check --help")
    assert "Exit codes: 0 success" in capsys.readouterr().out


def test_a_vanished_case_fails_until_the_baseline_moves(mergewise, add):
    add([1] * 8, ("ddp", "wfbp"))
    add([1] * 2)
    assert mergewise(CHECK).verdicts[name("wfbp")] == "missing" and mergewise(CHECK).code == 1
    mergewise("history baseline n8")
    assert mergewise(CHECK).code == 0


def test_another_machine_begins_another_series(mergewise, add):
    add([1] * 8)
    add([2] * 8, environment={"gpu": {"name": "H100"}})
    (case,) = mergewise(CHECK).cases.values()
    assert case["verdict"] == "not comparable" and "gpu: none -> H100" in case["advice"]
    add([1])
    assert list(mergewise(CHECK).verdicts.values()) == ["same"]


def test_importing_merges_in_time_and_adds_nothing_twice(mergewise, add):
    add([1, 2])
    mergewise("history export -o first.json")
    mergewise("history --db other import first.json")
    assert store.read(Path("other")) == store.read(DB)
    mergewise("history add r --db other --label between")
    add([3])
    for _ in range(2):
        assert mergewise("history import other").code == mergewise("history add r --label n2").code == 0
    assert [addition.label for addition in store.read(DB).additions] == ["n0", "n1", "between", "n2"]


def test_jobs_that_add_at_once_lose_nothing_and_leave_one_file():
    Path("r").write_text(google())
    jobs = [subprocess.Popen(["mergewise", "history", "add", "r", "--label", label]) for label in "abcd"]
    assert [job.wait(120) for job in jobs] == [0] * 4
    assert sorted(store.read(DB).labels) == list("abcd")
    assert list(Path().glob("mergewise*")) == [DB] and DB.read_bytes()[18] == 1, "2 would be a write-ahead log"


def test_a_lock_that_stays_ends_in_a_message(mergewise, add, monkeypatch):
    add([1])
    monkeypatch.setattr(store, "WAIT_S", 0.01)
    with closing(sqlite3.connect(DB)) as db:
        db.execute("BEGIN EXCLUSIVE")
        assert all("another job" in mergewise(words).err for words in (CHECK, "history add r --label x"))


def test_an_older_file_is_migrated_and_a_newer_one_refused(mergewise, add, monkeypatch):
    add([1])
    with monkeypatch.context() as later:
        later.setattr(store, "MIGRATIONS", [*store.MIGRATIONS, ["UPDATE additions SET label = label || '!'"]])
        add([1, 1])
        assert store.read(DB).labels == ["n0!", "n1", "n2"]
    assert f"has version {len(store.MIGRATIONS) + 1}" in mergewise("history list").err


@pytest.mark.parametrize(
    "words",
    [
        "add r --label x --db r",
        "add r --label=",
        "baseline n7",
        "show nothing",
        "import r",
        f"export -o {DB}",
        f"html -o {DB}",
    ],
)
def test_bad_input_is_one_sentence_and_changes_nothing(mergewise, add, words):
    add([1])
    before = DB.read_bytes(), Path("r").read_bytes()
    done = mergewise(f"history {words}")
    assert (done.code, done.err.count("\n"), (DB.read_bytes(), Path("r").read_bytes())) == (2, 1, before)


@pytest.mark.slow
def test_simulated_nights_find_steps_and_little_else():
    assert false_alarms.false_nights(0, false_alarms.heavy, 90) <= 1
    assert np.mean([false_alarms.steps_found(seed, false_alarms.heavy, 40)[2] for seed in range(10)]) >= 0.95


def test_the_newest_label_that_is_measured_again_is_the_newest_entry(mergewise, add):
    add([1] * 9)
    for factors in ({"ddp": 2}, {"wfbp": 1}):
        Path("r").write_text(result(factors))
        mergewise("history add r --label n8")
    assert mergewise(CHECK).cases[name("ddp")]["began"] == "n8 (2)" == store.read(DB).labels[-1]


def test_a_case_that_failed_at_the_baseline_is_compared_with_the_time_before(mergewise, add):
    add([1] * 9)
    add([1], status="failed")
    mergewise("history baseline n9")
    add([2] * 3)
    assert mergewise(CHECK).code == 1


def test_the_json_of_a_baseline_calls_it_the_anchor(mergewise, add):
    add([1] * 3)
    assert mergewise("history baseline n1").out.startswith("The baseline is now n1; before, it was n0.")
    done = json.loads(mergewise("history baseline n2 --case ddp --format json").out)
    assert (done["anchor"], done["before"], store.read(DB).case_anchors) == ("n2", "n1", {name("ddp"): "n2"})


def test_a_full_disk_is_not_called_damage(add):
    add([1])
    before = DB.read_bytes()
    with pytest.raises(BadInput, match="disk is full.*unchanged: check the free space"), store.changing(DB) as db:
        db.execute("PRAGMA max_page_count = 1")
        db.execute("INSERT INTO anchors (label, moved) VALUES (zeroblob(100000), '')")
    assert DB.read_bytes() == before


@pytest.mark.parametrize(("status", "code"), [("failed", 1), ("skipped", 0)])
def test_a_new_case_fails_the_check_as_long_as_it_fails(mergewise, add, status, code):
    add([1] * 9)
    for night in (9, 10):
        add([1])
        Path("mine").write_text(result({"mine": 1}, status=status, reason="why"))
        mergewise(f"history add mine --label n{night}")
        assert mergewise(CHECK).code == code
