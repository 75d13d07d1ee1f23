# SPDX-License-Identifier: Apache-2.0
"""Tests the verdicts, exit codes and output formats of `mergewise compare`."""

import json
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import numpy as np
import pytest
from mergewise_track import inference
from samples import ROOT, name, result, results
from scipy import stats

COMPARE = "compare a b --format json"


@pytest.mark.parametrize(
    ("factor", "keys", "verdict", "code"),
    [
        (1, {}, "same", 0),
        (1.2, {}, "slower", 1),
        (0.8, {}, "faster", 0),
        (1.02, {"spread": 0}, "same", 0),
        (2, {"launches": 2}, "unclear", 3),
        (1, {"spread": 0.4}, "unclear", 3),
        (1.06, {"spread": 0.06, "launches": 100}, "same", 0),
    ],
)
def test_a_change_counts_when_it_is_significant_and_large(mergewise, factor, keys, verdict, code):
    results("a", {"ddp": 1}, **keys)
    results("b", {"ddp": factor}, **keys)
    done = mergewise(COMPARE)
    assert (done.code, done.verdicts) == (code, {name("ddp"): verdict})
    assert done.cases[name("ddp")]["ratio"] == pytest.approx(factor)


def test_the_launches_that_it_asks_for_settle_an_unclear_case(mergewise):
    launches, verdicts = 5, []
    for _ in range(2):
        results("a", {"ddp": 1}, launches, 0.025)
        results("b", {"ddp": 1.035}, launches, 0.025)
        (case,) = mergewise(COMPARE).cases.values()
        verdicts.append(case["verdict"])
        launches += case["more_launches"] or 0
    assert verdicts == ["unclear", "same"] and launches < 25


@pytest.mark.parametrize(
    ("keys", "verdict", "code", "said"),
    [
        ({"status": "failed", "reason": "a wrong sum"}, "missing", 1, "a wrong sum"),
        ({"flags": ["pretended"]}, "missing", 1, "no speeds"),
        ({"ranks": 8}, "not comparable", 3, "ranks: 4 -> 8"),
        ({"link": {"a_us": 1, "gbps": 2}}, "not comparable", 3, "network: real -> emulated"),
        ({"environment": {"processor": {"model": "Z80"}}}, "not comparable", 3, "processor: none -> Z80"),
        ({"environment": {"gpu": {"driver": "590"}}}, "same", 0, "driver: none -> 590"),
        ({"communicator": "NCCL 2.30.7"}, "same", 0, "NCCL: none -> 2.30.7"),
        ({"options": {"added_later": 1}}, "same", 0, "added_later"),
    ],
)
def test_what_differs_beside_the_times_is_named(mergewise, keys, verdict, code, said):
    results("a", {"ddp": 1})
    results("b", {"ddp": 1}, **keys)
    done = mergewise("compare a b")
    assert done.code == code and said in done.out and f"1 {verdict}" in done.out.splitlines()[-1]


def test_only_a_case_that_vanished_or_failed_once_fails(mergewise):
    results("a", {"ddp": 1, "wfbp": 1})
    results("b", {"ddp": 1})
    assert [mergewise(f"compare {sides}").code for sides in ("a b", "b a", "a nothing")] == [1, 0, 3]
    Path("a/more").write_text(result({"ddp": 1}, status="failed"))
    assert mergewise("compare b a").code == 1


def test_match_pairs_what_differs_on_purpose(mergewise):
    results("a", {"ddp": 1, "optimal": 0.8, "wfbp": 2})
    done = mergewise("compare a a --format json --match strategy=DDP:optimal")
    assert done.verdicts == {name("DDP -> optimal"): "faster", name("wfbp"): "same"}
    assert [mergewise("compare a a --match", rule).code for rule in ("strategy=dp:ddp", "colour=a:b", "x")] == [2] * 3


@pytest.mark.parametrize(("threshold", "code"), [("30%", 0), ("30", 0), ("0.3", 0), ("0.3%", 1)])
def test_a_threshold_is_a_percentage_or_a_share(mergewise, threshold, code):
    results("a", {"ddp": 1})
    results("b", {"ddp": 1.2})
    assert mergewise(COMPARE, "--threshold", threshold).code == code


def test_slower_cases_come_first_and_names_stay_text_in_all_forms(mergewise, monkeypatch):
    odd = "<b>|*50%*\n::error::\x1b"
    results("a", {"ddp": 1, odd: 1})
    results("b", {"ddp": 1, odd: 2})
    monkeypatch.setenv("GITHUB_ACTIONS", "true")
    monkeypatch.setenv("GITHUB_STEP_SUMMARY", "summary")
    lines = mergewise("compare a b --html p.html --junit j.xml --markdown m.md").out.splitlines()
    assert lines[-2] == "Regression: 1 slower, 1 same." and lines[4].startswith("slower")
    assert [line[:38] for line in lines if line.startswith("::")] == [r"::error title=Mergewise::<b>|*50%25*\n"]
    assert r"&lt;b>\|\*50%\*" in Path("m.md").read_text() in Path("summary").read_text()
    assert "<b>" not in Path("p.html").read_text() and Path("p.html").read_text().count('class="old"') == 10
    assert ElementTree.parse("j.xml").find("testsuite").get("failures") == "1"
    assert json.loads(mergewise(COMPARE).out)["exit_code"] == 1
    assert mergewise("compare a b --html a/0").code == 2


