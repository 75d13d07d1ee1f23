# SPDX-License-Identifier: Apache-2.0
"""What a first `run` says about one rank and about the network."""

import re
from pathlib import Path
from typing import Any

import pytest
from processes import result_of


def test_one_rank_sends_nothing_and_gets_no_verdict(program: Any, make_config: Any, tmp_path: Path) -> None:
    done = program.run("run", make_config(ranks="all"), "--ranks", 1, "--out", tmp_path)
    for said in (done.stderr, done.stdout):
        assert "one rank sends nothing" in said and "run one_gpu" in said
    assert not re.search(r"Keep|default|noisy|hidden", done.stdout)
    result = result_of(tmp_path)
    assert all("one_rank" in case["flags"] for case in result["cases"])
    assert result["advice"]["headline"] == "There is no advice, since one rank sends nothing."


def test_bus_bandwidth_is_that_of_nccl_tests(program: Any, make_config: Any, tmp_path: Path) -> None:
    config = make_config(ranks=[3], strategies=["single"], compute={"precision": "mixed", "priority": "equal"})
    done = program.run("run", config, "--out", tmp_path, "-v")
    (shown,) = re.findall(r"a bus bandwidth of (\S+) GB/s", done.stdout)
    largest = next(one for one in result_of(tmp_path)["calibrations"] if one["variant"] == "back_to_back")["points"][-1]
    assert float(shown) == pytest.approx(2 * 2 / 3 * largest["bytes"] / largest["ns"], rel=1e-3)
    assert "sends nothing" not in done.stdout + done.stderr
