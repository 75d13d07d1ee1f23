# SPDX-License-Identifier: Apache-2.0
"""A workload's `comm_ratio` sets its layer times or its batch."""

import json
import shlex
from pathlib import Path

import pytest
from processes import ROOT, result_of

pytestmark = pytest.mark.gated

FEW = {"block": 1, "max": 2}
LINK = {"a_us": 2000, "gbps": 10}
# A proposed ratio holds for the same network, so its link must be slower than a busy machine's own delays.
SLOW_LINK = LINK | {"a_us": 10_000}


@pytest.fixture(autouse=True)
def in_its_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def with_ratio(make_config):
    def make(ratio, **keys):
        usual = {"strategies": ["single"], "iterations": FEW, "link": LINK}
        return make_config(workloads=[{"file": "small.model.yaml", "comm_ratio": ratio}], **usual | keys)

    return make


def workloads(result):
    return [case["workload"] for case in result["cases"]]


def predicted_ratio(case):
    return case["predicted_parts"]["busy_ns"] / case["workload"]["backward_ns"]


def simulation(entries, **keys):
    Path("job.yaml").write_text(
        json.dumps(
            {
                "name": "job",
                "workloads": entries,
                "strategies": ["single"],
                "clusters": ["ethernet_10g"],
                "ranks": [8],
                **keys,
            }
        )
    )
    return "simulate", "job.yaml"


@pytest.mark.sanitized
def test_later_launches_and_a_repetition_keep_the_scaled_times(program, with_ratio):
    done = program.run("run", with_ratio([0.5, 2, 1000], ranks=[2, 3]), "--launches", 2, "-v")
    assert done.returncode == 0 and "ratio 0.50" in done.stdout and "allows at most" in done.stdout, done.stderr
    first, second = (result_of(Path("out/small", name)) for name in ("launch-1", "launch-2"))
    assert [case["status"] for case in first["cases"]] == ["ok", "ok", "skipped"] * 2
    for case in (case for case in first["cases"] if case["status"] == "ok"):
        job = case["workload"]
        assert [predicted_ratio(case), job["comm_ratio"]] == pytest.approx([job["requested_comm_ratio"]] * 2)
        assert job["forward_ns"] == pytest.approx(job["backward_ns"] / 1.7)
        assert case["compute_alone_ns"] > 0.99 * (job["forward_ns"] + job["backward_ns"])
    assert first["comparisons"] == []
    assert [job["backward_ns"] for job in workloads(second)] == [job["backward_ns"] for job in workloads(first)]
    again = program.json("run", "out/small/launch-1", "--json")
    # A repetition states the ratio that it times, which differs if the first calibration was disturbed.
    kept, fitted = ([job | {"comm_ratio": None} for job in workloads(result)] for result in (again, first))
    assert (kept, again["config"]) == (fitted, first["config"])


def test_a_resumed_job_keeps_its_times_for_the_other_compressors(program, with_ratio):
    config = with_ratio([0.5, 2], compressors=["none", "fp16"])
    first = program.json("run", config, "--json")
    Path("out/small/result.json").write_text(json.dumps(first | {"cases": first["cases"][:1], "complete": False}))
    jobs = workloads(program.json("run", config, "--resume", "--json"))
    assert [job["requested_comm_ratio"] for job in jobs] == [0.5, 0.5, 2, 2]
    assert jobs[0]["backward_ns"] == jobs[1]["backward_ns"] == workloads(first)[0]["backward_ns"]


def proposal_of(done):
    assert done.returncode == 3 and "every job was skipped" in done.stderr, done.stderr
    return shlex.split(" ".join(done.stderr.split()).split("`")[-2])[1:]


@pytest.mark.parametrize("ranks", [[1], [1, 2]])
def test_a_run_of_only_unreachable_ratios_fails_and_names_a_command_that_works(program, with_ratio, ranks):
    config = with_ratio(1000 if 2 in ranks else 1, ranks=ranks, link=SLOW_LINK)
    dry = program.run("run", config, "--dry-run", "--json")
    assert (dry.returncode, json.loads(dry.stdout)["cases"]) == (2, 0) and "out of reach" in dry.stderr
    command = proposal_of(program.run("run", config, "--resume"))
    assert result_of(Path("out/small"))["trust"]["level"] == "distrusted"
    assert program.json(*command, "--json")["cases"][-1]["status"] == "ok"


@pytest.mark.parametrize("simulated", [False, True])
def test_an_older_result_is_kept_but_not_shown_as_the_new_one(program, with_ratio, simulated):
    config = with_ratio(1, link=SLOW_LINK)
    command = simulation([{"model": "resnet50", "comm_ratio": 1}]) if simulated else ("run", config)
    assert program.run(*command, "-o", "out", "--no-report").returncode == 0
    older = Path("out/result.json").read_bytes()
    done = program.run(*command, "-o", "out", "--comm-ratio", "900,1000")
    assert "Result:" not in done.stdout and "Report:" not in done.stdout and "an older result" in done.stderr
    assert Path("out/result.json").read_bytes() == older
    assert [case["status"] for case in program.json(*proposal_of(done), "--json")["cases"]] == ["ok"]


