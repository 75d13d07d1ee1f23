# SPDX-License-Identifier: Apache-2.0
"""Tests that exit code 0 needs every run accounted for, a verdict for most cases, and no case far slower."""

import json
import math
from pathlib import Path
from xml.etree import ElementTree

import false_alarms
import needs
import pytest
from mergewise_track.cases import Measurement, Run
from mergewise_track.excluded_runs import notes_of
from samples import google, hyperfine, name, nccl_table, result, results, side

DIED = "n02: Test CUDA failure common.cu:900 'no CUDA-capable device is detected'\n"


def logs(directory, factors, hosts=None):
    """A log for each factor, each from a host of its own unless `hosts` says otherwise."""
    Path(directory).mkdir(exist_ok=True)
    for at, factor in enumerate(factors):
        table = nccl_table(factor * (1 + 0.002 * at + 0.0005 * len(directory)))
        Path(directory, f"{at}.log").write_text(table.replace("n01", hosts[at] if hosts else f"node{at}"))


def last_line(done):
    return done.out.splitlines()[-1]


def test_launches_that_died_fail_the_new_side_and_are_counted_on_the_base_side(mergewise):
    logs("a", [1] * 3)
    logs("bb", [1] * 3)
    for file in ("x.log", "y.log"):
        Path("bb", file).write_text(DIED)
    done = mergewise("compare a bb --junit j.xml --html p.html")
    assert (done.code, last_line(done)) == (1, "Regression: 2 missing, 4 same. Left out: 2 runs that died.")
    assert all(
        "bb/x.log" in text and "no CUDA-capable" in text
        for text in (done.out, Path("j.xml").read_text(), Path("p.html").read_text())
    )
    done = mergewise("compare bb a")
    assert (done.code, last_line(done)) == (0, "No regression: 4 same. Left out: 2 runs that died.")
    assert "Left out: bb/y.log" in done.out


def test_a_side_of_which_every_launch_died_never_passes(mergewise):
    logs("a", [1] * 3)
    Path("dead").write_text(DIED)
    assert [mergewise(f"compare {sides} --match name=a:b").code for sides in ("a dead", "dead a")] == [1, 3]


def test_other_files_and_launches_without_a_value_are_counted_and_named(mergewise):
    results("a", {"ddp": 1})
    results("b", {"ddp": 1})
    Path("b/notes.txt").write_text("the fan was replaced")
    Path("b/late").write_text(result({"ddp": 1}, status="skipped", reason="out of time"))
    done = mergewise("compare a b --format json")
    assert json.loads(done.out)["text"] == (
        "No regression: 1 same. Left out: 1 incomplete run, 1 file of no known kind."
    )
    assert {note["launch"] for note in json.loads(done.out)["left_out"]} == {"b/notes.txt", "b/late"}


@pytest.mark.parametrize(("factor", "code"), [(10, 3), (1.6, 3), (1.3, 0), (0.1, 0)])
def test_an_undecided_case_that_looks_far_slower_does_not_pass(mergewise, factor, code):
    results("a", {"ddp": 1, "wfbp": 1})
    results("b", {"ddp": 1})
    results("b", {"ddp": 1, "wfbp": factor}, launches=2)
    done = mergewise("compare a b --junit j.xml")
    assert done.code == code and (f"Undecided, but {name('wfbp')} looks" in last_line(done)) == bool(code)
    assert (f"Not yet certain: {name('wfbp')} looks" in last_line(done)) == (factor == 1.3)
    assert (f"could have been missed: {name('wfbp')}" in last_line(done)) != bool(code)
    assert "Left out: 3 incomplete runs." in last_line(done) and f"b/4: no value for {name('wfbp')}" in done.out
    assert mergewise("compare a b --threshold 100%").code == 3 * (factor > 2)
    assert ElementTree.parse("j.xml").find("testsuite").get("errors") == str(int(bool(code)))


def test_a_rate_that_fell_looks_slower_too(mergewise):
    results("a", {"ddp": 1})
    results("b", {"ddp": 1})
    for directory, factor in (("a", 1), ("b", 3)):
        Path(directory, "copy").write_text(google(factor))
    assert "3.0 times as slow, and 1 more" in last_line(mergewise("compare a b"))


@pytest.mark.parametrize(
    ("keys", "count", "code"),
    [
        ({"launches": 2}, 1, 0),
        ({"launches": 2}, 2, 3),
        ({"spread": 0.4}, 2, 3),
        ({"spread": 0.11}, 2, 0),
        ({"ranks": 8}, 2, 3),
    ],
)
def test_most_cases_must_be_judged(mergewise, keys, count, code):
    others = dict.fromkeys(("wfbp", "single")[:count], 1)
    for directory in "ab":
        results(directory, {"ddp": 1})
        results(f"{directory}/more", others, **{key: keys[key] for key in keys if key != "ranks" or directory == "b"})
    results("b/new", dict.fromkeys("uvw", 1))
    done = mergewise("compare a b")
    assert done.code == code and ("2 of 3 cases could not be judged" in last_line(done)) == bool(code), done.out


@pytest.mark.parametrize(
    "factors", [[1, 1, 4, 1, 1, 4, 1, 1], [1, 1, 1.25, 1], [1, 3, 1], [1, 1, 2, 8, 2, 8], [3, 3, 1, 3, 1, 3, 1, 3]]
)
def test_slow_hosts_are_named_however_many_they_are(mergewise, factors):
    logs("a", [1] * len(factors))
    logs("bb", factors)
    for sides in ("a bb", "bb a"):
        done = mergewise(f"compare {sides}")
        assert done.code != 0
        for at, factor in enumerate(factors):
            assert (f"node{at}" in last_line(done)) == (f"Slow hosts: bb/{at}.log" in done.out) == (factor > 1)


