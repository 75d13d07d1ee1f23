# SPDX-License-Identifier: Apache-2.0
import copy
import json
import re
from html.parser import HTMLParser

import pytest

from mergewise_report import cli, paper_figures, reproduction
from mergewise_report.document import Node, ResultError, read

SAMPLE = {
    "schema": "mergewise/reproduction/1",
    "version": "0.1.0",
    "papers": [
        {
            "id": "sample",
            "title": "A paper <of 2020>",
            "source": "somebody",
            "assumptions": ["the moon is round"],
            "claims": [
                {"what": "speed", "claimed": "up to 3 times", "ours": "2 times", "difference": "-33 %", "cause": "tax"}
            ],
            "tables": [
                {
                    "title": "Times",
                    "columns": [
                        {"name": "network", "unit": "", "digits": 0},
                        {"name": "error", "unit": "%", "digits": 1},
                    ],
                    "rows": [["vgg16", -1.26], ["resnet50", None], ["none", -0.01]],
                    "notes": ["made up"],
                    "detail": False,
                },
                {"title": "All times", "columns": [], "rows": [], "notes": [], "detail": True},
            ],
            "not_run": ["measurements: no reference"],
        }
    ],
}


def page_of(tmp_path, document):
    file = tmp_path / "reproduce.json"
    file.write_text(json.dumps(document))
    return reproduction.build(reproduction.papers_from(read(file)))


class Balance(HTMLParser):
    VOID = {"meta", "link"}

    def __init__(self, text):
        super().__init__()
        self.open = []
        self.feed(text)

    def handle_starttag(self, tag, attrs):
        if tag not in self.VOID:
            self.open.append(tag)

    def handle_endtag(self, tag):
        assert self.open.pop() == tag


def test_page_shows_claim_ours_difference_and_cause(tmp_path):
    text = page_of(tmp_path, SAMPLE)
    for said in ("up to 3 times", "2 times", "-33 %", "tax", "the moon is round", "made up", "A paper &lt;of 2020&gt;"):
        assert said in text
    assert Balance(text).open == []


def test_numbers_have_their_columns_digits_and_missing_ones_a_dash(tmp_path):
    text = page_of(tmp_path, SAMPLE)
    assert '<td class="n">−1.3</td>' in text
    assert '<td class="n">–</td>' in text
    assert '<td class="n">0.0</td>' in text, "no minus before a zero"


def test_long_tables_are_folded_and_what_did_not_run_stands_out(tmp_path):
    text = page_of(tmp_path, SAMPLE)
    assert "<summary>All times</summary>" in text
    assert "Not run: measurements: no reference." in text


def test_same_papers_give_the_same_bytes(tmp_path):
    assert page_of(tmp_path, SAMPLE) == page_of(tmp_path, SAMPLE)


@pytest.mark.parametrize(
    ("change", "said"),
    [
        (lambda d: d.update(schema="mergewise/result/1"), "schema is 'mergewise/result/1'"),
        (lambda d: d["papers"][0].pop("claims"), "papers[0].claims"),
        (lambda d: d["papers"][0]["tables"][0]["rows"][0].pop(), "has 1 cells for 2 columns"),
        (lambda d: d["papers"][0]["tables"][0]["columns"][1].update(digits=99), "0 to 12"),
        (lambda d: d["papers"][0]["tables"][0]["rows"][0].__setitem__(1, [1]), "must be a number"),
    ],
)
def test_every_broken_file_is_refused_at_its_place(tmp_path, change, said):
    document = copy.deepcopy(SAMPLE)
    change(document)
    with pytest.raises(ResultError) as error:
        page_of(tmp_path, document)
    assert said in str(error.value)


def test_command_writes_the_page_or_says_what_is_wrong(tmp_path, capsys):
    file = tmp_path / "reproduce.json"
    file.write_text(json.dumps(SAMPLE))
    page = tmp_path / "report.html"
    assert cli.main(["html", str(file), "-o", str(page)]) == 0
    assert page.read_text("utf-8").startswith("<!DOCTYPE html>")
    assert cli.main(["html", str(tmp_path / "missing.json"), "-o", str(page)]) == 2
    assert "missing.json: cannot be read" in capsys.readouterr().err


