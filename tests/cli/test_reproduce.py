# SPDX-License-Identifier: Apache-2.0
"""`mergewise reproduce`: exit codes, JSON, and, where the published measurements are at hand, their reproduction."""

from __future__ import annotations

import csv
import json
from statistics import median

import pytest
from needs import reference_or_skip
from processes import ROOT


def rows_of(paper: dict, title: str) -> list[dict]:
    """The rows of the table whose title has this word; of columns of one name the first counts."""
    table = next(t for t in paper["tables"] if title in t["title"])
    names = [column["name"] for column in table["columns"]]
    return [{name: row[names.index(name)] for name in names} for row in table["rows"]]


def test_a_paper_without_its_measurements_says_so_and_exits_2(program):
    done = program.run("reproduce", "ddl_benchmarks", MERGEWISE_REFERENCE="")
    assert done.returncode == 2
    assert "published/ddl_benchmarks_2020.csv" in done.stderr
    assert "--reference" in done.stderr


def test_what_needs_no_measurements_is_shown_all_the_same(program):
    done = program.run("reproduce", "mg_wfbp", "--reference", "/nowhere", "--tables")
    assert done.returncode == 2
    assert "halving_doubling" in done.stdout
    assert "Not run: GoogLeNet on K80: /nowhere/published" in done.stdout


def test_all_papers_are_tried_and_their_json_is_written(program, tmp_path):
    out = tmp_path / "reproduce.json"
    done = program.run("reproduce", "all", "--out", out, MERGEWISE_REFERENCE="")
    assert done.returncode == 0, done.stderr
    document = json.loads(out.read_text())
    assert document["schema"] == "mergewise/reproduction/1"
    assert [paper["id"] for paper in document["papers"]] == ["mg_wfbp", "ddl_benchmarks", "omgs", "mergecomp"]
    assert [bool(paper["not_run"]) for paper in document["papers"]] == [True, True, False, False]


def test_an_unknown_paper_is_refused_with_the_valid_ones(program):
    done = program.run("reproduce", "omg")
    assert done.returncode == 2
    assert "did you mean 'omgs'?" in done.stderr


def test_the_terminal_has_only_the_claims_unless_it_is_asked(program):
    short, long = (program.run("reproduce", "omgs", *flags).stdout for flags in ((), ("--tables",)))
    assert "fitted to their results" in short and "Inception-v4" in short and len(short.splitlines()) < 20
    assert long.startswith(short.partition("\n\n")[0]) and "Assumed:" in long


def test_each_claim_has_its_verdict_and_its_figures_in_the_first_output(program):
    words = ("reproduce", "all", "--no-report")
    papers = json.loads(program.run(*words, "--json", MERGEWISE_REFERENCE="").stdout)["papers"]
    claims = {claim["claimed"]: claim for paper in papers for claim in paper["claims"]}
    verdicts = {claimed: claim["verdict"] for claimed, claim in claims.items()}
    assert verdicts["optimal buckets"] == "does not hold" and verdicts["99 %"] == "reproduced"
    assert verdicts["1.31 times as fast"] == "reproduced" and verdicts["3.26 times as fast"] == "not reproduced"
    # What counts is the gain: 1.30 for 1.20 misses it by half, and 4.23 for 3.83 by a seventh.
    assert verdicts["1.20 times as fast"] == "not reproduced" and verdicts["3.83 times as fast"] == "reproduced"
    assert claims["1.20 times as fast"]["difference"].endswith("larger")
    assert claims["1.31 times as fast"]["difference"].endswith("smaller")
    assert verdicts["converges nearly like dense training"] == verdicts["no loss of accuracy"] == "not tested"
    shown = program.run(*words, MERGEWISE_REFERENCE="", COLUMNS="80").stdout
    assert max(len(line) for line in shown.partition("Not run")[0].splitlines()) <= 80
    for claim in claims.values():
        fitted = "" if claim["fitted"] == "nothing" else f" fitted to their results: {claim['fitted']}"
        assert ("{verdict} {what} claimed: {claimed}; ours: {ours} ({difference})".format(**claim) + fitted
                in " ".join(shown.split()))
    assert "nothing" not in (claims["99 %"]["fitted"], claims["3.83 times as fast"]["fitted"])


