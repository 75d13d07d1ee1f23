# SPDX-License-Identifier: Apache-2.0
"""The page of `mergewise diagnose`, and the diagnosis in the report of a result."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
import sample_diagnosis
from mergewise_report import exposure, metrics
from mergewise_report.cli import main
from mergewise_report.figures import timeline
from test_page import without_our_script

MARKUP = "<script>alert(1)</script>"


def page(tmp_path: Path, document: dict[str, Any]) -> str:
    (tmp_path / "diagnosis.json").write_text(json.dumps(document))
    assert main(["html", str(tmp_path / "diagnosis.json"), "-o", str(tmp_path / "page.html")]) == 0
    return (tmp_path / "page.html").read_text().replace("\u00a0", " ")


def test_the_answer_comes_first_and_every_mark_is_explained(tmp_path: Path) -> None:
    document = sample_diagnosis.traces()
    document["ranks"] = [rank | {"file": f"job7/{rank['rank']}.json"} for rank in document["ranks"]]
    document["timeline"]["ranks"][0]["causes"].append({"cause": "line_busy", "start_ns": 35e6, "end_ns": 35e6 + 9})
    text = page(tmp_path, document)
    assert re.search(r"<h1>Diagnosis</h1>\s*.*>job7<.*written \d{4}-", text)
    assert '--transfer)"></i>exposed transfers' in text
    places = [
        text.index(part)
        for part in (
            "A step takes 45.0 ms",
            "Rank 3 is late",
            "Buckets will not help",
            "rank 3 (late): the last bucket",
            ">rank 3 (late)<",
            "<b>ready:</b>",
            "<b>waiting:</b>",
            "<b>other collective:</b>",
            "<b>late rank:</b>",
            "<b>last transfer:</b>",
            "The last bucket, enlarged",
            "Ranks by steps",
            "rank 0 waits 90.0 ms",
            ">23.8 MiB<",
            ">37.5 GB/s<",
            ">150 GB/s (measured)<",
        )
    ]
    assert places == sorted(places)
    assert "last bucket queued" not in text


def test_a_proposal_can_be_pasted_and_texts_stay_text(tmp_path: Path) -> None:
    changes = {
        "bucket_cap_mb_list": [0.000123456, 25],
        "timeline": None,
        "by_step": None,
        "cluster": MARKUP,
        "advice": [f"Try `{MARKUP}`."],
        "unsure": [{"text": MARKUP}],
        "notes": [MARKUP],
        "summary": MARKUP,
    }
    text = page(tmp_path, sample_diagnosis.traces() | changes)
    assert "bucket_cap_mb_list=[0.000123456, 25]" in text
    assert "data-copy" in without_our_script(text)
    assert "<script" not in without_our_script(text) and "<svg" not in text


def test_the_late_one_of_many_ranks_is_drawn(tmp_path: Path) -> None:
    document = sample_diagnosis.traces(17)
    for step in document["timeline"]["ranks"]:
        step["buckets"] = []
    text = page(tmp_path, document)
    assert set(re.findall(r">rank (\d+)(?: \(late\))?<", text)) == {*map(str, range(15)), "16"}
    assert "16 of 17 ranks are drawn" in text


def test_a_stall_among_many_ranks_and_steps_is_drawn(tmp_path: Path) -> None:
    document = sample_diagnosis.traces(40) | {"timeline": None}
    waits = [0 if rank == 30 else 855e6 for rank in range(40)]
    document["by_step"] = 5 * document["by_step"] + [
        document["by_step"][0] | {"step": 7, "ns": 900e6, "late_wait_ns": waits}
    ]
    text = page(tmp_path, document)
    for part in (">rank 30<", "The longest is step 7", "16 of 40 ranks", "the 100 steps"):
        assert part in text


@pytest.mark.parametrize(
    ("changes", "said"), [({"step_ns": "long"}, "step_ns must be a number"), ({"cases": []}, "result.json")]
)
def test_what_has_no_page_is_rejected(tmp_path: Path, capsys: Any, changes: dict[str, Any], said: str) -> None:
    (tmp_path / "d.json").write_text(json.dumps(sample_diagnosis.traces() | changes))
    assert main(["html", str(tmp_path / "d.json"), "-o", str(tmp_path / "page.html")]) == 2
    assert said in capsys.readouterr().err


def test_a_case_has_its_marks_and_its_row(read: Any, document: dict[str, Any]) -> None:
    section = metrics.sections(read(sample_diagnosis.result()))[0]
    assert ("ink", "stalled: last transfer") in timeline.legend(section.timed)
    table = exposure.table(section)
    assert table and [row.name for row in table.rows] == [row.name for row in section.timed]
    assert [cause.words for cause in table.causes] == ["last transfer"]
    assert table.rows[0].buckets == [f"bucket 1: {table.rows[0].exposed}"]
    assert exposure.table(metrics.sections(read(document))[0]) is None


def test_a_sharded_job_has_its_code_settings_and_groups(tmp_path: Path) -> None:
    setting = {
        "label": "plain",
        "predicted_step_ns": 45e6,
        "added_bytes": 0,
        "lossy": False,
        "fits": True,
        "advised": False,
    }
    group = {
        "collective": "all_gather",
        "parallelism": "shards",
        "group": MARKUP,
        "transfer_ns": 9e6,
        "exposed_ns": 7e6,
    }
    text = page(
        tmp_path,
        sample_diagnosis.traces()
        | {
            "advice": ["Look first.", "Switch then."],
            "code": "model.switch()",
            "code_after": 1,
            "sharded_settings": [setting, setting | {"label": "kept", "advised": True, "added_bytes": 3 * 2**30}],
            "traffic": [group, group | {"group": None}],
        },
    )
    parts = ("Switch then.", "model.switch()", "plain (traced)", "kept (advised)", " GiB<", ">shards<", ">7.00 ms<")
    assert sorted(parts, key=text.index) == list(parts)
    assert MARKUP not in text
