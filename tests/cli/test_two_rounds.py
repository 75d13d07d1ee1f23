# SPDX-License-Identifier: Apache-2.0
"""Tests int8 and int4 in `run`, `calibrate` and `recommend`, on one host and on several."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import jsonschema
import pytest
from page_text import page_of
from processes import ROOT, result_of
from strategy_ids import REPLAYABLE

ROUNDS = ["all_to_all", "reduce", "all_gather"]
SHORT = {"block": 1, "max": 1}
TENSORS = [(4000, 0.1), (4, 0.1), (40000, 0.1)]  # These tensors fill 8, 1 and 79 blocks of int8.
DENSE_BYTES = 44004
MESSAGE_BYTES = 4 * 2864  # Each of four shares has 22 blocks of 130 bytes, and is padded to 16 bytes.


def on_hosts(program: Any, directory: Path, hosts: str, *arguments: object, status: int = 0) -> str:
    """Starts a rank for each letter of `hosts`, which is the name of its host. Returns what rank 0 printed."""
    meeting = directory / "rendezvous"
    meeting.mkdir(exist_ok=True)
    ranks = [
        program.start(
            *arguments,
            "--rendezvous",
            f"file:{meeting}",
            "--address",
            "127.0.0.1",
            RANK=str(rank),
            WORLD_SIZE=str(len(hosts)),
            SLURMD_NODENAME=host,
        )
        for rank, host in enumerate(hosts)
    ]
    try:
        outputs = ["".join(rank.communicate(timeout=120)) for rank in ranks]
    finally:
        for rank in ranks:
            rank.kill()
    assert [rank.returncode for rank in ranks] == [status] * len(hosts), outputs
    return outputs[0]


def valid_result(out: Path) -> dict[str, Any]:
    result = result_of(out)
    schema = json.loads((ROOT / "docs/schema/result.schema.json").read_text())
    schema["$defs"]["profile"] = json.loads((ROOT / "docs/schema/profile.schema.json").read_text())
    jsonschema.Draft202012Validator(schema).validate(result)
    return result


def stages_of(case: dict[str, Any]) -> list[str]:
    """Returns the names of the stages of a case's only transfer, in which they must follow one another."""
    (transfer,) = (span for span in case["spans"] if span["activity"] == "transfer")
    ends = [stage[end] for stage in transfer["stages"] for end in ("begin_ns", "end_ns")]
    times = [transfer["begin_ns"], *ends, transfer["end_ns"]]
    assert times == sorted(times)
    return [stage["name"] for stage in transfer["stages"]]


@pytest.mark.slow
def test_two_hosts_of_two_ranks_are_hierarchical_unless_told_otherwise(
    program: Any, make_config: Any, tmp_path: Path
) -> None:
    config = make_config(
        tensors=TENSORS,
        ranks=[4],
        strategies=["single"],
        iterations=SHORT,
        compressors=["int8", {"int8": {"topology": "flat"}}],
    )
    printed = on_hosts(program, tmp_path, "abab", "run", config, "--out", tmp_path, "-v")
    assert "int8 used the hierarchical exchange" in printed and "topology=flat used the flat exchange" in printed
    result = valid_result(tmp_path)
    by_hosts, flat = result["cases"]
    assert (by_hosts["topology"], flat["topology"]) == ("hierarchical", "flat")
    assert stages_of(by_hosts) == ["host_scatter", "encode", *ROUNDS, "host_gather"]
    assert stages_of(flat) == ROUNDS
    assert {event.get("cat") for event in json.loads((tmp_path / "trace.json").read_text())["traceEvents"]} > {*ROUNDS}
    for case, keys in ((by_hosts, {"rounds"}), (flat, {"reduce"})):
        assert case["verified"] and case["compression"]["message_bytes"] == MESSAGE_BYTES
        assert 0 < case["compression"]["error"]["whole"] < 0.02
        assert set(result["profiles"][case["profile"]]["compressors"]["int8"]) == {"compress", "decompress", *keys}
    assert flat["compression"]["sent_bytes"] == 1.5 * MESSAGE_BYTES and "host_sent_bytes" not in flat["compression"]
    assert by_hosts["compression"]["sent_bytes"] == DENSE_BYTES / 2 + MESSAGE_BYTES
    assert by_hosts["compression"]["host_sent_bytes"] == MESSAGE_BYTES


