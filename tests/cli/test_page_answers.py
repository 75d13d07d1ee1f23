# SPDX-License-Identifier: Apache-2.0
"""Pages of real results give the answer first, and say nothing untrue."""

import json
import re

import pytest
from page_text import page_of
from processes import ROOT

LINE = {"model": "linear", "a_ns": 20000, "b_ns_per_byte": 0.002}


def simulated(program, folder, **config):
    base = {"name": "s", "workloads": [{"model": "bert_base", "batch": 8}], "clusters": ["ethernet_10g"], "ranks": [16]}
    (folder / "s.yaml").write_text(json.dumps(base | config))
    done = program.run("simulate", folder / "s.yaml", "--no-report", "--out", folder / "out")
    assert done.returncode == 0, done.stderr
    return page_of(folder / "out/result.json")


@pytest.mark.slow
def test_the_advice_covers_a_compressor_that_a_strategy_lacks(program, tmp_path):
    text = simulated(
        program,
        tmp_path,
        strategies=["ddp", "dear"],
        compressors=["none", "topk"],
        compressor_costs={"topk": {"compress": LINE, "decompress": LINE}},
    )
    assert re.search(r"topk [^%]* ms \d+ \d+ % -8\d\.\d % lossy", text) and "in every case" not in text
    assert "Without compression, dear is" in text and "Gb/s" not in text


@pytest.mark.nightly
def test_strategies_that_make_one_plan_are_known_as_such(program, tmp_path):
    text = simulated(program, tmp_path, strategies=["ddp", "single", {"mergecomp": {"max_groups": 1}}])
    assert text.count("same plan as") == 1 and "same plan as single" in text


@pytest.mark.nightly
def test_a_map_has_no_number_that_counts_strategies_unexplained(program, tmp_path):
    text = simulated(
        program,
        tmp_path,
        workloads=[{"model": "resnet50", "batch": 64}],
        bandwidths_gbps=[25, 30],
        strategies=["wfbp", "single", "ddp", "horovod", "mg_wfbp", "mergecomp", "tuned"],
        ranks=[8, 16],
    )
    assert re.search(r"Who wins where.{0,330}In pale cells.* and \d more ", text)
    assert not re.search(r"\b[A-Z]{3} \+\d", text)


def test_a_model_file_is_not_said_to_name_an_accelerator(program):
    done = program.run("describe", ROOT / "configs/models/tiny.yaml", "--accelerator", "h100")
    assert done.returncode == 2 and "applies to built-in models only" in done.stderr
