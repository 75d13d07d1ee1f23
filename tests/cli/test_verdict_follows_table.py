# SPDX-License-Identifier: Apache-2.0
"""On every shipped config, each strategy, figure and order in a verdict follows from the table of steps."""

import csv
import io
import json
import random
import re
from collections.abc import Iterable
from itertools import permutations
from pathlib import Path
from statistics import geometric_mean
from typing import Any

import pytest
from mergewise_report.asked_figures import with_figures
from mergewise_report.export.latex_export import latex_tables, latex_text
from mergewise_report.results import load
from mergewise_report.rival_tables import rival_tables
from mergewise_report.scaling_tables import scaling_tables
from mergewise_report.strategy_descriptions import readable
from processes import ROOT

CONFIGS = sorted(file.stem for file in (ROOT / "configs").glob("*.yaml"))
ON_A_REAL_LINK = dict.fromkeys(("cluster", "overlap_tax"), ("--cluster", "ethernet_10g", "--ranks", "8"))
TIERS = {"scaling": pytest.mark.gated, "break_even": pytest.mark.nightly}
TIE = 1.01
Row = dict[str, str]
Job = dict[str, float]  # the step of each label


def printed(program: Any, *words: object) -> str:
    done = program.run(*words, COLUMNS="2000", timeout=600)
    assert done.returncode == 0, done.stderr
    return done.stdout


def shaken(program: Any, config: str, file: Path, draws: random.Random) -> None:
    """Simulates the config, and changes each step by up to 30 %, so that the winners differ from job to job."""
    printed(program, "simulate", config, *ON_A_REAL_LINK.get(config, ()), "-o", file.parent)
    result = json.loads(file.read_text())
    for case in result["cases"]:
        if case["predicted_ns"] and case["ranks"] > 1:
            case["predicted_ns"] *= draws.uniform(1, 1.3)
    file.write_text(json.dumps(result))
    result["verdict"] = json.loads(printed(program, "report", file, "--format", "verdict"))
    file.write_text(json.dumps(result))


def jobs_of(rows: Iterable[Row], compressor: str) -> dict[str, Job]:
    jobs: dict[str, Job] = {}
    for row in rows:
        if row["place"] and row["compressor"] == compressor and row["ranks"] != "1" and "exceeds" not in row["flags"]:
            jobs.setdefault(row["job"], {})[row["label"]] = float(row["step_ns"])
    return jobs


def numbers(text: str) -> list[float]:
    """Returns the signed figures of a text, which are its changes."""
    return [float(own.replace("−", "-").replace(",", "")) for own in re.findall(r"(?<![\w.])[-+−][\d,]+\.\d\b", text)]


def in_percent(ratios: Iterable[float]) -> Any:
    return pytest.approx([100 * (ratio - 1) for ratio in ratios], abs=0.051, rel=1e-3)


def check_places(rows: list[Row]) -> None:
    rankings: dict[tuple[str, str], list[tuple[float, int]]] = {}
    for row in rows:
        rankings.setdefault((row["job"], row["compressor"]), []).append((float(row["step_ns"]), int(row["place"])))
    for ranking in rankings.values():
        for (step, place), (other_step, other_place) in permutations(ranking, 2):
            assert step < TIE * other_step or place > other_place


def check_headline(headline: dict[str, Any], rows: list[Row], texts: list[str]) -> None:
    """Only a result of one job has `texts`."""
    jobs, label = list(jobs_of(rows, headline["compressor"]).values()), rows[headline["leaders"][0]]["label"]
    if headline["by"] == "score":
        labels = {own for job in jobs for own in job}
        jobs = [job for job in jobs if job.keys() == labels]
    if not jobs or headline["outcome"] == "alone":
        return
    assert headline["jobs"] == len(jobs)
    led = {own: sum(job.get(own, float("inf")) < TIE * min(job.values()) for job in jobs) for own in jobs[0]}
    if headline["by"] == "jobs_led":
        assert headline["jobs_led"] == led[label] == max(led.values())
    else:
        means = {own: geometric_mean(job[own] for job in jobs) for own in jobs[0]}
        assert means[label] < TIE * min(means.values())
    assert label == "ddp" or all(label in text for text in texts)