def test_html_knows_a_reproduction_by_its_content(tmp_path):
    file, page = tmp_path / "result.json", tmp_path / "report.html"
    file.write_text(json.dumps(SAMPLE))
    assert cli.main(["html", str(file), "-o", str(page)]) == 0
    assert page.read_text("utf-8") == page_of(tmp_path, SAMPLE)


def test_a_reproduction_shares_its_page_with_no_other_file(tmp_path, document, capsys):
    papers, run = tmp_path / "papers.json", tmp_path / "run.json"
    papers.write_text(json.dumps(SAMPLE))
    run.write_text(json.dumps(document))
    for files in ([run, papers], [papers, "--measured", run]):
        assert cli.main(["html", *map(str, files), "-o", str(tmp_path / "report.html")]) == 2
        assert "papers.json: is a reproduction" in capsys.readouterr().err


def test_the_page_never_replaces_the_reproduction(tmp_path):
    file = tmp_path / "reproduce.json"
    file.write_text(json.dumps(SAMPLE))
    assert cli.main(["html", str(file), "-o", str(file)]) == 2
    assert json.loads(file.read_text()) == SAMPLE


def test_out_and_output_mean_one_thing(tmp_path, capsys):
    file = tmp_path / "reproduce.json"
    file.write_text(json.dumps(SAMPLE))
    for flag in ("--out", "--output"):
        assert cli.main(["html", str(file), flag, str(tmp_path / flag)]) == 0 and (tmp_path / flag).exists()
    with pytest.raises(SystemExit):
        cli.main(["html", "--help"])
    assert re.search("--out(, --output)? FILE", capsys.readouterr().out)


def table_of(names, *rows):
    columns = [{"name": name, "unit": "", "digits": 0} for name in names.split(",")]
    return {"title": "Numbers", "columns": columns, "rows": list(rows), "notes": [], "detail": False}


def figure_of(table):
    document = copy.deepcopy(SAMPLE)
    document["papers"][0].update(tables=[table], claims=[{**SAMPLE["papers"][0]["claims"][0], "claimed": "up to 31 %"}])
    (figure,) = paper_figures.figures(reproduction.papers_from(Node(document, "", "file"))[0], "p")
    return [panel.drawing.data for panel in figure.panels]


def test_the_scaling_figure_has_the_median_efficiency_of_the_models():
    rows = [["e", "ring", gpus, 100, wfbp * gpus, 200, 125, 100] for gpus in (4, 2048) for wfbp in (50, 100, 400)]
    (chart,) = figure_of(table_of("cluster,algorithm,GPUs,compute,WFBP,SyncEASGD,MG-WFBP,optimal", *rows))
    assert {curve.name: {point.x: point.y for point in curve.points} for curve in chart.curves} == {
        "WFBP": {4: 0.25, 2048: 1 / 2048}, "SyncEASGD": {4: 0.5, 2048: 0.5}, "MG-WFBP": {4: 0.8, 2048: 0.8},
        "optimal": {4: 1, 2048: 1}}


def test_bars_put_our_numbers_next_to_theirs():
    layers, merged = figure_of(table_of(
        "compressor,published: layer by layer,ours,published: merged,ours", ["dgc", 1, 2, 3, 4], ["none", 5, 6, None, None]))
    assert (layers.rows, merged.rows) == ([("dgc", [1, 2]), ("none", [5, 6])], [("dgc", [3, 4])])
    layers, once = figure_of(table_of("device,all-gather,network,less than layer-wise,less than at once", ["g", "c", "m", 7, 8]))
    assert (layers.rows, once.rows) == ([("m", [7])], [("m", [8])])
    (rates,) = figure_of(table_of(
        "network,interconnect,GPUs,published,fitted plan", ["m", "", 2, 300, 320], ["unpredicted", "", 2, 150, None]))
    assert rates.rows == [("2 GPUs", [300, 320])]


def test_missing_data_come_with_their_source_and_any_long_table_is_folded(tmp_path):
    document = copy.deepcopy(SAMPLE)
    document["papers"][0].update(
        not_run=["V100: needs published/ddl_benchmarks_2020.csv"], tables=[table_of("a", *[[n] for n in range(9)])])
    text = page_of(tmp_path, document)
    assert "github.com/HKBU-HPML/ddl-benchmarks" in text and "<summary>Numbers</summary>" in text
    assert text.index("up to 3 times") < text.index("<h2>"), "the overview of the claims comes first"
