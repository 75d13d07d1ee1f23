# SPDX-License-Identifier: Apache-2.0
"""Tests how the page and the export show scaling, and that nobody takes a modeled network for a measured one."""

import csv
import io
import json
import re
import shutil
import subprocess
from dataclasses import replace

import pytest
from mergewise_report import cli, conditions, jobs, page
from mergewise_report.export import csv_export, directory
from mergewise_report.export.latex_export import latex_tables, latex_text
from mergewise_report.export.standalone_figures import standalone_figures
from mergewise_report.figures import canvas
from mergewise_report.job_sweeps import job_sweeps
from mergewise_report.rows import Estimate
from mergewise_report.scaling_tables import scaling_tables
from mergewise_torch.binary import find_binary
from test_page import words_of
from test_rankings import case, document_of, plain

LINK = {"a_us": 900, "gbps": 0.5, "collectives": 10, "overran": 0}
USERS_TEXT = '[a]_b 5% & {c} #1 $x^2$ ~ \\input{nothing} <|> "é--中"'


def with_rows(result, fields_of):
    return replace(result, cases=tuple(replace(c, row=replace(c.row, **fields_of(c))) for c in result.cases))


@pytest.fixture
def measured(read):
    """One process stands for up to 16 ranks, on two networks that differ only in their latency."""
    cases = [case(name, 50, 1, ranks=1, running_ranks=1) for name in ("ddp", "mergecomp")]
    for latency in (10, 100):
        network = {"cluster": "lan", "gbps": 1, "latency_us": latency, "flags": ["link_emulated"], "running_ranks": 1}
        for ranks, ms in ((4, 80), (16, 100)):
            own = network | {"ranks": ranks, "link": LINK | {"ranks": ranks}}
            cases += [case("ddp", ms + latency, 1, **own), case("mergecomp", ms, 1, **own)]
    config = {"search": "model", "link": {"clusters": ["lan"], "network_latency_us": [10, 100]}}

    def figures(one):
        share = 50e6 / one.summary.median_ns
        return {"efficiency": Estimate(share, None, None), "speedup": Estimate(one.ranks * share, None, None)}

    return with_rows(read(document_of(*cases, config=config)), figures)


def test_one_rank_begins_the_curve_of_each_network(measured):
    panels = [sweep.efficiency for sweep in job_sweeps(measured) if sweep.efficiency]
    assert [plain(panel.network) for panel in panels] == [f"modeled lan, 1 Gbit/s, {us} µs" for us in (10, 100)]
    assert {curve.name: [(p.x, round(p.y, 2), p.stand_ins) for p in curve.points] for curve in panels[1].curves} == {
        "MergeComp": [(1, 1, 0), (4, 0.62, 1), (16, 0.5, 1)],
        "DDP's default": [(1, 1, 0), (4, 0.28, 1), (16, 0.25, 1)],
        "ideal": [(1, 1, 0), (4, 1, 0), (16, 1, 0)],
    }


def test_jobs_stay_apart_by_their_latency(measured):
    titles = [plain(job.title) for job in jobs.jobs(measured)]
    assert len(set(titles)) == 5 and titles[-1].endswith("modeled lan, 1 Gbit/s, 100 µs, 16 ranks (1 running)")
    assert len(page.run_view(measured, "r1").groups) == 4, "One rank has no ranking."


def test_a_wide_table_begins_with_the_most_ranks(read):
    cases = [
        case(name, ms, 1, ranks=ranks, cluster=network, gbps=gbps)
        for ranks in (4, 16, 64)
        for network, gbps in (("slow", 1), ("lan", 10), ("fast", 100))
        for name, ms in (("ddp", 100), ("wfbp", 90))
    ]
    (matrix,) = page.run_view(read(document_of(*cases)), "r1").matrices
    assert [(plain(name), count) for name, count in matrix.models] == [(f"resnet50, {n} ranks", 3) for n in (64, 16, 4)]
    assert plain(matrix.columns[0][0]) == "modeled slow, 1 Gbit/s"


def test_the_page_opens_with_the_efficiency_and_says_what_ran(measured, monkeypatch):
    monkeypatch.setattr(canvas, "renditions", lambda _, data, *__: [("wide", f"<{getattr(data, 'quantity', '')}>")])
    text = page.build([measured])
    assert text.index("Quantity.EFFICIENCY") < text.index('class="support all-jobs"')
    for said in ("1 process stood for 4 and 16 ranks.", "MergeComp predicted", "Modeled networks, not measured ones"):
        assert said in words_of(text)
    assert "MergeComp" not in conditions.line(replace(measured, config={}))