def check_answer(verdict: dict[str, Any], rows: list[Row]) -> None:
    """The greatest figure of each sentence is the greatest gain in the table."""
    said = " ".join(verdict["answer"]["sentences"])
    with_facts = list(zip(rows, verdict["rows"], strict=True))
    in_ddp = [row for row, facts in with_facts if facts["needs"] == "ddp" and not facts["half_weights"]]
    compressor = verdict["headlines"][0]["compressor"]
    papers = ("mg_wfbp", "omgs", "mergecomp")
    jobs = [job for headline in verdict["headlines"] for job in jobs_of(rows, headline["compressor"]).values()]
    rival = "tuned" if any("tuned" in job and job.keys() & papers for job in jobs) else "ddp"
    for claim, ratios in {
        r"etter buckets are predicted to save (?:\d+ to )?(\d+) %": [
            min(job.values()) / job["ddp"] for job in jobs_of(in_ddp, compressor).values() if "ddp" in job
        ],
        r"is predicted to beat DDP[^%]*? by (?:\d+ to )?(\d+) %": [
            job[paper] / job[rival] for job in jobs for paper in papers if {paper, rival} <= job.keys()
        ],
    }.items():
        gains = [100 * (1 - min(ratios))] if min(ratios, default=1) * TIE <= 1 else []
        assert [int(figure) for figure in re.findall(claim, said)] == pytest.approx(gains, abs=0.51), said


def check_rivals(verdict: dict[str, Any], rows: list[Row], tables: list[list[str]]) -> None:
    assert all(len(lines) == len(verdict.get("rivals", [])) for lines in tables)
    for rival, *lines in zip(verdict.get("rivals", []), *tables, strict=True):
        own, other = rows[rival["own"]], rows[rival["rival"]]
        ours, theirs = jobs_of(rows, own["compressor"]), jobs_of(rows, other["compressor"])
        steps = [(ours[job].get(own["label"]), theirs.get(job, {}).get(other["label"])) for job in ours]
        ratios = [step / against for step, against in steps if step and against]
        assert (rival["jobs"], rival["slower_jobs"]) == (len(ratios), sum(ratio >= TIE for ratio in ratios))
        ratios = [1 / ratio for ratio in ratios]  # A line has the change of the rival that it names.
        for line in lines:
            found = numbers(line)
            assert found == in_percent([geometric_mean(ratios), min(ratios), max(ratios)][: len(found)]), line
            assert found or abs(geometric_mean(ratios) - 1) < 1e-3


def lines_after(title: str, text: str, header_lines: int) -> list[str]:
    blocks = re.findall(rf"{title}[^\n]*\n\n?(.*?)(?:\n\n|\Z)", text, re.DOTALL)
    return [line for block in blocks for line in block.strip().splitlines()[header_lines:]]


@pytest.mark.parametrize(
    "config",
    [pytest.param(name, marks=TIERS.get(name, pytest.mark.extended)) for name in CONFIGS],
)
def test_a_verdict_follows_from_its_table(program: Any, tmp_path: Path, config: str) -> None:
    file, draws = tmp_path / "result.json", random.Random(config)
    shaken(program, config, file, draws)
    rows = list(csv.DictReader(io.StringIO(printed(program, "report", file, "--format", "csv"))))
    ranked = [row for row in rows if row["place"] and "exceeds" not in row["flags"]]
    check_places(ranked)
    baseline = draws.choice(ranked)["label"]
    screen, markdown, stored = (
        printed(program, "report", file, "--format", form, "--baseline", baseline)
        for form in ("summary", "markdown", "verdict")
    )
    verdict, result = json.loads(stored), with_figures(load(file), baseline)
    entries = dict(re.findall(r"^  (uncompressed|\S.*?(?= \(lossy\)))(?: \(lossy\))?\s+(.*)", screen, re.MULTILINE))
    for headline in verdict["headlines"]:
        subject = headline["compressor"].replace("none", "uncompressed")
        check_headline(
            headline, rows, [entries[subject]] if "Verdict, " in screen and not verdict.get("clusters") else []
        )
    if "answer" in verdict:
        check_answer(verdict, rows)
        assert list(result.verdict.answer.sentences) == verdict["answer"]["sentences"]

    on_page = [" ".join(row) for table in rival_tables(result) for row in table.rows]
    tables = [
        lines_after("each strategy against", screen, 1),
        lines_after("each strategy against", markdown, 2),
        on_page,
    ]
    check_rivals(verdict, rows, [[re.sub(r"(?<= )0\.0\b", "+0.0", line) for line in lines] for lines in tables])

    if "| fastest |" not in markdown:
        return
    most = max(int(row["ranks"]) for row in rows)
    leaders = [rows[own["leader"]] for own in verdict["rankings"] if int(rows[own["leader"]]["ranks"]) == most]
    fastest = scaling_tables(result)[-1]
    latex = latex_tables([(fastest, "")]).partition("\\midrule\n")[2].splitlines()
    for row, line, cells, tex in zip(
        leaders, lines_after("\\| fastest ", markdown, 1), fastest.rows, latex, strict=False
    ):
        name = "DDP's default" if row["label"] == "ddp" else readable(row["label"])
        assert row["place"] == "1" and f"| {row['label']}" in line and latex_text(name) in tex
        speedup = f"{float(row['speedup']):.{2 if most < 10 else 1}f}"
        assert f"| {speedup} |" in line and speedup in cells
