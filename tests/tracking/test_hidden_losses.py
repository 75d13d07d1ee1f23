# SPDX-License-Identifier: Apache-2.0
"""Tests losses that once ended with exit code 0, and the first line of a comparison that could not have seen one."""

import json
import math
from pathlib import Path

import numpy as np
import pytest
from mergewise_track import repeated_tables
from mergewise_track.cases import Measurement, Run, TablePlace
from nccl_samples import log
from samples import google, name, result, results, side

ZEROS = [0, 0, 2e-4, 0, 0, 1e-4, 0, 3e-4, 0, 2e-4]
STEADY = [1 + step / 1000 for step in range(10)]
MISSED = "twice as slow could have been missed"


def export(file, times):
    Path(file).write_text(
        json.dumps({"results": [{"command": "tool", "times": times}, {"command": "other", "times": STEADY}]})
    )


def scaled(factor):
    return [factor * time for time in STEADY]


@pytest.mark.parametrize(
    ("old", "new", "verdict", "missed"),
    [
        (ZEROS, scaled(0.5), "slower", False),
        ([0] * 10, scaled(0.5), "slower", False),
        ([0, *scaled(4e-4)[1:]], scaled(6e-4), "slower", False),
        (scaled(0.01), [0, *scaled(0.02)[1:]], "slower", False),
        (ZEROS, scaled(4e-4), "same", True),
        (scaled(2e-4), ZEROS, "same", True),
        (scaled(0.5), ZEROS, "faster", False),
    ],
)
def test_hyperfines_times_of_zero_hide_no_loss_and_invent_none(mergewise, old, new, verdict, missed):
    export("a", old)
    export("b", new)
    done = mergewise("compare a b --format json")
    assert (done.verdicts["tool"], done.code) == (verdict, verdict == "slower")
    assert (MISSED in json.loads(done.out)["text"]) == missed


def test_a_history_sees_a_step_from_zero_but_none_among_times_near_zero(mergewise):
    for night, times in enumerate([scaled(2e-4 + night * 1e-7) for night in range(8)] + [ZEROS] * 3 + [scaled(0.5)]):
        export("night", times)
        mergewise("history add night --label", night)
        mergewise("history baseline 0")
        assert night < 7 or mergewise("history check").code == (night == 11)


def test_a_step_from_zero_fails_in_other_formats_too(mergewise):
    Path("a").write_text(json.dumps({"context": {"num_cpus": 2}, "benchmarks": [{"name": "copy", "real_time": 0}]}))
    Path("b").write_text(google(1e5))
    for label in "ab":
        mergewise(f"history add {label} --label {label}")
    mergewise("history baseline a")
    for command in ("compare a b", "history check"):
        assert mergewise(command, "--format", "json").verdicts["copy"] == "slower"


def tables(*factors):
    return lambda noise: "".join(log(factor * noise, named=False) for factor in factors)


@pytest.mark.parametrize(
    ("old", "new", "slower"),
    [
        ((1, 3), (1, 4.2), {"table 2"}),
        ((1, 1.001), (1, 1.4), {"table 2"}),
        ((1, 1.4, 2), (1.3, 1.4, 2), {"table 1"}),
        ((1, 1.002), (1.3, 1.303), {""}),
    ],
)
def test_tables_that_differ_by_position_are_cases_of_their_own(mergewise, old, new, slower):
    side("a", tables(*old))
    side("b", tables(*new))
    done = mergewise("compare a b --format json")
    assert done.code == 1 and "missing" not in done.verdicts.values()
    assert {
        case[case.find("table") :][:7] * ("table" in case)
        for case, verdict in done.verdicts.items()
        if verdict == "slower"
    } == slower


def test_ab_tells_tables_apart_across_its_runs(mergewise):
    for directory, factors in (("a", (1, 3, 9)), ("b", (1.4, 3, 9))):
        side(directory, tables(*factors), launches=12)
    command = "cat {0}/$(cat {0}.count 2>/dev/null | wc -l); echo >> {0}.count"
    done = mergewise("ab --format json --base", command.format("a"), "--new", command.format("b"))
    assert done.code == 1 and all(
        (row["verdict"] == "slower") == ("table 1" in case) for case, row in done.cases.items()
    )


def test_a_history_gains_series_for_tables_and_keeps_its_pooled_ones(mergewise):
    for night, (factors, logs) in enumerate([((1, 1.001), 3), ((1, 1.4), 3), ((1, 1.002), 1)]):
        side(str(night), tables(*factors), launches=logs)
        mergewise(f"history add {night} --label {night}")
    entries = json.loads(mergewise("history list --format json").out)["entries"]
    assert [entry["cases"] for entry in entries] == [4, 12, 12]


def share_split(effect, files=5, tries=200):
    """Tables vary by 5 % as a whole, and their 6 cases by another 2 %."""
    random = np.random.default_rng(1)
    logs = random.normal(0, 0.05, (tries, files, 2, 1)) + random.normal(0, 0.02, (tries, files, 2, 6))
    logs[:, :, 1] += math.log(effect)
    return np.mean(
        [
            bool(
                repeated_tables.tests_to_split(
                    [
                        Measurement(
                            {"name": str(case)},
                            math.exp(value),
                            launch=Run(str(file)),
                            table=TablePlace("a", table + 1),
                        )
                        for (file, table, case), value in np.ndenumerate(one)
                    ]
                )
            )
            for one in logs
        ]
    )


def test_noise_rarely_splits_tables_and_a_difference_does():
    assert share_split(1) <= 0.04 and share_split(1.4) >= 0.97


@pytest.mark.parametrize(
    ("spread", "options", "missed"),
    [(0.01, "", False), (0.1, "", False), (0.6, "", True), (0.01, "--threshold 150%", True)],
)
def test_no_regression_says_if_twice_the_time_could_have_been_missed(mergewise, spread, options, missed):
    for directory, factor in (("a", 1), ("b", 1), ("twice", 2)):
        side(
            directory,
            lambda noise, factor=factor: result({"ddp": factor * noise, "wfbp": 1 + noise / 1e3}),
            spread=spread,
        )
    done = mergewise(f"compare a b {options}")
    assert done.code == 0 and (MISSED in done.out.splitlines()[-1]) == missed
    assert (name("ddp") in json.loads(mergewise(f"compare a b --format json {options}").out)["low_power"]) == missed
    assert (mergewise(f"compare a twice {options}").code == 1) != missed


def test_a_noisy_series_of_a_history_has_low_power_too(mergewise):
    for night, factor in enumerate(np.exp(np.random.default_rng(1).normal(0, 0.3, 11)).tolist() + [1]):
        results("r", {"ddp": factor} | {key: 1 + night % 3 / 500 for key in ("a", "b")}, launches=1)
        mergewise("history add r --label", night)
    mergewise("history baseline 0")
    last = mergewise("history check").out.splitlines()[-1]
    assert last.startswith("No regression") and f"{MISSED}: {name('ddp')}." in last