def test_real_gemms_get_a_batch_that_later_runs_keep(program, make_config):
    config = make_config(
        workloads=[{"file": str(ROOT / "configs/models/tiny.yaml"), "comm_ratio": 0.5}],
        compute={"mode": "gemm"},
        strategies=["single"],
        iterations=FEW,
        link=LINK,
    )
    done = program.run("run", config, "--launches", 2)
    assert done.returncode == 0, done.stderr
    runs = [result_of(Path("out/small", name)) for name in ("launch-1", "launch-2")]
    runs.append(program.json("run", "out/small/launch-1", "--json"))
    (batch,) = {job["batch"] for run in runs for job in workloads(run)}
    assert batch > 2 and "time_scale" not in workloads(runs[0])[0]


def test_a_simulation_has_the_ratio_on_every_network(program):
    entries = [
        {"model": "resnet50", "comm_ratio": [0.5, 2]},
        {"model": "resnet50", "batch": 32},
        {"profile": str(ROOT / "configs/profiles/demo.json"), "comm_ratio": 1},
    ]
    cases = program.json(*simulation(entries, ranks=[2, 16], bandwidths_gbps=[1, 10]), "--json")["cases"]
    assert len(cases) == 16
    for case in cases:
        job = case["workload"]
        assert job["comm_ratio"] == pytest.approx(predicted_ratio(case))
        assert job["comm_ratio"] == pytest.approx(job.get("requested_comm_ratio", job["comm_ratio"]))


def test_the_ratio_that_a_skip_names_can_be_had(program):
    def case_at(ratio):
        command = simulation([{"model": "densenet121", "comm_ratio": ratio}], clusters=["h100_nvlink"])
        return json.loads(program.run(*command, "--json").stdout)["cases"][0]

    highest = float(case_at(2)["reason"].split()[-1])
    assert (case_at(highest)["status"], case_at(1.11 * highest)["status"]) == ("ok", "skipped")


@pytest.mark.parametrize("ratio", [0, -1, [], [1, 1.0], [[1]], "fast"])
def test_a_wrong_ratio_is_refused_with_its_place(program, with_ratio, ratio):
    done = program.run("run", with_ratio(ratio), "--dry-run")
    assert done.returncode == 2 and "small.yaml:1:" in done.stderr, done.stderr


@pytest.mark.parametrize("flags", [(), ("--device", "cuda", "--ranks", 1), ("--device", "cuda", "--ranks", 8)])
def test_the_standard_config_runs_real_layers_only_on_gpus(program, flags):
    dry = program.json("run", "standard", "--dry-run", "--json", *flags)
    assert (dry["cases"], "link" in dry["config"]) == (180, 8 not in flags)
    assert dry["config"]["compute"]["mode"] == ("gemm" if flags else "timed")


@pytest.mark.parametrize(("model", "batch"), [("resnet18", 32), ("recorded.yaml", 32), ("fixed.yaml", 2)])
def test_a_ratio_job_without_a_batch_has_32_unless_its_shapes_are_fixed(program, model, batch):
    shapes = json.loads((ROOT / "tests/golden/shapes/partly_frozen.json").read_text())
    Path("recorded.yaml").write_text(json.dumps(shapes))
    Path("fixed.yaml").write_text(json.dumps(shapes | {"fixed_batch": True}))

    def batches(*arguments):
        done = program.run(*arguments, "--json", *["--dry-run"] * (arguments[0] == "run"))
        assert done.returncode == 0, done.stderr
        found = json.loads(done.stdout)
        return {job["batch"] for job in (found["groups"] if arguments[0] == "run" else workloads(found))}

    def config(**entry):
        return simulation([{"model": model, **entry}], device="cpu", min_backward="1ms")[1]

    ratio = ("--comm-ratio", 0.001)
    assert batches("run", "standard", "--model", model) == {batch}
    assert batches("run", "--model", model, "--gpu", "v100", *ratio) == {batch}
    assert batches("simulate", "--model", model, "--cluster", "ethernet_10g", "--ranks", 2, *ratio) == {batch}
    for command in "run", "simulate":
        assert batches(command, config(comm_ratio=1)) == {batch}
        assert batches(command, config(model="vgg11", batch=2), "--model", model, *ratio) == {batch}
        assert batches(command, config(batch=2), "--model", model, *ratio) == {2}
        assert batches(command, config(batch=2), *ratio) == {2}
        if model != "resnet18":  # A built-in model needs a batch or a ratio in its entry.
            assert batches(command, config(), *ratio) == {batch}
    assert batches("run", "--model", model, "--gpu", "v100", "--batch", 2, *ratio) == {2}


def test_a_run_of_only_compressed_cases_times_no_dense_model_and_prints_no_ratio(program, make_config):
    config = make_config(tensors=[(4_000_000, 1)], strategies=["omgs"], compressors=["topk"], iterations=FEW)
    done = program.run("run", config)
    assert done.returncode == 0, done.stderr
    result = result_of(Path("out/small"))
    sizes = [
        point["bytes"]
        for curve in result["calibrations"]
        if curve["collective"] == "all_reduce"
        for point in curve["points"]
    ]
    assert 0 < max(sizes) < 400_000
    assert "comm_ratio" not in workloads(result)[0] and "as long as the backward pass" not in done.stdout