@pytest.mark.extended
def test_unequal_hosts_are_flat_and_cannot_be_told_otherwise(program: Any, make_config: Any, tmp_path: Path) -> None:
    config = make_config(ranks=[2, 3], placement="packed", strategies=["wfbp"], iterations=SHORT, compressors=["int4"])
    on_hosts(program, tmp_path, "aab", "run", config, "--out", tmp_path)
    assert [(case["topology"], case["verified"]) for case in result_of(tmp_path)["cases"]] == [("flat", True)] * 2
    before = (tmp_path / "result.json").read_text()
    for command in (["run", config, "--out", tmp_path], ["calibrate", "--out", tmp_path / "profile.json"]):
        printed = on_hosts(program, tmp_path, "aab", *command, "--compressor", "int4,topology=hierarchical", status=2)
        assert "rank 0's host has 2 and rank 2's has 1" in printed
    assert (tmp_path / "result.json").read_text() == before


@pytest.mark.extended
def test_every_strategy_that_compresses_is_verified(program: Any, make_config: Any, tmp_path: Path) -> None:
    config = make_config(
        ranks=[3],
        strategies=sorted(REPLAYABLE),
        iterations=SHORT,
        buffers="copy",
        accumulation=2,
        link={"a_us": 10, "gbps": 10},
        compressors=["int8"],
    )
    done = program.run("run", config, "--out", tmp_path)
    assert done.returncode == 0, done.stderr
    verified = {case["strategy"] for case in result_of(tmp_path)["cases"] if case["verified"]}
    # These take only uncompressed gradients.
    assert verified == REPLAYABLE - {"dear", "priority", "deferred_gather"}


@pytest.mark.extended
@pytest.mark.parametrize(
    ("hosts", "measured", "other_hosts"),
    [
        ("aaaa", ["compress int8", "decompress int8", "reduce int8", "all_reduce", "all_to_all", "all_gather"], "aabb"),
        ("aabb", ["decompress int8", "rounds int8", "all_reduce"], "aaaa"),
    ],
)
def test_a_calibration_has_the_costs_of_the_exchange_that_runs_there(
    program: Any, make_config: Any, tmp_path: Path, hosts: str, measured: list[str], other_hosts: str
) -> None:
    profile = tmp_path / "profile.json"
    config = make_config(
        ranks=[4], strategies=["single"], iterations=SHORT, compressors=["int8"], workloads=[{"profile": str(profile)}]
    )
    on_hosts(
        program,
        tmp_path,
        hosts,
        "calibrate",
        "--file",
        tmp_path / "small.model.yaml",
        "--largest",
        "16",
        "--out",
        profile,
        "--variants",
        "back_to_back",
        "--collectives",
        "all_reduce",
        "--compressor",
        "int8",
    )
    record = json.loads((tmp_path / "profile.calibration.json").read_text())
    assert [calibration["collective"] for calibration in record["calibrations"]] == measured
    for placed in (hosts, other_hosts):
        printed = on_hosts(program, tmp_path, placed, "run", config, "--out", tmp_path / placed)
        assert result_of(tmp_path / placed)["cases"][0]["verified"]
        assert ("costs not used because the profile has" in printed) == (placed == other_hosts)


@pytest.mark.extended
def test_buckets_are_recommended_for_a_compressor(program: Any, make_config: Any, tmp_path: Path) -> None:
    make_config()
    command = ["recommend", "--file", tmp_path / "small.model.yaml", "--ranks", 2, "--out", tmp_path, "--compressor"]
    done = program.run(*command, "int4,topology=flat,seed=5", "-v")
    assert done.returncode == 0, done.stderr
    assert "Verdict, against DDP's default with int4" in done.stdout and "Horovod" not in done.stdout
    call = 'mergewise.compress_gradients(model, "int4", topology="flat", seed=5)'
    recommendation = valid_result(tmp_path)["recommendation"]
    assert recommendation["compress_call"] == call and recommendation["bucket_cap_mb_list"]
    # On a busy machine the steps may drift, and advice from such times has no code.
    has_code = "There is no code, because these times cannot be trusted." not in done.stdout
    assert has_code or "Do not trust these times" in done.stdout
    assert (call in done.stdout, call in page_of(tmp_path / "result.json")) == (has_code, has_code)
    assert json.loads((tmp_path / "plan.json").read_text())["collective"] == "all_to_all"
    done = program.run(*command, "all")
    assert done.returncode == 2 and "takes one compressor" in done.stderr
