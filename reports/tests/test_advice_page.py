# SPDX-License-Identifier: Apache-2.0
"""Tests that a page presents the stored advice as it is, decides nothing, and asks the binary for an older result."""

import json
import re
from collections.abc import Callable
from pathlib import Path

import pytest
import sample_simulation
from mergewise_report import page, simulation
from mergewise_report.document import ResultError
from mergewise_report.figures import advised_step, canvas
from mergewise_report.older_builds import advice as older_advice
from mergewise_report.results import Result, load
from sample_advice import Document, advised
from test_page import without_our_script, words_of

Read = Callable[[Document], Result]
Page = Callable[[Document], str]


def steps_of(result: Result) -> list[advised_step.Step]:
    (group,) = page.run_view(result, "r1").groups.values()
    return list((group.steps or group.answers[0][1]).renditions.data)


def test_every_sentence_and_cell_is_shown_once_as_stored(undrawn: Page, document: Document) -> None:
    document = advised(document, doubt="The default's time is in doubt.")
    (setting,) = document["advice"]["settings"]
    setting["candidates"][1]["bucket_cap_mb_list"] = [0.8836, 12]
    made = undrawn(document)
    texts = [setting[key] for key in ("title", "assumptions", "headline", "doubt", "action", "code")]
    for text in (*texts, *setting["notes"], *(" ".join(row["cells"]) for row in setting["rows"])):
        assert words_of(made).count(" ".join(text.replace("`", "").split())) == 1, text
    assert re.findall(r'<tr class="advised">\s*<th scope="row">(.*?)<', made) == ["int8"]
    assert "trace.json in Perfetto" in words_of(made) and "bucket_cap_mb_list=[0.8836, 12]" in made


def test_a_page_has_no_advice_of_its_own(undrawn: Page, document: Document) -> None:
    text = words_of(undrawn(document))
    assert "written without advice" in text and "Timeline of one step" in text and "Ranking" in text
    assert not re.search("bucket_cap_mb(_list)?=|compress_gradients|over DDP's default|leave it", text)


def test_times_of_emulated_gpus_get_no_advice(undrawn: Page, document: Document) -> None:
    for case in document["cases"]:
        case["flags"] = ["pretended"]
    assert "201.3" not in undrawn(advised(document))


def test_the_texts_of_the_advice_stay_text(page_of: Page) -> None:
    markup = '"><script>a`b</script>'
    document = sample_simulation.break_even(("resnet50",), 2, 2)
    document["cases"] = document["cases"][::10]
    texts = dict.fromkeys(("title", "assumptions", "outcome", "headline", "doubt", "action", "code"), markup)
    document = advised(document, **texts, notes=[markup], header=[markup], rows=[{"candidate": 3, "cells": [markup]}])
    document["advice"]["headline"] = document["advice"]["settings"][0]["candidates"][3]["label"] = markup
    made = without_our_script(page_of(document))
    assert "<script" not in made and words_of(made).count("<script>") == words_of(made).count(markup) > 0


@pytest.mark.parametrize(("key", "value"), [("advised", 5), ("baseline", 0.5), ("cases", [5]), ("notes", [1])])
def test_broken_advice_is_rejected_at_its_place(read: Read, document: Document, key: str, value: object) -> None:
    with pytest.raises(ResultError, match=rf"result.json: advice\.settings\[0\]\.{key}"):
        read(advised(document, **{key: value}))


def test_the_timeline_of_a_run_has_every_strategy_or_the_16_that_matter(read: Read, document: Document) -> None:
    result = read(advised(document))
    ranked = [result.cases[row.case] for row in result.verdict.rankings[0].rows]
    assert [(step.name, step.spans) for step in steps_of(result)] == [(case.name, case.spans) for case in ranked]
    document["cases"] *= 4
    steps = steps_of(read(advised(document)))
    assert len(steps) == 16 and len({step.spans for step in steps}) == len({case.spans for case in result.cases})


