# SPDX-License-Identifier: Apache-2.0
"""A release that corrects its modeled layer times causes no regression, and hides no later one."""

import json
import random
import subprocess
from pathlib import Path

import pytest

OLD = Path(__file__).resolve().parents[1] / "golden/old_results/900433b/modeled.json"
SAID = "the modeled layer times changed between releases"


@pytest.fixture
def results():
    """Returns the stored result of 900433b, and this build's result of the same config as if on that machine."""
    subprocess.run(["mergewise", "run", OLD.with_suffix(".yaml"), "-o", "now"], check=True, timeout=120)
    old, new = (json.loads(file.read_text()) for file in (OLD, Path("now/result.json")))
    new["environment"] = old["environment"] | {"mergewise": new["environment"]["mergewise"]}
    return old, new


def runs(name, result, count, factor=1):
    """Writes runs that take their layer times, with a little seeded noise."""
    Path(name).mkdir()
    (case,), draw = result["cases"], random.Random(name)
    files = [Path(name, f"{index}.json") for index in range(count)]
    for file in files:
        step = factor * (case["workload"]["forward_ns"] + case["workload"]["backward_ns"])
        case["samples_ns"] = [step * draw.gauss(1, 0.002)]
        file.write_text(json.dumps(result))
    return files


def test_compare_excuses_only_another_release(mergewise, results):
    old, new = results
    edited = new | {"environment": old["environment"], "facts": None}
    runs("old", old, 4), runs("new", new, 4), runs("edited", edited, 4)
    done = mergewise("compare old new --json")
    assert (done.code, *done.verdicts.values()) == (3, "not comparable") and SAID in done.out
    assert SAID in " ".join(mergewise("compare old new").out.split())
    assert mergewise("compare old edited").code == 1


def test_a_history_starts_again_at_the_new_times(mergewise, results):
    def after(name, *more):
        for file in runs(name, *more):
            assert mergewise("history add", file, "--label", name + file.stem).code == 0
        mergewise("history baseline old0")
        done = mergewise("history check --json")
        return done.code, *done.verdicts.values(), SAID in done.out

    old, new = results
    assert after("old", old, 12) == (0, "same", False)
    assert after("new", new, 3) == (3, "not comparable", True)
    assert after("later", new, 10) == (0, "same", True)
    assert after("slow", new, 4, 1.3) == (1, "slower", True)


def at_ratio(ratio=1, scale=1, **changes):
    result = json.loads(OLD.read_text())
    job = result["cases"][0]["workload"]
    job |= {key: scale * job[key] for key in ("forward_ns", "backward_ns")}
    job |= {"requested_comm_ratio": ratio, "time_scale": scale, **changes}
    return result


@pytest.mark.parametrize(
    ("changes", "factor", "verdict"),
    [
        ({"scale": 1.02}, 1, "same"),
        ({"scale": 1.02}, 1.3, "slower"),
        ({"scale": 1.04}, 1, "not comparable"),
        ({"scale": 0.9}, 1, "not comparable"),
        ({"batch": 999}, 1, "not comparable"),
        ({"ratio": 2}, 1, "missing"),
    ],
)
def test_a_ratio_is_compared_only_at_its_batch_and_times(mergewise, changes, factor, verdict):
    runs("old", at_ratio(), 4), runs("new", at_ratio(**changes), 4, factor)
    assert set(mergewise("compare old new --json").verdicts.values()) == {verdict}


def test_a_history_sees_scaled_times_creep(mergewise):
    for name, scale, count in (("old", 1, 10), ("later", 1.02, 1), ("new", 1.04, 1)):
        for file in runs(name, at_ratio(scale=scale), count):
            assert mergewise("history add", file, "--label", name + file.stem).code == 0
    mergewise("history baseline old0")
    done = mergewise("history check --json")
    assert (done.code, *done.verdicts.values()) == (3, "not comparable") and "scaled layer times" in done.out


@pytest.mark.parametrize(("compressor", "verdict"), [("topk", "not comparable"), ("none", "same")])
def test_a_simulated_compressor_is_not_compared_with_a_real_one(mergewise, compressor, verdict):
    result = json.loads(OLD.read_text())
    result["cases"][0]["compressor"] = compressor
    runs("old", result, 4)
    result["config"]["compute"]["compressors"] = "simulated"
    runs("new", result, 4)
    assert set(mergewise("compare old new --json").verdicts.values()) == {verdict}
