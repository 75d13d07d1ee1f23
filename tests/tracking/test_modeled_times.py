# SPDX-License-Identifier: Apache-2.0
"""A release that corrects its modeled layer times causes no regression, and hides no later one."""

import json
import random
import subprocess
from pathlib import Path

import pytest

OLD = Path(__file__).resolve().parents[1] / "golden/900433b/modeled.json"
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
    runs("old", old, 4), runs("new", new, 4), runs("edited", new | {"environment": old["environment"]}, 4)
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