def test_a_paper_gets_the_figures_of_an_evaluation_and_each_caption_says_what_ran(measured):
    figures = standalone_figures(page.run_view(measured, "r1"), True)
    assert {figure.drawing.ident for figure in figures} == {
        *(f"r1-ranks{number}-{kind}" for number in (1, 2) for kind in ("speedup", "efficiency", "changes")),
        *(f"r1-latency{number}-{kind}" for number in (1, 2) for kind in ("steps", "changes")),
        *(f"r1-grid-{kind}" for kind in ("speedup", "efficiency", "changes", "hidden")),
        "r1-breakdown",
        "r1-main-efficiency",
    }
    assert all("1 process stood for 4 and 16 ranks" in f.caption and "batch " in f.caption for f in figures)
    assert all("modeled lan" in f.title for f in figures if not re.search("grid|main", f.drawing.ident))
    assert max(len(f.caption) for f in figures) < 400
    assert all("ranks (1 running)" in f.title for f in figures if "latency" in f.drawing.ident)
    assert plain(figures[-1].title).endswith("16 ranks (1 running) at 1 Gbit/s and 100 µs")


def test_the_tables_have_the_running_ranks_and_a_lower_bound(measured):
    bound = with_rows(measured, lambda one: {"efficiency": Estimate(None, 0.46, None)} if one.index == 2 else {})
    figures, leaders = scaling_tables(bound)
    assert figures.headers == [["", "ranks", "4", "16", "4", "16"], ["", "running", "1", "1", "1", "1"]]
    assert figures.rows[0] == ["DDP's default", "none", ">46", "45", "28", "25"] and "lower bound" in figures.caption
    assert [plain(cell) for cell in leaders.rows[1][:3]] == ["modeled lan, 1 Gbit/s, 100 µs", "MergeComp", "8.0"]
    first, *_, last = csv.DictReader(io.StringIO(csv_export.cases([bound])))
    assert [last[name] for name in ("ranks", "running_ranks", "network_gbps", "network_latency_us", "speedup")] == [
        "16", "1", "1", "100", "8.0",
    ]  # fmt: skip
    assert float(first["step_ns"]) == 50e6


def test_an_older_result_of_one_gpu_names_the_ranks_that_it_stood_for(read):
    result = read(document_of(case("ddp", 100, 1, ranks=1, link=LINK | {"ranks": 8})))
    assert (result.cases[0].ranks, result.cases[0].running_ranks) == (8, 1)
    figures = standalone_figures(page.run_view(result, "r1"), True)
    assert figures and all("8 ranks (1 running)" in figure.caption for figure in figures)


@pytest.mark.parametrize("is_uncertain", [False, True])
def test_a_hidden_share_has_its_interval_and_a_mark_if_it_is_uncertain(read, document, undrawn, is_uncertain):
    share = {"hidden": 0.42, "hidden_low": 0.31, "hidden_high": 0.47, "hidden_uncertain": is_uncertain}
    result = with_rows(read(document), lambda _: share)
    text = plain(words_of(page.build([result])))
    assert f"42 %{'?' * is_uncertain} 31 to 47 %" in text and ("is uncertain" in text) == is_uncertain
    row = next(csv.DictReader(io.StringIO(csv_export.cases([result]))))
    assert (row["hidden_low_fraction"], row["hidden_high_fraction"]) == ("0.31", "0.47")


def test_a_users_text_is_no_command_in_latex():
    assert latex_text("a_b \\end{x} 5% 中") == r"a\_b \textbackslash{}end\{x\} 5\% (U+4E2D)"


@pytest.mark.extended
def test_latex_compiles_the_tables_whatever_the_names_are(measured, tmp_path):
    assert shutil.which("pdflatex"), "no pdflatex on PATH (Debian: apt-get install texlive-latex-recommended)"
    named = [
        replace(one, workload=replace(one.workload, name=USERS_TEXT), cluster=one.cluster and USERS_TEXT)
        for one in with_rows(measured, lambda one: {"label": USERS_TEXT}).cases
    ]
    tables = scaling_tables(replace(measured, cases=tuple(named), baseline=USERS_TEXT))
    (tmp_path / "scaling.tex").write_text(latex_tables((table, USERS_TEXT) for table in tables), "utf-8")
    paper = r"\documentclass[twocolumn]{article}\usepackage{booktabs,graphicx}\begin{document}x\input{scaling}"
    (tmp_path / "paper.tex").write_text(paper + r"\end{document}")
    words = ["pdflatex", "-interaction=nonstopmode", "-halt-on-error", "-no-shell-escape", "paper.tex"]
    done = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, errors="replace", check=False)
    assert len(tables) == 2 and done.returncode == 0 and "Overfull" not in done.stdout, done.stdout


