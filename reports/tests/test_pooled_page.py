# SPDX-License-Identifier: Apache-2.0
"""Tests the one page and export of several launches."""

import csv
import json
import math
from statistics import stdev

import pytest
from mergewise_report import cli, launches, metrics
from mergewise_report.document import read
from mergewise_report.figures import bars, canvas
from sample_advice import advised
from test_page import words_of
from test_rankings import case, document_of

STEPS = ((100, 90), (110, 88), (120, 84))
LOGS = [math.log(tuned / ddp) for ddp, tuned in STEPS]


@pytest.fixture
def directory(tmp_path, monkeypatch):
    """It has three launches of an earlier build, so their launches.json names neither files nor a verdict."""
    monkeypatch.setattr(canvas, "renditions", lambda *_: [])
    for number, steps in enumerate(STEPS, 1):
        cases = [case(name, ms, 1, samples_ns=[1e6 * ms]) for name, ms in zip(("ddp", "tuned"), steps, strict=True)]
        cases[1]["flags"] = ["drift"] * (number == 3)
        (tmp_path / f"launch-{number}").mkdir()
        (tmp_path / f"launch-{number}/result.json").write_text(json.dumps(advised(document_of(*cases))))
    (tmp_path / "launches.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/launches/1",
                "launches": 3,
                "cases": [{"medians_ns": [1e6 * ms for ms in own]} for own in zip(*STEPS, strict=True)],
            }
        )
    )
    return tmp_path


def rows(file):
    return list(csv.DictReader(file.read_text().splitlines()))


@pytest.mark.parametrize("name", ["", "launches.json"])
def test_the_page_is_pooled_and_says_what_is_of_the_first_launch(directory, name):
    assert cli.main([str(directory / name)]) == 0
    text = words_of((directory / "report.html").read_text())
    assert "−20.4 %" in text and "87.30 ms" in text and "−10.0 %" not in text
    assert "pool 3 launches" in text and "Advice from the first launch" in text
    assert "Do not trust the time of tuned: 1 of 2 cases drifted" in text


def test_the_tables_have_the_interval_between_the_launches_and_every_sample(directory):
    assert cli.main(["export", str(directory), "--csv"]) == 0
    ddp, tuned = rows(directory / "export/cases.csv")
    middle, margin = sum(LOGS) / 3, 4.3027 * stdev(LOGS) / math.sqrt(3)
    assert [float(tuned[f"change{end}_fraction"]) for end in ("_low", "", "_high")] == pytest.approx(
        [math.expm1(middle + side * margin) for side in (-1, 0, 1)]
    )
    assert (ddp["change_verdict"], tuned["launches"], tuned["median_ns"]) == ("baseline", "3", tuned["step_ns"])
    assert [float(row["median_ns"]) for row in rows(directory / "export/launches.csv")] == [
        1e6 * ms for steps in STEPS for ms in steps
    ]
    assert len({row["file"] for row in rows(directory / "export/samples.csv")}) == 3


def test_every_bar_has_the_same_compute_although_the_launches_differ(directory):
    (section,) = metrics.sections(launches.result_or_launches(read(directory / "launches.json")))
    for row in section.timed:
        parts = dict(bars.parts(row))
        assert (parts["compute"], sum(parts.values())) == pytest.approx((50e6, row.step_ns))


def test_a_paper_gets_one_figure_of_the_pooled_steps(directory, capsys):
    assert cli.main(["export", str(directory), "--paper", "--svg"]) == 0
    (figure,) = (directory / "export").iterdir()
    assert "87.30" in figure.read_text() and "Mean of 3 launches" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("file", "old", "new", "said"),
    [
        ("launch-2/result.json", '"tuned"', '"xla"', "is no measurement of the cases of"),
        ("launches.json", "88000000.0", "1", "has other times than"),
        ("launches.json", '"launches": 3', '"launches": 4', "launch-4/result.json: cannot be read"),
        ("launches.json", '"launches": 3', '"launches": 3, "results": ["launch-1/result.json"]', "names 1 files"),
        ("launches.json", '"launches": 3', '"launches": 3, "verdict": {"basis": 1}', "verdict.basis is wrong"),
    ],
)
def test_launches_that_do_not_belong_together_are_refused(directory, capsys, file, old, new, said):
    (directory / file).write_text((directory / file).read_text().replace(old, new))
    assert cli.main([str(directory)]) == 2 and said in capsys.readouterr().err


def test_launches_that_were_not_pooled_name_the_command(directory, capsys):
    (directory / "launches.json").unlink()
    assert cli.main([str(directory)]) == 2 and "run `mergewise rank`" in capsys.readouterr().err


def test_no_output_replaces_a_launch(directory):
    assert cli.main(["html", str(directory), "-o", str(directory / "launch-2/result.json")]) == 2
