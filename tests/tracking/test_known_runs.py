# SPDX-License-Identifier: Apache-2.0
"""Tests that a history counts each run once, and that a night without a new result does not pass."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest
from mergewise_track.history import store
from samples import dated_google, hyperfine, name, run_result, side

pytestmark = pytest.mark.gated

BOTH = {"ddp": 1, "wfbp": 1}


def night(run_id, steps=None, file="night.json"):
    Path(file).write_text(run_result(run_id, steps or BOTH, noise=1 + sum(run_id.encode()) % 7 / 1000))
    return file


def add(mergewise, options, *files):
    """Returns the exit code of the next check."""
    assert mergewise(f"history add {options}", *files).code == 0
    return mergewise("history check").code


def counts(mergewise):
    """Returns the number of entries, and that of each case's values."""
    cases = json.loads(mergewise("history show net --format json").out)["cases"]
    return (
        len(json.loads(mergewise("history list --format json").out)["entries"]),
        *(sum(bool(entry["value"]) for entry in case["entries"]) for case in cases),
    )


@pytest.fixture(params=["--label n{}", "--label nightly --date 2026-03-{:02}"], ids=["labels", "dates"])
def at(request, mergewise):
    """Adds eight nights, and returns the options that name a night."""
    for number in range(1, 9):
        add(mergewise, request.param.format(number), night(f"r{number}"))
    assert mergewise("history baseline --latest").code == mergewise("history check").code == 0
    return request.param.format


def test_a_known_run_is_no_new_night_and_a_retried_job_passes(mergewise, at):
    assert add(mergewise, at(8), night("r8")) == 0
    assert [add(mergewise, at(number), night("r8")) for number in (9, 9, 10)] == [3, 3, 3]
    assert "holds only runs that were added as" in mergewise("history check --html page.html").out
    assert counts(mergewise) == (10, 8, 8)
    assert add(mergewise, at(10), night("r10")) == add(mergewise, at(11), night("r11")) == 0


def test_a_failed_night_is_red_until_it_is_retried(mergewise, at):
    assert [add(mergewise, f"--failed {at(number)}") for number in (9, 9)] == [3, 3]
    assert "its job failed" in mergewise("history check --html page.html --junit speed.xml").out
    assert "<error" in Path("speed.xml").read_text()
    assert add(mergewise, at(9), night("r9")) == 0
    assert [add(mergewise, f"--failed {at(number)}") for number in (10, 11)] == [3, 3]
    assert counts(mergewise) == (11, 9, 9) and mergewise("history list").out.count("no result") == 2
    mergewise("history export -o export.json")
    assert "Added 12 of 12" in mergewise("history import export.json --db copy.db").out
    assert mergewise("history check --db copy.db").code == 3
    assert add(mergewise, at(12), night("r12")) == 0


def test_a_failed_night_neither_clears_a_regression_nor_becomes_the_baseline(mergewise, at):
    slow = {"ddp": 2, "wfbp": 1}
    assert add(mergewise, at(9), night("r9", slow)) == 1
    assert (add(mergewise, f"--failed {at(10)}"), add(mergewise, at(11), night("r11", slow))) == (3, 1)
    add(mergewise, f"--failed {at(12)}")
    labels = [entry["label"] for entry in json.loads(mergewise("history list --format json").out)["entries"]]
    assert mergewise("history baseline", labels[-1]).code == 2
    said = mergewise("history baseline --latest").out
    assert f"is now {labels[-2]};" in said and "This accepts 1 change" in said


def test_a_failed_night_keeps_what_it_measured_and_is_no_baseline(mergewise, at):
    assert add(mergewise, f"--failed {at(9)}", night("r9")) == 3
    done = mergewise("history check --format json")
    assert set(done.verdicts.values()) == {"same"} and "is incomplete: its job failed" in done.out
    assert counts(mergewise) == (9, 9, 9) and "failed" in mergewise("history list").out
    moved = json.loads(mergewise("history baseline --latest --format json").out)
    assert moved["anchor"] == moved["before"]
    assert add(mergewise, at(9), night("r9")) == 0
    assert add(mergewise, f"--failed {at(10)}", night("r10", {"ddp": 2, "wfbp": None})) == 1
    assert mergewise("history check --format json").verdicts == {name("ddp"): "slower", name("wfbp"): "missing"}
    assert add(mergewise, f"--failed {at(11)}", "never-written") == 3


@pytest.mark.parametrize("files", [[], ["night.json"]])
def test_a_failure_on_an_unchanged_commit_leaves_the_night_before_alone(mergewise, at, files):
    assert add(mergewise, f"--failed {at(8)}", *files) == 3
    listed = json.loads(mergewise("history list --format json").out)
    assert list(listed["without_result"]) == [listed["entries"][8]["label"]] and counts(mergewise) == (9, 8, 8)
    assert f"is now {listed['anchor']};" in mergewise("history baseline --latest").out
    assert add(mergewise, at(8), night("r9")) == 0
    assert counts(mergewise) == (9, 9, 9) and "no result" not in mergewise("history list").out