@pytest.fixture(scope="module")
def simulated(tmp_path_factory):
    folder = tmp_path_factory.mktemp("scaling")
    flags = "--model resnet18 --gpu v100 --cluster ethernet_10g --ranks 4,16 --strategy ddp,wfbp --no-report"
    subprocess.run([find_binary(), "simulate", *flags.split(), "-o", folder], check=True, capture_output=True)
    return folder / "result.json"


def exported_rows(file, folder, *flags):
    assert cli.main(["export", str(file), "--csv", "-o", str(folder), *flags]) == 0
    return list(csv.DictReader((folder / "cases.csv").read_text().splitlines()))


@pytest.mark.gated
def test_an_export_has_the_changes_against_the_baseline(simulated, tmp_path, capsys):
    rows = [
        row
        for row in exported_rows(simulated, tmp_path, "--baseline", "wfbp", "--paper", "--svg")
        if row["compressor"] == "none"
    ]
    bases = {row["job"]: float(row["step_ns"]) for row in rows if row["strategy"] == "wfbp"}
    assert len(rows) >= 4 and [float(row["versus_fraction"]) for row in rows] == pytest.approx(
        [float(row["step_ns"]) / bases[row["job"]] - 1 for row in rows], abs=1e-4
    )
    assert "step against WFBP" in next(tmp_path.glob("r1-ranks1-changes*")).read_text()
    assert ">ideal<" in next(tmp_path.glob("r1-ranks1-speedup*")).read_text()
    latex = (tmp_path / "scaling.tex").read_text()
    assert (
        "vs. WFBP" in latex and "Step time of each strategy against WFBP" in latex and "\\label{tab:rivals-1}" in latex
    )
    assert all("batch 64" in table for table in latex.split("\\begin{table*}")[1:])
    for command in ("html", "export"):
        assert cli.main([command, str(simulated), "--baseline", "dear", "-o", str(tmp_path / "absent")]) == 2
        assert "no case has that strategy" in capsys.readouterr().err and not (tmp_path / "absent").exists()


@pytest.mark.gated
@pytest.mark.parametrize(
    ("name", "edit"),
    [
        ("scaling.tex", lambda text: text + "% edited"),
        ("scaling.tex", lambda text: re.sub(" Mergewise replaces.*", "", text)),  # Release 0.2.0 had no checksum.
        ("cases.csv", lambda _: "my own"),
        ("report.html", lambda _: "my own"),
        ("report.html", lambda _: "<html><head><title>Notes on our Mergewise report</title></head></html>"),
    ],
)
def test_a_file_that_is_not_ours_is_never_replaced(simulated, tmp_path, capsys, monkeypatch, undrawn, name, edit):
    monkeypatch.setattr(directory, "_write_figure", lambda *_: None)
    result, file = str(shutil.copy(simulated, tmp_path)), tmp_path / name
    words = (
        [result]
        if name == "report.html"
        else ["export", result, "--paper", "--csv", "--svg", "--baseline=ddp", "-o", str(tmp_path)]
    )
    assert cli.main(words) == cli.main(words) == 0
    own = edit(file.read_text())
    file.write_text(own)
    assert cli.main(words) == 2 and name in capsys.readouterr().err and file.read_text() == own


@pytest.mark.gated
def test_an_older_result_gets_its_efficiency_from_the_binary_or_says_why_not(simulated, tmp_path, monkeypatch, capsys):
    document, older = json.loads(simulated.read_text()), tmp_path / "older.json"
    for row in document["verdict"]["rows"]:
        del row["efficiency"], row["speedup"], row["samples_per_s"]
    older.write_text(json.dumps(document))
    stored, asked = ([float(row["speedup"]) for row in exported_rows(file, tmp_path)] for file in (simulated, older))
    assert asked == pytest.approx(stored, rel=1e-4)
    monkeypatch.setenv("MERGEWISE_PROGRAM", str(tmp_path / "absent"))
    assert {row["speedup"] for row in exported_rows(older, tmp_path)} == {""}
    assert "stores no efficiency" in capsys.readouterr().err
    assert cli.main(["export", str(older), "--baseline", "wfbp"]) == 2
    assert "needs the `mergewise` binary" in capsys.readouterr().err
