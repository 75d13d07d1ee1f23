# SPDX-License-Identifier: Apache-2.0
"""The three papers' strategies return the buckets that their authors' code returned (tests/golden/README.md)."""

import json
from collections import Counter

import pytest
from processes import ROOT

MODELS = ("resnet50", "inception_v3", "densenet121", "bert_base")
# By how many percent our step may be longer than that of the authors' plan, for each known reason.
ALLOWED = {"first_tensor": (-0.5, 0.5), "bisection": (-1.2, 1e-6)}


def recorded(model):
    return json.loads((ROOT / f"tests/golden/authors_plans/{model}.json").read_text())


@pytest.mark.parametrize("model", MODELS)
def test_our_plans_are_the_authors_or_differ_as_known(program, tmp_path, model):
    document, profile, theirs = recorded(model), tmp_path / "profile.json", tmp_path / "theirs.json"

    def plan(strategy, options):
        flags = [f"--option={name}={value}" for name, value in options.items()]
        return program.json("plan", "--profile", profile, "--strategy", strategy, *flags, "--json")

    for case in document["cases"]:
        profile.write_text(json.dumps(document["profile"] | document["costs"][case["costs"]]))
        ours, known = plan(case["strategy"], case["options"]), case.get("differs")
        assert ours["groups"] == (known["ours"] if known else case["authors"]), (case["source"], case["costs"])
        if known:
            theirs.write_text(json.dumps({"schema": ours["schema"], "groups": case["authors"]}))
            percent = 100 * (ours["iteration_ns"] / plan("plan", {"file": theirs})["iteration_ns"] - 1)
            least, most = ALLOWED[known["why"]]
            assert least <= percent <= most and percent == pytest.approx(known["step_percent"], abs=0.001)


def test_the_manual_gives_the_counts():
    cases = [case for model in MODELS for case in recorded(model)["cases"]]
    identical = Counter(case["source"] for case in cases if "differs" not in case)
    sources = json.loads((ROOT / "tests/golden/authors_plans/sources.json").read_text())
    lines = (ROOT / "docs/papers.md").read_text().splitlines()
    for source, total in Counter(case["source"] for case in cases).items():
        assert any(
            sources[source]["repository"] in line and f"{identical[source]} of {total}" in line for line in lines
        )


@pytest.mark.parametrize("strategy", ["mg_wfbp", "omgs"])
@pytest.mark.parametrize(
    "cost",
    [
        {"model": "measured", "points": [[4**power, 500_000 + 4**power] for power in range(5, 15)]},
        {"model": "linear", "a_ns": 500_000, "b_ns_per_byte": 1},
    ],
    ids=["table", "line"],
)
def test_queueing_lengthens_the_step_but_is_no_part_of_the_papers_line(program, tmp_path, strategy, cost):
    file, plans = tmp_path / "profile.json", []
    for queueing in (0, 2e6):
        file.write_text(json.dumps(recorded("resnet50")["profile"] | {"all_reduce": cost, "queueing_ns": queueing}))
        plans.append(program.json("plan", "--profile", file, "--strategy", strategy, "--json"))
    assert plans[1]["groups"] == plans[0]["groups"] and plans[1]["iteration_ns"] > plans[0]["iteration_ns"]
