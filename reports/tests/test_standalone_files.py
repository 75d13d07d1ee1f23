# SPDX-License-Identifier: Apache-2.0
"""`mergewise-report export`: tables and figures that stand alone."""

import csv
import json
from xml.etree import ElementTree

import pytest
import sample_results
import sample_simulation
from mergewise_report import cli, page
from mergewise_report.export import directory
from mergewise_report.export.figure_export import render_file
from mergewise_report.export.standalone_figures import standalone_figures
from mergewise_report.figures import canvas, heatmap
from sample_advice import advised


@pytest.fixture
def export(tmp_path):
    def run(document, *flags):
        (tmp_path / "result.json").write_text(json.dumps(document))
        assert cli.main(["export", str(tmp_path / "result.json"), *flags]) == 0
        return tmp_path / "export"

    return run


@pytest.fixture
def one_figure(document):
    case = document["cases"][1]
    case.update(spans=[], predicted_spans=[], breakdown=None, prediction_error=None, samples_ns=[])
    return {**document, "cases": [case], "calibrations": []}


def rows(file):
    with file.open(newline="", encoding="utf-8") as text:
        return list(csv.DictReader(text))


def test_sheets_have_the_numbers_that_the_page_shows(export, document):
    whole, few, failed, pretended, _ = document["cases"]
    few["summary"]["count"], failed["status"], pretended["flags"] = 4, "failed", ["pretended"]
    directory = export(document, "--csv")
    cases, samples = rows(directory / "cases.csv"), rows(directory / "samples.csv")
    assert float(cases[0]["median_ns"]) == whole["summary"]["median_ns"]
    assert [row["case"] for row in cases if row["median_ns"]] == ["0", "1", "4"]
    assert [row["case"] for row in cases if row["low_ns"]] == ["0", "4"]
    assert {row["case"] for row in samples} == {"0", "1", "4"}
    assert [float(row["iteration_ns"]) for row in samples if row["case"] == "0"] == whole["samples_ns"]


@pytest.mark.parametrize(
    ("name", "cell"), [("=1+1", "'=1+1"), (" @a", "' @a"), ("007", "'007"), ("a;=1", "a;'=1"), ('a,"b"\nß', 'a,"b"\nß')]
)
def test_text_stays_text_and_numbers_stay_numbers(export, one_figure, name, cell):
    one_figure["cases"][0]["tax_ns"] = -5
    (row,) = rows(export({**one_figure, "name": name}, "--csv") / "cases.csv")
    assert (row["run"], row["tax_ns"]) == (cell, "-5")


def test_a_figure_stands_alone_within_the_folder(export, one_figure, capsys):
    one_figure["cases"][0]["workload"]["name"] = "../../$<b>$ 网" + 300 * "x"
    pdf, svg = sorted(export(one_figure, "--svg", "--pdf").iterdir())
    said = " ".join(ElementTree.parse(svg).getroot().itertext())
    assert "cost of communication" in said and "../../$<b>$ 网" in said and "Emulated" in said
    assert b"var(" not in svg.read_bytes() and b"#fe01" not in svg.read_bytes()
    assert b"/FontFile2" in pdf.read_bytes() and b"/Type3" not in pdf.read_bytes()
    assert f"{pdf}: shows boxes" in capsys.readouterr().err


@pytest.mark.parametrize("make", [sample_results.compressed, sample_results.nccl_sweep, sample_simulation.compressed])
def test_every_figure_of_the_page_has_a_file(read, monkeypatch, make):
    result = read(advised(make()))
    found = standalone_figures(page.run_view(result, "r1"))
    drawn = set()
    monkeypatch.setattr(canvas, "renditions", lambda *arguments: drawn.add(arguments[2]) or [])
    made = page.build([result])
    maps = [standalone for standalone in found if standalone.drawing.module is heatmap]
    assert drawn and drawn <= {standalone.drawing.ident for standalone in found}
    assert len(maps) == made.count('<table class="map')


def test_the_tables_have_the_verdict_and_the_scores(export):
    directory = export(sample_results.make_result(ranks=(2, 4)), "--csv")
    cases, scores = rows(directory / "cases.csv"), rows(directory / "scores.csv")
    ratios = []
    for row in (row for row in cases if row["strategy"] == scores[0]["strategy"]):
        ratios.append(float(row["median_ns"]) / float(cases[int(row["baseline_case"])]["median_ns"]))
        assert (float(row["change_fraction"]), row["leads"]) == (pytest.approx(ratios[-1] - 1), "True")
    assert float(scores[0]["change_fraction"]) == pytest.approx((ratios[0] * ratios[1]) ** 0.5 - 1)


@pytest.mark.parametrize(
    ("change", "why"),
    [
        ({"status": "failed", "reason": "wrong sums"}, "none of its cases has a time (wrong sums)"),
        ({"flags": ["pretended"]}, "its GPUs were emulated or shared"),
    ],
)
def test_an_export_that_draws_nothing_says_why(export, one_figure, capsys, change, why):
    one_figure["cases"][0] |= change
    assert list(export(one_figure, "--paper").iterdir()) == []
    assert f"has no figure, because {why}" in capsys.readouterr().err


def test_the_map_of_a_strategy_has_its_number_and_id_in_its_file_name(read):
    found = standalone_figures(page.run_view(read(sample_simulation.small()), "r1"))
    assert "r1f1m1s4-behind-horovod-resnet50-on-v100" in map(directory._stem, found)


def test_a_map_has_names_and_the_same_bytes_each_time(read):
    found = standalone_figures(page.run_view(read(sample_simulation.small()), "r1"))
    winners = next(standalone for standalone in found if standalone.drawing.ident.endswith("winners"))
    content, _ = render_file(winners, "svg")
    assert ">dear −".encode() in content and b"Simulated." in content and content == render_file(winners, "svg")[0]


@pytest.mark.parametrize("out", [".", "samples.csv"])
def test_no_file_replaces_an_input(tmp_path, one_figure, capsys, out):
    file = tmp_path / "samples.csv"
    file.write_text(json.dumps(one_figure))
    assert cli.main(["export", str(file), "--out", str(tmp_path / out)]) == 2
    assert "is the file to read" in capsys.readouterr().err
    assert list(tmp_path.iterdir()) == [file] and json.loads(file.read_text()) == one_figure