def test_adding_a_night_reads_only_the_entries_that_share_a_run(mergewise, at):
    before = store.read(file := Path("mergewise-history.db"))
    _, seen = store.add(file, {"r3"}, lambda history: [addition.runs for addition in history.additions])
    assert list(filter(None, seen)) == [{"r3"}] and store.read(file) == before


@pytest.mark.parametrize("later", [0, 1], ids=["the same night", "the next night"])
@pytest.mark.parametrize("failure", [False, True])
def test_a_run_that_was_stopped_and_resumed_counts_once(mergewise, at, later, failure):
    assert add(mergewise, at(9), night("r9", {"ddp": 1, "wfbp": None})) == 1
    if failure:
        assert add(mergewise, f"--failed {at(9)}") == 3
    assert add(mergewise, at(9 + later), night("r9")) == 0
    assert counts(mergewise)[1:] == (9, 9) and (later or counts(mergewise)[0] == 9)
    assert add(mergewise, at(9 + later), night("r9", {"ddp": 1, "wfbp": None})) == 0
    assert add(mergewise, at(11), night("r9")) == 3


def test_beside_a_new_run_a_known_one_does_not_count_again(mergewise, at):
    assert add(mergewise, at(9), night("r8"), night("r9", {"ddp": 1.02}, "new.json")) == 0
    done = mergewise("history check --format json")
    assert "not measured again" in done.cases[name("wfbp")]["advice"] and counts(mergewise) == (9, 9, 8)
    (case,) = json.loads(mergewise("history show ddp --format json").out)["cases"]
    assert case["entries"][-1]["value"] == json.loads(Path("new.json").read_text())["cases"][0]["samples_ns"][0]


def test_a_copy_with_other_samples_is_another_run(mergewise, at):
    assert add(mergewise, at(9), night("r8", {"ddp": 2, "wfbp": 2})) == 1 and counts(mergewise) == (9, 9, 9)


@pytest.mark.slow
def test_a_directory_of_launches_counts_each_launch_once(mergewise):
    Path("net.yaml").write_text(
        json.dumps(
            {
                "schema": "mergewise/model/1",
                "name": "net",
                "batch": 2,
                "forward_ms": 1,
                "tensors": [{"name": "t", "bytes": 400, "backward_ms": 1}],
            }
        )
    )
    Path("site.yaml").write_text(
        "name: site\nworkloads: [{file: net.yaml}]\nstrategies: [ddp]\nranks: [1]\niterations: {block: 1, max: 2}\n"
    )
    subprocess.run(
        ["mergewise", "run", "site.yaml", "--launches", "3", "-o", "out"],
        check=True,
        timeout=300,
        env=os.environ | {"MERGEWISE_REPORT": "on"},
    )
    done = mergewise("compare out out --format json")
    (case,) = done.cases.values()
    assert (len(case["base_launches"]), json.loads(done.out)["left_out"]) == (3, [])
    mergewise("history add out --label n1")
    assert len(store.read(Path("mergewise-history.db")).additions[0].runs) == 3
    assert "n2 has no result" in mergewise("history add out/launch-2 --label n2").out


def test_other_benchmarks_and_older_results_are_exempt(mergewise):
    Path("sort.json").write_text(hyperfine())
    for file in ("sort.json", night("")):
        for number in range(9):
            mergewise(f"history add --label n{number} --db {file}.db", file)
        mergewise(f"history baseline --latest --db {file}.db")
        assert mergewise(f"history check --db {file}.db").code == 0


def test_a_history_may_begin_with_a_failure(mergewise):
    assert add(mergewise, "--failed --label n1") == mergewise("history baseline --latest").code == 3
    assert mergewise("history html").code == 0
    add(mergewise, "--label n2", night("r2"))
    assert "Base: n2." in mergewise("history check").out
    for words in ("add --label n3", "baseline"):
        assert mergewise(f"history {words}").code == 2


def stored_times(mergewise):
    cases = json.loads(mergewise("history show copy --json").out)["cases"]
    return [entry["value"] for case in cases if case["unit"] == "ns" for entry in case["entries"]]


def test_runs_that_began_in_one_second_are_all_kept_and_known(mergewise):
    side("runs", dated_google, launches=3, spread=0.5)
    for number in (0, 1, 2, 1):
        assert mergewise(f"history add runs/{number} --label commit").code == 0
    assert stored_times(mergewise) == [5000, 7500, 2500]
    assert "has no result" in mergewise("history add runs --label next").out


def test_a_directory_of_runs_of_one_second_is_no_new_night_twice(mergewise):
    side("runs", dated_google, launches=3)
    mergewise("history add runs --label first")
    assert "has no result" in mergewise("history add runs --label second").out


def test_a_run_that_an_earlier_build_stored_by_its_start_is_known(mergewise):
    side("runs", dated_google, launches=2, spread=0.5)
    mergewise("history add runs/0 --label first --db today.db")
    export, count = re.subn(r"(?<=\+00:00) [0-9a-f]{12}", "", mergewise("history export --db today.db").out)
    Path("export.json").write_text(export)
    assert count and mergewise("history import export.json").code == 0
    assert "has this already" in mergewise("history add runs/0 --label first").out
    assert "has no result" in mergewise("history add runs/0 --label second").out
    mergewise("history add runs/1 --label first")
    assert stored_times(mergewise) == [5000, 7500]