def test_nothing_decided_is_red_in_junit_too(mergewise):
    old = ROOT / "tests/golden/old_results/d3b4bf1/result.json"
    assert 'errors="1"' in mergewise("compare", old, old, "--junit").out


def test_the_program_passes_arguments_and_exit_code_on():
    results("a b", {"ddp": 1})
    results("-c", {"ddp": 2})
    assert subprocess.run(["mergewise", "compare", "--", "a b", "-c"], check=False).returncode == 1


def test_a_single_case_has_students_interval():
    old, new = [0, 0.02, 0.05, 0.01], [0.1, 0.13, 0.11]
    (finding,) = inference.judge([(old, new)], 0.05, 0.05)
    assert (finding.low, finding.high) == pytest.approx(tuple(stats.ttest_ind(new, old).confidence_interval()))


def test_holm_stops_at_the_first_that_fails():
    assert inference.holm(np.array([0.04, 0.012, 0.03, 0.016]), 0.05).tolist() == [False, True, False, True]


def test_neither_a_cold_launch_nor_an_older_result_hides_a_regression(mergewise):
    results("a", {"ddp": 1})
    results("b", {"ddp": 1.2})
    Path("a/result.json").write_text(result({"ddp": 2}))
    Path("a/result-20261225T061500Z.json").write_text(result({"gone": 1}))
    (case,) = mergewise(COMPARE).cases.values()
    assert case["verdict"] == "slower" and "left out: 1" in case["advice"]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_launches_that_an_earlier_run_left_hide_no_regression(mergewise, encoding):
    """`run --launches 10`, and later `run --launches 3` into the same directory."""
    results("a", {"ddp": 1})
    for launch in range(1, 11):
        # The last of the old ones began in the same second as the new ones.
        factor, day = (1.2, 2) if launch <= 3 else (1, 2 if launch == 10 else 1)
        document = json.loads(result({"ddp": factor + launch / 1000})) | {"started": f"2026-01-0{day}T00:00:00Z"}
        Path(f"b/launch-{launch}").mkdir(parents=True)
        Path(f"b/launch-{launch}/result.json").write_text(json.dumps(document), encoding)
    assert len(mergewise(COMPARE).cases[name("ddp")]["new_launches"]) == 10, "gathered by hand, all count"
    Path("b/launches.json").write_text('{"schema": "mergewise/launches/1", "launches": 3}', encoding)
    done = mergewise(COMPARE)
    assert done.verdicts == {name("ddp"): "slower"} and len(done.cases[name("ddp")]["new_launches"]) == 3
    assert "Left out: 7 older runs" in done.out


@pytest.mark.parametrize(("sizes", "code"), [("25MiB:1.5MB", 1), ("26214400:1.5e6", 1), ("25MB:1.5MB", 2)])
def test_match_takes_sizes_as_a_config_does(mergewise, sizes, code):
    for directory, cap, factor in (("a", 25 << 20, 1), ("b", 1500000, 1.2)):
        results(directory, {"ddp": factor}, options={"cap_bytes": cap})
        for file in Path(directory).iterdir():
            config = {"strategies": [{"ddp": {"cap_bytes": cap}}]}
            file.write_text(json.dumps(json.loads(file.read_text()) | {"config": config}))
    done = mergewise(f"compare a b --match cap_bytes={sizes}")
    assert done.code == code and ("1 slower" in done.out if code == 1 else "pairs nothing" in done.err)


def test_the_options_of_paired_strategies_tell_their_cases_apart(mergewise):
    for directory in "ab":
        results(directory, {"ddp": 1, "wfbp": 2})
        for file in Path(directory).rglob("*.json"):
            document = json.loads(file.read_text())
            for cap, case in enumerate(document["cases"], 1):
                case.update(strategy="ddp", options={"cap_bytes": cap}, compressor="topk density=0.01")
            document["config"] = {"strategies_by_compressor": {"topk": [{"ddp": {"cap_bytes": cap}} for cap in (1, 2)]}}
            file.write_text(json.dumps(document))
    assert list(mergewise(COMPARE).verdicts.values()) == ["same", "same"]


@pytest.mark.parametrize("exact", ["", "--exact"])
@pytest.mark.parametrize("in_base", [False, True])
@pytest.mark.parametrize(("status", "code"), [("failed", 1), ("skipped", 0)])
def test_a_case_that_fails_needs_no_base_to_fail(mergewise, status, code, in_base, exact):
    for directory in "ab":
        results(directory, {"ddp": 1}, predicted_ns=1e6)
    for directory in "ab" if in_base else "b":
        Path(directory, "mine").write_text(result({"mine": 1}, status=status, reason="why"))
    done = mergewise(f"compare a b --json {exact}")
    assert done.code == code and done.cases[name("mine")]["fails"] == bool(code)
