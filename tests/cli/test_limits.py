# SPDX-License-Identifier: Apache-2.0
"""Limits on processes, open files and memory are raised, respected, or named in an error message."""

import json
import subprocess

import pytest
from processes import result_of


def with_limit(program, limit: str, *arguments: object) -> subprocess.CompletedProcess:
    return subprocess.run(
        ["sh", "-c", f'ulimit {limit} && exec "$@"', "sh", program.path, *map(str, arguments)],
        capture_output=True,
        text=True,
        timeout=120,
    )


def test_a_config_starts_no_more_local_ranks_than_the_option(program, make_config, tmp_path):
    # Without a temporary directory no rank could be started, should the limit ever be lost.
    done = program.run("run", make_config(ranks=[2, 1025]), "--out", tmp_path / "out", TMPDIR=str(tmp_path / "none"))
    assert done.returncode == 2 and "1025 ranks, but at most 1024" in done.stderr
    assert not (tmp_path / "out").exists()


def test_a_soft_limit_of_open_files_is_raised(program):
    done = with_limit(program, "-Sn 12", "check", "--ranks", 6)
    assert "All ranks are connected" in done.stdout, done.stderr


def test_a_hard_limit_of_open_files_is_named_to_all_ranks(program):
    done = with_limit(program, "-n 10", "check", "--ranks", 10)
    assert done.returncode == 2
    assert done.stderr.count("its hard limit is 10: raise it with `ulimit -n`") == 10, done.stderr


@pytest.mark.parametrize("strategy", ["single", pytest.param("dear", marks=pytest.mark.nightly)])
def test_timelines_do_not_grow_with_accumulation(program, make_config, tmp_path, strategy):
    cost = {"model": "linear", "a_ns": 1000, "b_ns_per_byte": 1}
    (tmp_path / "p.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "p",
                "forward_ns": 1000,
                "accumulation": 500,
                "ranks": 2,
                "tensors": [{"name": "t", "bytes": 400, "backward_ns": 2000}],
                "all_reduce": cost,
                "reduce_scatter": cost,
                "all_gather": cost,
            }
        )
    )
    config = make_config(
        workloads=[{"profile": "p.json"}], accumulation=500, strategies=[strategy], iterations={"block": 1, "max": 2}
    )
    done = program.run("run", config, "--out", tmp_path / "out")
    assert done.returncode == 0, done.stderr
    (case,) = result_of(tmp_path / "out")["cases"]
    for spans in (case["spans"], case["predicted_spans"]):
        passes = [span for span in spans if span["activity"] in ("forward", "backward")]
        computed = sum(span["end_ns"] - span["begin_ns"] for span in passes)
        assert 128 < len(spans) < 140 and computed >= 0.999 * 500 * 3000
