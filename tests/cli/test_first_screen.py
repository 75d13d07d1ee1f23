# SPDX-License-Identifier: Apache-2.0
"""A page of several jobs begins with the sentences of the screen, one chart, and what to set."""

import gzip
import json
import re
from pathlib import Path
from typing import Any

import pytest
from mergewise_report import cli, conditions
from mergewise_report.results import load
from page_text import page_of
from processes import ROOT, result_of
from schemas import validator

pytestmark = pytest.mark.gated


def stored_launch(config: str, file: Path) -> dict[str, Any]:
    file.write_bytes(gzip.decompress((ROOT / "docs/measurements" / config / "launch-1.json.gz").read_bytes()))
    return dict(json.loads(file.read_text()))


def test_the_page_begins_with_the_screens_answer_and_a_setting_for_each_network(program: Any, tmp_path: Path) -> None:
    done = program.run("simulate", "scaling", "-o", tmp_path, COLUMNS="2000")
    result = result_of(tmp_path)
    validator("result").validate(result)
    answer = result["verdict"]["answer"]
    assert done.stdout.partition("Verdict:\n")[2].partition("\n\n")[0].split() == " ".join(answer["sentences"]).split()
    assert len(answer["sentences"]) == 3
    assert "bf16 (lossy)" in answer["sentences"][2]

    opening = page_of(tmp_path / "result.json").partition("All tables and curves")[0]
    assert opening.index(" ".join(answer["sentences"])) < opening.index("Predicted for") < opening.index("What to set")
    jobs = [result["cases"][setting["baseline"]] for setting in answer["settings"]]
    assert [(job["cluster"], job["ranks"]) for job in jobs] == [
        (network, 64) for network in ("ethernet_1g", "ethernet_2_5g", "ethernet_10g")
    ]
    advised = [f"{setting['bucket_cap_mb'][0]:g}" for setting in answer["settings"] if setting["advised"]]
    assert advised
    assert re.findall(r"bucket_cap_mb=([\d.]+)", opening) == advised


def test_papers_real_has_both_mergecomps_and_times_only_the_papers_candidates(program: Any, tmp_path: Path) -> None:
    result = program.json("simulate", "papers_real", "--json", "-o", tmp_path)
    buckets: dict[str, int] = {}
    for row in result["verdict"]["rows"]:
        buckets[row["label"]] = max(buckets.get(row["label"], 0), *row["buckets"])
    assert buckets["mergecomp"] == 2 < buckets["mergecomp (extended)"]
    assert not result["verdict"]["answer"]["settings"]

    config = (ROOT / "configs/papers_real.yaml").read_text()
    (tmp_path / "before.yaml").write_text(config.replace(", {mergecomp: {max_groups: 8, search: model}}", ""))
    now, before = (program.json("run", own, "--dry-run", "--json") for own in ("papers_real", tmp_path / "before.yaml"))
    assert now["search_ns"] == before["search_ns"]
    assert before["needed_ns"] < now["needed_ns"] < 1.1 * before["needed_ns"]


def test_an_older_result_has_the_chart_without_sentences_and_exports_it(tmp_path: Path) -> None:
    stored = stored_launch("papers_real", tmp_path / "result.json")
    stored["verdict"].pop("answer", None)
    (tmp_path / "result.json").write_text(json.dumps(stored))
    text = page_of(tmp_path / "result.json").partition("All tables and curves")[0]
    assert "It matches no training" in text
    assert "DDP's default on" not in text
    assert cli.main(["export", str(tmp_path / "result.json"), "--svg", "--pdf", "-o", str(tmp_path / "figures")]) == 0
    (chart,) = (tmp_path / "figures").glob("r1-ranking-*.svg")
    assert chart.with_suffix(".pdf").exists()
    labels = re.findall(r">([^<]+)</text>", chart.read_text())
    assert {"MG-WFBP", "OMGS-SGD", "MergeComp", "DDP, tuned", "hidden"} <= set(labels)
    assert not [label for label in labels if "?" in label or "*" in label]


def test_the_conditions_have_the_latency_that_a_bucket_pays_beside_the_layers(tmp_path: Path) -> None:
    stored = stored_launch("papers_real", tmp_path / "result.json")
    for case in stored["cases"]:
        case["overlapped_latency_ns"] = 52e6
    (tmp_path / "result.json").write_text(json.dumps(stored))
    assert "and 52 ms of latency for a bucket" in " ".join(conditions.line(load(tmp_path / "result.json")).split())


def test_the_prediction_of_a_run_begins_with_its_answer_like_the_run(program: Any, tmp_path: Path) -> None:
    flags = ("--compressor", "none", "--strategy", "ddp,tuned,mg_wfbp", "--json", "-o", tmp_path)
    sentences = program.json("simulate", "papers", *flags)["verdict"]["answer"]["sentences"]
    text = page_of(tmp_path / "result.json")
    assert text.index(" ".join(sentences[0].split())) < text.index("What to set in DDP") < text.index("A change pays")