def test_the_timeline_has_the_default_and_the_advised_step_whole(read: Read, document: Document) -> None:
    document["cases"] = [case | {"spans": []} for case in document["cases"][:2]]
    document = advised(document | {"simulated": True})
    for index, case in zip((0, 3), document["cases"], strict=True):
        document["advice"]["settings"][0]["candidates"][index]["predicted_spans"] = case["predicted_spans"]
    result = read(document)
    assert [(step.name, step.spans) for step in steps_of(result)] == [
        ("DDP's default", result.cases[0].predicted_spans),
        ("advised: int8", result.cases[-1].predicted_spans),
    ]
    short = {"lane": "compute", "activity": "forward", "group": 0, "begin_ns": 0, "end_ns": 1e6}
    document["advice"]["settings"][0]["candidates"][3] |= {"case": None, "predicted_spans": [short]}
    default, other = steps = steps_of(read(document))
    assert (other.remark, other.end_ns) == ("predicted", 1e6)
    assert advised_step.draw(steps, canvas.WIDE).axes[0].get_xlim()[1] == pytest.approx(default.end_ns / 1e6)
    document["advice"]["settings"][0] |= {"outcome": "keep", "advised": 0}
    assert [step.name for step in steps_of(read(document))] == ["DDP's default"]


@pytest.mark.parametrize("most", [3, 4])
def test_a_map_has_each_advice_in_words_at_its_place(read: Read, monkeypatch: pytest.MonkeyPatch, most: int) -> None:
    monkeypatch.setattr(simulation, "MOST_SETTINGS", most)
    document = advised(sample_simulation.break_even(("resnet50",), 2, 2))
    _, large, kept, resized = document["advice"]["settings"]
    large.update(outcome="too_large", advised=None, baseline=None)
    kept.update(outcome="keep", advised=0)
    resized.update(outcome="buckets", advised=1)
    (advice_map,) = page.run_view(read(document), "r1").maps
    assert [(name, [(square.text, square.remark) for square in row]) for name, row in advice_map.map.rows] == [
        ("400", [("keep", ""), ("buckets", "−2.4\u00a0%")]),
        ("1", [("int8", "−69.4\u00a0%"), ("too large", "")]),
    ]
    assert advice_map.map.squares[0].link == ("r1g3" if most == 4 else "")
    assert resized["code"] in advice_map.map.squares[1].title


def test_of_several_settings_the_page_opens_with_the_one_that_gains_most(undrawn: Page) -> None:
    document = advised(sample_simulation.make_simulation(ranks=(2, 4, 8), strategies=("ddp",)))
    document["advice"]["settings"][1]["advised"] = 4
    assert re.findall(r'id="(\w+)"[^>]* data-first', undrawn(document)) == ["r1g2"]


@pytest.mark.parametrize(
    ("script", "said"),
    [
        ('test "$1 $3 $4" = "diagnose --advice --json" && cat "$2.advice"', "Compression helps"),
        ("exit 2", "gave none either"),
        ("echo {}", "gave none either"),
        ("exec sleep 60", "gave none within"),
        (None, "binary is installed"),
    ],
)
def test_an_older_result_gets_its_advice_from_the_binary_or_says_why_not(
    document: Document, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, script: str | None, said: str
) -> None:
    binary, file = tmp_path / "mergewise", tmp_path / "old.json"
    file.write_text(json.dumps(document))
    Path(f"{file}.advice").write_text(json.dumps(advised(document)["advice"]))
    if script:
        binary.write_text(f"#!/bin/sh\n{script}\n")
        binary.chmod(0o755)
    monkeypatch.setenv("MERGEWISE_PROGRAM", str(binary))
    monkeypatch.setattr(older_advice, "TIMEOUT_S", 0.05 if "within" in said else 60)
    advice = older_advice.with_advice(load(file)).advice
    assert advice and said in advice.headline