def test_the_claims_are_predicted_where_the_authors_make_them(program):
    mergecomp, omgs = (program.json("reproduce", name, "--json")["papers"][0] for name in ("mergecomp", "omgs"))
    bars = [row for row in rows_of(mergecomp, "All published") if row["box"] == "v100_pcie" and "-50" in row["network"]]
    errors = [abs(row[f"ours: {way}"] - row[f"theirs: {way}"]) for row in bars for way in ("layer by layer", "merged")]
    assert len(errors) == 54 and median(errors) <= 8
    (dgc,) = (row for row in bars if (row["GPUs"], row["compressor"]) == (8, "dgc"))
    gain = dgc["ours: merged"] / dgc["ours: layer by layer"]
    assert gain == pytest.approx(3.83, rel=0.25) and mergecomp["claims"][0]["ours"].startswith(f"{gain:.2f}")
    resnet = rows_of(omgs, "own jobs")[0]
    assert resnet["all at once"] == pytest.approx(666.1)
    assert resnet["all at once"] / resnet["ours: OMGS-SGD"] == pytest.approx(1.31, rel=0.1)


def test_the_shipped_bars_are_the_published_ones(program):
    name = "published/mergecomp_2021.csv"
    with open(f"{reference_or_skip(name)}/{name}") as file:
        theirs = {(row["model"], int(row["gpus"]), f"v100_{row['link']}", row["compressor"],
                   float(row["layer_wise_percent"]), float(row["merged_percent"])) for row in csv.DictReader(file)}
    rows = rows_of(program.json("reproduce", "mergecomp", "--json")["papers"][0], "All published")
    assert theirs == {(row["network"].split(",")[0].lower().replace("-", ""), row["GPUs"], row["box"],
                       row["compressor"], row["theirs: layer by layer"], row["theirs: merged"]) for row in rows}


@pytest.mark.parametrize("paper", ["mg_wfbp", "omgs", "mergecomp"])
def test_a_papers_config_pins_the_fitted_job_and_emulates_its_link(program, tmp_path, paper):
    assert program.run("reproduce", paper, "--profile-out", tmp_path / "job.json").returncode == 0
    made, shipped = (json.loads(file.read_text(), parse_float=lambda text: float(f"{float(text):.5g}"))
                     for file in (tmp_path / "job.json", ROOT / f"configs/profiles/{paper}.json"))
    assert made == shipped
    link, cost = program.json("run", paper, "--dry-run", "--json")["config"]["link"], shipped["all_gather"]
    assert [1e3 * link["a_us"], 8 / link["gbps"]] == pytest.approx([cost["a_ns"], cost["b_ns_per_byte"]], rel=1e-3)


def test_published_rows_are_fitted_and_predicted(program):
    folder = reference_or_skip("published/ddl_benchmarks_2020.csv")
    paper = program.json("reproduce", "ddl_benchmarks", "--reference", folder, "--format", "json")["papers"][0]
    assert paper["not_run"] == []
    fits = rows_of(paper, "fitted on")
    rates = rows_of(paper, "MG-WFBP, published and predicted")
    assert len(fits) == len(rates) > 0
    for fit, rate in zip(fits, rates, strict=True):
        if fit["a"] is None:
            assert "no solution" in fit["well posed?"]
            assert rate["fitted plan"] is None
            continue
        assert fit["a"] >= 0 and fit["b"] >= 0
        assert rate["optimal"] >= rate["fitted plan"] * (1 - 1e-9)
        if rate.get("authors' plan") is not None:
            assert rate["optimal"] >= rate["authors' plan"] * (1 - 1e-9)
        # The fit meets both baselines, and the optimum is no slower than either.
        if "no pair" not in fit["well posed?"]:
            assert abs(fit["one group"]) < 1e-3 and abs(fit["layer by layer"]) < 1e-3


def test_googlenet_is_predicted_from_its_trace(program):
    folder = reference_or_skip("published/bcaffe_2018_k80_10gbe.csv", "traces/googlenet_k80.json")
    paper = program.json("reproduce", "mg_wfbp", "--reference", folder, "--format", "json")["papers"][0]
    assert paper["not_run"] == []
    rates = [row for row in rows_of(paper, "K80, one a node, 10 GbE: MG-WFBP") if row["network"] == "GoogLeNet"]
    assert len(rates) > 0
    assert all(row["fitted plan"] is not None for row in rates)
