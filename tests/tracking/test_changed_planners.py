# SPDX-License-Identifier: Apache-2.0
"""A release that changes a strategy's rule causes no regression and no missing case, and hides no real loss."""

import json
import random
import subprocess
from pathlib import Path

import pytest

OLD = Path(__file__).resolve().parents[1] / "golden/old_results/b025aeb5/table.json"


@pytest.fixture
def results():
    """Returns the stored result of b025aeb5, and this build's result of the same config as if on that machine.

    Both lose their emulated link, because a later release changed every step on one.
    """
    subprocess.run(["mergewise", "run", OLD.with_suffix(".yaml"), "-o", "now"], check=True, timeout=120)
    old, new = (json.loads(file.read_text()) for file in (OLD, Path("now/result.json")))
    new["environment"] = old["environment"] | {"mergewise": new["environment"]["mergewise"]}
    for case in old["cases"] + new["cases"]:
        case["link"] = None
    return old, new


def runs(name, result, count, slower=()):
    Path(name).mkdir()
    draw = random.Random(name)
    files = [Path(name, f"{index}.json") for index in range(count)]
    for file in files:
        for case in result["cases"]:
            case["samples_ns"] = [(1.3e7 if case["strategy"] in slower else 1e7) * draw.gauss(1, 0.002)]
        file.write_text(json.dumps(result))
    return files


def outcome(done):
    return done.code, [verdict for _, verdict in sorted(done.verdicts.items())]


def test_compare_excuses_only_the_changed_plans(mergewise, results):
    old, new = results
    assert [case["options"] for case in old["cases"]] == [case["options"] for case in new["cases"]]
    runs("old", old, 4), runs("new", new, 4, ("mg_wfbp", "omgs")), runs("slow", new, 4, ("ddp",))
    for exact in ("", "--exact"):
        assert outcome(mergewise(f"compare old new --json {exact}")) == (0, ["same", *["not comparable"] * 2])
    assert mergewise("compare old slow").code == 1
    assert outcome(mergewise("compare slow new --json")) == (1, ["faster", "slower", "slower"])


def test_a_history_starts_again_for_the_changed_plans(mergewise, results):
    old, new = results
    for file in runs("old", old, 9) + runs("new", new, 3, ("mg_wfbp", "omgs")):
        assert mergewise("history add", file, "--label", file.parent.name + file.stem).code == 0
    mergewise("history baseline old0")
    assert outcome(mergewise("history check --json")) == (0, ["same", *["not comparable"] * 2])


def test_changed_work_on_gpus_is_not_comparable(mergewise, results):
    for result in results:
        result["environment"]["gpu"] = {"name": "H100"}
        result["config"] |= {"name": "cluster", "compute": {"mode": "gemm"}}
        result["cases"] = [case for case in result["cases"] if case["strategy"] == "ddp"]
        result["cases"][0]["workload"] |= {"name": "resnet50", "batch": 64}
    for file in runs("old", results[0], 9) + runs("new", results[1], 3, ("ddp",)):
        assert mergewise("history add", file, "--label", file.parent.name + file.stem).code == 0
    mergewise("history baseline old0")
    for command in ("compare old new --json", "history check --json"):
        code, verdicts = outcome(mergewise(command))
        assert code != 1 and set(verdicts) - {"unclear"} == {"not comparable"}


def test_only_the_corrected_inputs_excuse_another_prediction(mergewise):
    subprocess.run(
        [
            "mergewise",
            "simulate",
            "standard",
            "--model",
            "bert_base",
            "--model",
            "resnet50",
            "--comm-ratio",
            "1",
            "--strategy",
            "ddp",
            "-o",
            "new",
        ],
        check=True,
        timeout=120,
    )
    old = json.loads(Path("new/result.json").read_text()) | {"method": 7}
    for case in old["cases"]:
        case["predicted_ns"] *= 1.07
    Path("old.json").write_text(json.dumps(old))
    assert outcome(mergewise("compare --exact old.json new/result.json --json")) == (1, ["not comparable", "differs"])


@pytest.mark.parametrize(
    ("strategy", "options", "change", "excused"),
    [
        ("mg_wfbp", {}, "table", True),
        ("mg_wfbp", {"costs": "table"}, "table", False),
        ("ddp", {}, "slowed link", True),
        ("dear", {"cap_bytes": "tuned"}, "real layers", True),
        ("deferred_gather", {}, "real layers", True),
        ("dear", {"cap_bytes": 1000}, "real layers", False),
        ("dear", {"cap_bytes": "tuned"}, "table", False),
    ],
    ids=str,
)
def test_method_8_excuses_what_it_changed(mergewise, results, strategy, options, change, excused):
    result = results[1]
    (case,) = result["cases"] = [
        result["cases"][0] | {"strategy": strategy, "options": options, "named_options": options}
    ]
    if change != "table":
        result["environment"]["gpu"] = {"name": "H100"}
    if change == "real layers":
        result["config"]["compute"] = {"mode": "gemm"}
        result["calibrations"] = [{"profile": case["profile"]}]
    if change == "slowed link":
        case["link"] = None
        case["workload"]["slowed_link"] = {"factor": 9, "latency_ns": 1e5, "ns_per_byte": 1}
    runs("old", result | {"method": 7}, 4)
    case["plan"]["groups"][-1] += change != "slowed link"
    runs("new", result | {"method": 9}, 4, (strategy,))
    assert outcome(mergewise("compare old new --json"))[1] == ["not comparable" if excused else "slower"]


@pytest.mark.parametrize(("mode", "verdict"), [("gemm", "not comparable"), ("timed", "slower")])
def test_own_operands_excuse_only_real_layers(mergewise, results, mode, verdict):
    result = results[1]
    result["cases"] = [case for case in result["cases"] if case["strategy"] == "ddp"]
    result["config"]["compute"] = {"mode": mode}
    for file in runs("old", result | {"method": 9}, 9) + runs("new", result, 3, ("ddp",)):
        assert mergewise("history add", file, "--label", file.parent.name + file.stem).code == 0
    mergewise("history baseline old0")
    for command in ("compare old new --json", "history check --json"):
        code, verdicts = outcome(mergewise(command))
        assert (code == 1) == (verdict == "slower") and set(verdicts) - {"unclear"} == {verdict}
