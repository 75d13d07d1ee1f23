# SPDX-License-Identifier: Apache-2.0
"""The diagnosis of simulated, measured and stored cases. Times worked out by hand are in ms, and a MB takes 1 ms."""

import copy
import json
from pathlib import Path
from typing import Any

import pytest
from processes import ROOT, result_of
from strategy_ids import BUILT, REPLAYABLE

Json = dict[str, Any]
MS = 1e6
STORED = ROOT / "tests/golden/old_results/d3b4bf1/result.json"


@pytest.fixture(autouse=True)
def in_a_directory_of_its_own(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def line(latency_ms: float, ms_per_mb: float = 0) -> Json:
    return {"model": "linear", "a_ns": latency_ms * MS, "b_ns_per_byte": ms_per_mb}


def profile(backward_ms: list[int], megabytes: list[int], latency_ms: float = 1, **more: Any) -> Json:
    tensors = [
        {"name": f"t{i}", "bytes": size * 10**6, "backward_ns": time * MS}
        for i, (time, size) in enumerate(zip(backward_ms, megabytes, strict=True))
    ]
    return {
        "schema": "mergewise/profile/1",
        "name": "hand",
        "forward_ns": 100 * MS,
        "ranks": 4,
        "tensors": tensors,
        "all_reduce": line(latency_ms, 1),
        **more,
    }


def simulation(directory: Path, given: Json, strategies: list[Any], **more: Any) -> list[object]:
    (directory / "profile.json").write_text(json.dumps(given))
    config = {"name": "hand", "workloads": [{"profile": "profile.json"}], "strategies": strategies, **more}
    (directory / "hand.yaml").write_text(json.dumps(config))
    return ["simulate", directory / "hand.yaml", "--out", directory / "out"]


def diagnoses(program: Any, directory: Path, given: Json, *strategies: Any, **more: Any) -> list[Json]:
    result = program.json(*simulation(directory, given, list(strategies), **more), "--format", "json")
    return [case["diagnosis"] for case in result["cases"]]


def causes(diagnosis: Json, unit: float = MS) -> Json:
    return {cause: round(ns / unit, 6) for cause, ns in diagnosis["causes_ns"].items() if ns > 1e-6}


def remedy(diagnosis: Json, key: str = "remedy") -> tuple[str, list[int] | None, float]:
    return diagnosis[key]["kind"], diagnosis[key]["groups"], round(diagnosis[key]["gain_ns"] / MS, 6)


def test_latency_is_cured_by_merging(program: Any, tmp_path: Path) -> None:
    """The transfers run 101-112, 112-123 and 123-134, and compute ends at 103. One bucket would end at 116."""
    (found,) = diagnoses(program, tmp_path, profile([1, 1, 1], [1, 1, 1], 10), "wfbp")
    assert causes(found) == {"earlier_buckets": 20, "last_transfer": 11}
    assert [(group["group"], group["exposed_ns"] / MS) for group in found["groups"]] == [(0, 9), (1, 11), (2, 11)]
    assert remedy(found) == ("merge", [3], 18)
    assert found["remedy"]["predicted_step_ns"] == 116 * MS


def test_one_bucket_is_split_where_compute_can_hide_a_part(program: Any, tmp_path: Path) -> None:
    (found,) = diagnoses(program, tmp_path, profile([10, 50], [40, 1]), "single")
    assert causes(found) == {"last_transfer": 42}
    assert remedy(found) == ("split", [1, 2], 40)


def test_a_boundary_moves_and_no_bucket_is_added_for_nothing(program: Any, tmp_path: Path) -> None:
    """DDP's second bucket runs 180-209. With t1 in the first bucket, or in one of its own, the last one ends at 189."""
    (found,) = diagnoses(program, tmp_path, profile([10, 10, 60], [4, 20, 4], 5), "ddp")
    assert remedy(found) == ("move_boundary", [2, 3], 20)
    assert found["remedy"]["text"].startswith("Predicted gain of bucket_cap_mb=5 (2 buckets): 20.0 ms")


def test_nothing_hides_a_large_tensor_that_is_ready_last(program: Any, tmp_path: Path) -> None:
    given = profile([10, 90], [69, 31])
    given["tensors"][1]["name"] = "wte.weight"
    program.run(*simulation(tmp_path, given, ["wfbp"]))
    done = program.run("diagnose", tmp_path / "out", COLUMNS="200")
    assert (
        "\nwfbp: 32.0 ms (14 %) exposed in bucket 2 of 2. Main cause: last transfer. "
        "`wte.weight` is 31 % of all bytes and ready last; merging cannot hide it.\n"
    ) in done.stdout
    found = result_of(tmp_path / "out")["cases"][0]["diagnosis"]
    assert remedy(found) == ("none", None, 0)
    assert remedy(found, "alternative") == ("bf16_bound", [1, 2], 15.5)


@pytest.mark.parametrize(("latency_ms", "kind"), [(2, "none"), (3, "merge")])
def test_less_than_two_percent_is_not_proposed(program: Any, tmp_path: Path, latency_ms: int, kind: str) -> None:
    """Merging saves one latency, of a step of 103 ms and two latencies."""
    (found,) = diagnoses(program, tmp_path, profile([1, 0], [1, 1], latency_ms), "wfbp")
    assert found["remedy"]["kind"] == kind


@pytest.mark.parametrize(("afterwards", "packing"), [("unpack", 20), ("update", 8)])
def test_copies_are_exposed_and_the_optimizer_is_not(
    program: Any, tmp_path: Path, afterwards: str, packing: int
) -> None:
    """This is the example of bench/plan/README.md."""
    given = profile([10, 10], [10, 20], 0, pack=line(4)) | {afterwards: line(6)}
    (found,) = diagnoses(program, tmp_path, given, "wfbp")
    assert causes(found) == {"last_transfer": 14, "packing": packing}


@pytest.mark.parametrize(
    ("compress_ms", "remedies"),
    [(1, [("compress", [1], 16), ("none", None, 0)]), (30, [("none", None, 0), ("uncompressed", [1], 13)])],
)
def test_compression_is_weighed_with_its_costs(
    program: Any, tmp_path: Path, compress_ms: int, remedies: list[Any]
) -> None:
    """The transfer takes 41 ms uncompressed and 21 ms in bf16."""
    given = profile([10], [40], compressors={"bf16": {"compress": line(compress_ms), "decompress": line(3)}})
    dense, halved = diagnoses(program, tmp_path, given, "single", compressors=["none", "bf16"])
    assert causes(halved) == {"last_transfer": 21, "compression": compress_ms + 3}
    assert [remedy(dense), remedy(halved)] == remedies
    assert dense["alternative"] is None
    assert "`t0` is 100 % of all bytes" in (dense["remedy"]["reason"] or dense["remedy"]["text"])


def test_a_cycle_leaves_nothing_running(program: Any, tmp_path: Path) -> None:
    (found,) = diagnoses(program, tmp_path, profile([1], [10]), {"horovod": {"cycle_ns": 5_000_000}})
    assert causes(found) == {"not_started": 4, "last_transfer": 11}
    assert remedy(found) == ("reschedule", [1], 4)


def test_the_next_forward_pass_waits_for_all_gathers(program: Any, tmp_path: Path) -> None:
    given = profile([10, 10], [4, 4], 9, reduce_scatter=line(4, 0.5), all_gather=line(5, 2))
    (found,) = diagnoses(program, tmp_path, given, "dear")
    assert causes(found) == {"last_transfer": 8, "next_forward": 9}


def test_sharded_parameters_are_explained_without_advice(program: Any, tmp_path: Path) -> None:
    """This is the worked example of tests/unit/strategies/fsdp_test.cpp, in ns."""
    given = json.loads((ROOT / "tests/golden/planner/edge_fsdp.json").read_text())
    (found,) = diagnoses(program, tmp_path, given, "fsdp")
    assert causes(found, 1) == {"other_collectives": 47, "earlier_buckets": 9, "last_transfer": 34}
    assert remedy(found) == ("none", None, 0)


def assert_adds_up(case: Json, spans: list[Json]) -> None:
    found = case["diagnosis"]
    working = ("forward", "backward", "update")
    work = sum(span["end_ns"] - span["begin_ns"] for span in spans if span["activity"] in working)
    stalled = pytest.approx(max(span["end_ns"] for span in spans) - work, abs=1e-2)
    assert found["stalled_ns"] == stalled
    assert sum(found["causes_ns"].values()) == stalled
    assert sum(group["stalled_ns"] for group in found["groups"]) + found["causes_ns"]["not_started"] == stalled
    assert sum(group["exposed_ns"] for group in found["groups"]) == pytest.approx(found["exposed_ns"], abs=1e-2)
    if not found["measured"]:
        assert found["exposed_ns"] == pytest.approx(case["predicted_parts"]["exposed_ns"], abs=1)
    for cause, ns in found["causes_ns"].items():
        marked = sum(mark["end_ns"] - mark["begin_ns"] for mark in found["marks"] if mark["cause"] == cause)
        assert marked == pytest.approx(ns, abs=1e-2)
    overhead = sum(span["end_ns"] - span["begin_ns"] for span in spans if span["activity"] in ("pack", "unpack"))
    assert found["causes_ns"]["packing"] + found["causes_ns"]["compression"] == pytest.approx(overhead, abs=1e-2)
    assert (found["causes_ns"]["compression"] > 0) == (case["compressor"] != "none")


@pytest.fixture(scope="module")
def simulated(program: Any, tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, str]:
    """The directory and the output of every strategy, dense and compressed, on a slow and a fast network."""
    directory = tmp_path_factory.mktemp("every")
    config = {
        "name": "every",
        "workloads": [{"model": "gpt2", "batch": 4}],
        "strategies": sorted(BUILT),
        "ranks": [16],
        "compressors": ["none", "topk"],
        "clusters": ["ethernet_10g"],
        "bandwidths_gbps": [10, 200],
        "accelerators": ["v100"],
    }
    (directory / "every.yaml").write_text(json.dumps(config))
    done = program.run("simulate", directory / "every.yaml", "--out", directory)
    assert done.returncode == 0, done.stderr
    return directory, done.stdout


def test_the_causes_add_up_in_every_simulated_case(simulated: tuple[Path, str]) -> None:
    cases = [case for case in result_of(simulated[0])["cases"] if case["status"] == "ok"]
    assert {case["strategy"] for case in cases} == BUILT and {case["compressor"] for case in cases} == {"none", "topk"}
    for case in cases:
        assert_adds_up(case, case["predicted_spans"])
        assert case["diagnosis"]["step_ns"] == pytest.approx(case["predicted_ns"])


def test_a_simulation_leaves_the_exposed_time_to_diagnose(simulated: tuple[Path, str]) -> None:
    assert "Exposed time" not in simulated[1] and simulated[1].count("against default") == 2
    assert max(map(len, simulated[1].splitlines()[:-1])) <= 140


def test_a_predicted_gain_is_what_simulating_the_remedy_gives(
    program: Any, simulated: tuple[Path, str], tmp_path: Path
) -> None:
    directory = simulated[0]
    proposed = [
        (case, found)
        for case in result_of(directory)["cases"]
        if "diagnosis" in case
        for found in (case["diagnosis"]["remedy"], case["diagnosis"]["alternative"])
        if found and found["kind"] not in ("none", "bf16_bound")
    ]
    assert {found["kind"] for _, found in proposed} >= {"merge", "split", "compress"}
    plans = sorted({tuple(found["groups"]) for _, found in proposed})
    for index, groups in enumerate(plans):
        (tmp_path / f"{index}.json").write_text(json.dumps({"groups": groups}))
    config = json.loads((directory / "every.yaml").read_text())
    (tmp_path / "again.yaml").write_text(
        json.dumps(config | {"strategies": [{"plan": f"{i}.json"} for i in range(len(plans))]})
    )
    again = program.json("simulate", tmp_path / "again.yaml", "--out", tmp_path, "--format", "json")["cases"]
    times = {(case["gbps"], case["compressor"], tuple(case["plan"]["groups"])): case["predicted_ns"] for case in again}
    for case, found in proposed:
        time = times[case["gbps"], found["compressor"], tuple(found["groups"])]
        assert case["predicted_ns"] - time == pytest.approx(found["gain_ns"], rel=1e-9)
        assert time <= 0.98 * case["predicted_ns"] * (1 + 1e-12)


@pytest.mark.slow
def test_the_causes_add_up_in_every_measured_case(program: Any, make_config: Any, tmp_path: Path) -> None:
    # The profile has all costs, so nothing is calibrated.
    costs = {"topk": {"compress": line(0.1), "decompress": line(0.1)}}
    given = profile([1, 1, 1], [1, 1, 1], 0.1, all_gather=line(0.1, 1), reduce_scatter=line(0.1, 1), compressors=costs)
    for tensor in given["tensors"]:
        tensor["bytes"] = 40_000
    (tmp_path / "profile.json").write_text(json.dumps(given | {"ranks": 2, "forward_ns": MS}))
    config = make_config(
        workloads=[{"profile": "profile.json"}],
        strategies=sorted(REPLAYABLE),
        compressors=["none", "topk"],
        buffers="copy",
        iterations={"block": 2, "max": 2},
    )
    done = program.run("run", config, "--out", tmp_path / "out")
    assert done.returncode == 0, done.stderr
    cases = [case for case in result_of(tmp_path / "out")["cases"] if case["status"] == "ok"]
    assert {case["strategy"] for case in cases} == REPLAYABLE and {case["compressor"] for case in cases} == {
        "none",
        "topk",
    }
    explained = program.run("diagnose", tmp_path / "out").stdout
    for case in cases:
        assert_adds_up(case, case["spans"])
        assert f"\n{case['strategy']}: {case['diagnosis']['text']}" in explained
    assert_diagnosed_again(program, tmp_path / "out")


def assert_diagnosed_again(program: Any, directory: Path) -> None:
    again = program.json("diagnose", directory, "--format", "json")
    assert again["schema"] == "mergewise/diagnosis/1"
    assert [case["diagnosis"] for case in again["cases"]] == [
        case.get("diagnosis") for case in result_of(directory)["cases"]
    ]


def test_a_stored_simulation_gets_the_diagnosis_that_it_had(program: Any, simulated: tuple[Path, str]) -> None:
    assert_diagnosed_again(program, simulated[0])


def test_a_result_of_the_first_release_is_diagnosed_and_stays_as_it_is(program: Any) -> None:
    before = STORED.read_bytes()
    found = program.json("diagnose", STORED, "--format", "json")["cases"]
    for case, named in zip(json.loads(before)["cases"], found, strict=True):
        assert_adds_up(case | named, case["spans"])
    kinds = {case["strategy"]: case["diagnosis"]["remedy"]["kind"] for case in found}
    assert (kinds["wfbp"], kinds["single"], kinds["optimal"]) == ("merge", "split", "none")
    text = program.run("diagnose", STORED).stdout
    assert "last transfer" in text and "\nwfbp: " in text and max(map(len, text.splitlines())) <= 140
    assert STORED.read_bytes() == before


def stored(directory: Path, given: Json, spans: list[Any], **more: Any) -> Path:
    """A measured result of the first release, with this profile and these spans of one bucket for each tensor."""
    result = json.loads(STORED.read_text())
    case = copy.deepcopy(result["cases"][0]) | {"profile": "hand", "summary": None, **more}
    case["plan"]["groups"] = list(range(1, len(given["tensors"]) + 1))
    case["spans"] = [
        {
            "rank": 0,
            "lane": "communication" if activity in ("wait", "transfer") else "compute",
            "activity": activity,
            "group": group,
            "begin_ns": begin * MS,
            "end_ns": end * MS,
        }
        for activity, group, begin, end in spans
    ]
    (directory / "stored.json").write_text(json.dumps(result | {"cases": [case], "profiles": {"hand": given}}))
    return directory / "stored.json"


def test_waiting_for_a_rank_is_no_gain_of_buckets(program: Any, tmp_path: Path) -> None:
    """The model would save a latency of 10 ms, but only 2 ms of this step are not spent waiting for another rank."""
    spans = [
        ("forward", 0, 0, 100),
        ("backward", 0, 100, 101),
        ("wait", 0, 101, 150),
        ("transfer", 0, 150, 151),
        ("transfer", 1, 151, 152),
    ]
    path = stored(tmp_path, profile([1, 0], [1, 1], 10), spans)
    found = program.json("diagnose", path, "--format", "json")["cases"][0]["diagnosis"]
    assert causes(found) == {"late_rank": 49, "earlier_buckets": 1, "last_transfer": 1}
    assert found["remedy"]["text"] == "Buckets will not help while rank 0 waits for another."


@pytest.mark.parametrize(
    ("spans", "more", "said"),
    [
        ([], {}, "no case with a timeline"),
        ([("transfer", 0, 0, 1)], {"flags": ["pretended"]}, "no case with a timeline"),
        ([("transfer", 7, 0, 1)], {}, "bucket 7"),
        ([("transfer", 0, 0, 1)], {"profile": "gone"}, "gone"),
    ],
)
def test_a_result_that_cannot_be_diagnosed_is_rejected(
    program: Any, tmp_path: Path, spans: list[Any], more: Json, said: str
) -> None:
    done = program.run("diagnose", stored(tmp_path, profile([1], [1]), spans, **more))
    (message,) = done.stderr.splitlines()
    assert done.returncode == 2 and "stored.json" in message and said in message


def test_a_truncated_result_is_called_so(program: Any, tmp_path: Path) -> None:
    (tmp_path / "result.json").write_bytes(STORED.read_bytes()[:100_000])
    done = program.run("diagnose", tmp_path / "result.json")
    assert done.returncode == 2 and "is not a whole result" in done.stderr


def test_a_model_that_is_too_slow_promises_less(program: Any, tmp_path: Path) -> None:
    """The model has 303 ms for these buckets and 203 ms for one, but the step took half as long."""
    spans = [("forward", 0, 0, 50), ("transfer", 0, 50, 100), ("transfer", 1, 100, 151.5)]
    path = stored(tmp_path, profile([1, 0], [1, 1], 100), spans)
    found = program.json("diagnose", path, "--format", "json")["cases"][0]["diagnosis"]
    assert remedy(found) == ("merge", [2], 50)


def test_a_result_is_not_mixed_with_traces_and_its_copy_has_the_diagnoses(program: Any, tmp_path: Path) -> None:
    assert "give it alone" in program.run("diagnose", STORED, STORED).stderr
    assert program.run("diagnose", STORED, "--out", "there").returncode == 0
    copied = json.loads((tmp_path / "there/diagnosed.json").read_text())
    assert all(case.pop("diagnosis") for case in copied["cases"])
    assert copied.pop("advice")["settings"]
    assert copied == json.loads(STORED.read_text())


def test_the_timeline_of_a_run_leads_to_its_result(program: Any, make_config: Any, tmp_path: Path) -> None:
    assert program.run("run", make_config(strategies=["single"]), "-o", tmp_path).returncode == 0
    copied = (tmp_path / "trace.json").rename(tmp_path / "copied.json")
    done = program.run("diagnose", copied)
    assert done.returncode == 2 and "the result.json of that run" in " ".join(done.stderr.split())
    assert program.run("diagnose", tmp_path / "result.json").returncode == 0