def test_a_cold_launch_on_the_same_hosts_is_only_an_outlier(mergewise):
    logs("a", [1] * 4)
    logs("bb", [4, 1, 1, 1], ["node0", "node0", "node1", "node1"])
    done = mergewise("compare a bb")
    assert (done.code, last_line(done)) == (0, "No regression: 4 same. Left out: 1 run with outliers.")
    assert "Left out: bb/0.log (node0): an outlier in" in done.out


@pytest.mark.parametrize(("slow", "named"), [([7, 30], False), (range(54, 60), True), (range(0, 60, 4), True)])
def test_a_spike_is_no_slow_host_but_its_largest_sizes_are(slow, named):
    measurements = [
        Measurement(
            {"name": str(case)},
            math.exp(host / 100) * (3 if host == 2 and case in slow else 1),
            launch=Run(str(host), hosts=(f"n{host}",)),
        )
        for host in range(6)
        for case in range(60)
    ]
    assert [note.hosts for note in notes_of("new", measurements, [])] == [("n2",)] * named


def test_real_healthy_nodes_pass(mergewise):
    real = needs.reference_or_skip("nccl_tests/README.md") / "nccl_tests"
    for at, file in enumerate(sorted(real.glob("h100_nccl_N1_G8_*.log"))):
        Path("ab"[at % 2]).mkdir(exist_ok=True)
        Path("ab"[at % 2], file.name).symlink_to(file)
    assert mergewise("compare a b").code == 0


def test_a_history_keeps_what_was_left_out_until_the_next_entry(mergewise):
    def night(label):
        added = mergewise("history add night --label", label)
        assert added.code == 0
        return added, mergewise("history check --html p.html")

    for label in range(8):
        logs("night", [1 + label / 1000] * 4)
        mergewise("history add night --label", label)
    mergewise("history baseline 0")
    logs("night", [1, 1, 3, 1])
    added, checked = night("slow")
    assert "node2" in added.out and "node2" in last_line(checked) and checked.code == 3
    Path("night/2.log").write_text(DIED)
    added, checked = night("died")
    assert "1 run that died" in added.out.splitlines()[0] and "no CUDA-capable" in checked.out and checked.code == 1
    for file in Path("night").iterdir():
        file.write_text(DIED)
    assert night("retried")[1].code == 1
    logs("night", [1] * 4)
    assert last_line(night("retried")[1]) == "No regression: 4 same."


def test_a_young_series_that_is_far_slower_does_not_pass(mergewise):
    codes = []
    for night in range(10):
        young = {"wfbp": 2 if night == 9 else 1, "single": 1} if night > 5 else {}
        Path("r").write_text(result({"ddp": 1 + night % 3 / 500, **young}))
        mergewise("history add r --label", night)
        mergewise("history baseline 0")
        codes.append(mergewise("history check").code)
    assert codes[7:] == [0, 0, 3]


def test_ab_accounts_for_a_death_that_a_pipe_hides(mergewise):
    Path("good").write_text(nccl_table())
    Path("dead").write_text(DIED)
    done = mergewise("ab --base", "cat good", "--new", "if mkdir once; then cat dead; else cat good; fi")
    assert done.code == 1 and "1 run that died" in last_line(done) and "no CUDA-capable" in done.out
    assert mergewise("ab --resume").out == done.out


def test_ab_names_slow_hosts_within_its_launches(mergewise):
    logs("a", [1] * 4)
    logs("bb", [1, 1, 3, 1])
    done = mergewise("ab --base", "cp a/* {out}", "--new", "cp bb/* {out}")
    assert done.code == 3 and "new side: node2." in last_line(done)


def test_a_case_on_each_side_alone_gets_the_advice_to_match(mergewise):
    side("a", lambda noise: hyperfine(noise, "sort -a"))
    side("b", lambda noise: hyperfine(noise, "sort -b"))
    assert "if it is now sort -b, pair them with --match" in mergewise("compare a b").out
    assert mergewise("compare a b --match name=-a:-b").code == 0


def test_noisy_but_unchanged_code_passes():
    assert sum(false_alarms.session(seed, 0.06, cases=5)[2] != 0 for seed in range(40)) <= 2
    codes = [one.exit_code for seed in range(10) for one in false_alarms.young_checks(seed, false_alarms.heavy, 20)]
    assert sum(map(bool, codes)) <= len(codes) / 20


def test_many_changed_hosts_are_counted(mergewise):
    logs("a", [1] * 12)
    logs("bb", [1] * 12, [f"node{at}" for at in range(5, 17)])
    assert "Changed: host: 12 -> 12 hosts, of which 7 are on both sides\n" in mergewise("compare a bb").out


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("job.sh: line 3:   412 Killed                  ./all_reduce_perf", 1),
        ("Killed", 1),
        ("Aborted (core dumped)", 1),
        ("job.sh: line 3: ./all_reduce_perf: No such file or directory", 1),
        ("=>> PBS: job killed: walltime 61", 1),
        ("job.sh: line 2: module: command not found", 0),
        ("Killed the old daemon before the test", 0),
    ],
)
def test_a_shells_last_words_are_a_death(mergewise, text, code):
    logs("a", [1] * 3)
    logs("bb", [1] * 3)
    Path("bb/x.log").write_text(text + "\n")
    done = mergewise("compare a bb")
    assert done.code == code and "bb/x.log" in done.out
