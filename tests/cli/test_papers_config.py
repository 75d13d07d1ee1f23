# SPDX-License-Identifier: Apache-2.0
"""The config `papers`, and the table of strategies by models that a run with several models gets."""

import json
import re

import pytest
from page_text import page_of
from processes import result_of

pytestmark = pytest.mark.gated

PAPERS = {"mg_wfbp", "omgs", "mergecomp"}


def test_it_has_the_three_papers_on_the_four_models(program):
    groups = program.json("run", "papers", "--dry-run", "--json")["groups"]
    assert len(groups) == 4 * 3 and not any(group["skipped"] for group in groups)
    for group in groups:
        own = {"mg_wfbp"} if group["compressor"] == "none" else {"omgs", "mergecomp"}
        assert PAPERS & set(group["strategies"]) == own
    on_gpus = program.json("run", "papers", "--device", "cuda", "--ranks", 8, "--dry-run", "--json")["config"]
    assert on_gpus["compute"]["mode"] == "gemm" and not on_gpus.get("link")
    assert on_gpus["compute"].get("compressors") != "simulated"
    assert program.run("run", "papers_networks", "--dry-run").returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize("hardware", [(), ("--gpu", "a100", "--nodes", 4, "--gpus-per-node", 2, "--network-gbps", 25)])
def test_it_can_be_predicted(program, tmp_path, hardware):
    done = program.run("simulate", "papers", "--model", "resnet50", *hardware, "-o", tmp_path)
    assert done.returncode == 0, done.stderr
    assert {case["strategy"] for case in result_of(tmp_path)["cases"] if case["status"] == "ok"} >= PAPERS


def test_the_page_and_the_markdown_have_one_table_of_steps_and_hidden_shares(program, make_config, tmp_path):
    make_config("other", tensors=[(8000, 1), (800, 1)])
    config = make_config(
        workloads=[{"file": "small.model.yaml"}, {"file": "other.model.yaml"}],
        strategies=["ddp", "dear", "mergecomp"],
        compressors=["none", "topk"],
        search="model",
        iterations={"block": 1, "max": 2},
    )
    done = program.run("run", config, "-o", tmp_path, "--format", "markdown")
    assert done.returncode == 0, done.stderr
    result = result_of(tmp_path)
    cases, _, table = done.stdout.split("\n\n")
    assert len(cases.splitlines()) == 2 + 12
    head, _, *lines = ([cell.strip() for cell in line.strip("|").split("|")] for line in table.splitlines())
    assert head == ["strategy", "compressor", "small", "other"]
    *lines, alone, ratios = lines
    assert (alone[:2], ratios[:2]) == (["no communication", ""], ["ratio", ""])
    cells = {(line[0], line[1], model): cell for line in lines for model, cell in zip(head[2:], line[2:], strict=True)}
    assert len(cells) == 12
    for case, row in zip(result["cases"], result["verdict"]["rows"], strict=True):
        cell = cells[row["label"], case["compressor"], case["workload"]["name"]]
        if case["status"] == "skipped":
            assert cell == "skipped"
            continue
        step, hidden = map(float, re.match(r"([\d.]+) ms, (\d+) %", cell).groups())
        assert step == pytest.approx(case["summary"]["median_ns"] / 1e6, abs=0.051)
        assert hidden == pytest.approx(100 * row["hidden"], abs=0.51)
    text = page_of(tmp_path / "result.json")
    first_table = re.search(r'(?s)<table class="matrix.*?</table>', (tmp_path / "result.html").read_text())[0]
    assert first_table.count('class="beside"') == 10 and first_table.count(">skipped<") == 2
    assert "chosen by their predicted step times" in text and "timing candidate" not in text


def test_the_page_says_so_where_a_search_timed_its_candidates(program, make_config, tmp_path):
    assert program.run("run", make_config(strategies=["mergecomp"]), "-o", tmp_path).returncode == 0
    assert result_of(tmp_path)["cases"][0]["probes"] and "timing candidate plans" in page_of(tmp_path / "result.json")


def test_the_dry_run_counts_the_steps_of_a_search(program, make_config):
    def estimate(**keys):
        config = make_config(
            workloads=[{"model": "resnet50", "batch": 64}],
            strategies=["mergecomp"],
            link={"a_us": 900, "gbps": 2},
            iterations={"block": 1, "max": 10},
            **keys,
        )
        return json.loads(program.run("run", config, "--dry-run", "--json").stdout), config

    predicted, _ = estimate(search="model")
    timed, config = estimate()
    assert predicted["search_ns"] == 0 and timed["needed_ns"] == pytest.approx(
        predicted["needed_ns"] + timed["search_ns"]
    )
    # It tries 8 to 16 of 160 boundaries with a backward pass each, where measuring its plan takes 11 steps.
    assert 0.5 < timed["search_ns"] / predicted["needed_ns"] < 1.5
    assert "which the budget will cut short" in " ".join(
        program.run("run", config, "--dry-run", "--budget", "10s").stdout.split()
    )
