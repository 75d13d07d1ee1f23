# SPDX-License-Identifier: Apache-2.0
"""With `min_backward`, a link that is too fast for a ratio is slowed, and the layers keep that length."""

import json
from pathlib import Path

import pytest
from page_text import page_of
from processes import result_of

pytestmark = pytest.mark.gated

TENSORS = [(400_000, 0.5), (4000, 0.2), (400_000, 1.0)]
SLOWED = {
    "min_backward": "40ms",
    "min_latency": "5ms",
    "strategies": ["ddp", "single"],
    "iterations": {"block": 1, "max": 3},
}
COMPRESSED = {"ratio_of": "compressed", "compressors": [{"topk": {"density": 0.01}}, "int8"]}


@pytest.fixture(autouse=True)
def in_its_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def config(make_config):
    def make(ratio=1, **keys):
        jobs = [{"file": "small.model.yaml", "comm_ratio": ratio}]
        return make_config(tensors=TENSORS, workloads=jobs, **SLOWED | keys)

    return make


def waits(result):
    return {(case["compressor"], json.dumps(case["workload"]["slowed_link"])) for case in result["cases"]}


@pytest.mark.sanitized
def test_a_real_link_is_slowed_to_the_ratio_and_nobody_is_advised(program, config):
    done = program.run("run", config([1, 2]), MERGEWISE_REPORT="on")
    assert done.returncode == 0, done.stderr
    assert "link slowed" in done.stdout and "layer times scaled by" in done.stdout
    assert "DistributedDataParallel(" not in done.stdout and "in this launch" in done.stdout
    result = result_of(Path("out/small"))
    for case in result["cases"]:
        job = case["workload"]
        assert job["backward_ns"] == pytest.approx(40e6)
        assert job["comm_ratio"] == pytest.approx(job["requested_comm_ratio"])
        assert case["collective_latency_ns"] >= 4.99e6
        # A wait is a lower bound, however busy the machine is.
        assert max(case["samples_ns"]) > 40e6 + 800_000 * job["slowed_link"]["ns_per_byte"]
        assert 400_000 * job["slowed_link"]["ns_per_byte"] < case["slowed_by_ns"] < case["collectives_ns"]
    assert all(advice["artificial"] and advice["code"] == "" for advice in result["advice"]["settings"])
    page = Path("out/small/report.html").read_text()
    assert "link slowed" in page and "DistributedDataParallel(" not in page


def test_an_emulated_link_gets_a_lower_rate_unless_it_is_slow_enough(program, config):
    cases = program.json("run", config([0.5, 4], link={"a_us": 5000, "gbps": 0.1}), "--json")["cases"]
    untouched, slowed = cases[0], cases[-1]
    assert "slowed_link" not in untouched["workload"] and untouched["link"]["gbps"] == 0.1
    assert untouched["workload"]["backward_ns"] > 100e6
    assert slowed["link"]["gbps"] < 0.1 and slowed["workload"]["backward_ns"] == pytest.approx(40e6)


def outputs(program, tmp_path):
    forms = [program.run("report", "out/small", "--format", form).stdout for form in ("summary", "markdown")]
    return [" ".join(text.split()) for text in (*forms, page_of(tmp_path / "out/small/result.json"))]


def test_every_output_has_the_latency_and_the_rate_of_a_real_link(program, config, tmp_path):
    case = program.json("run", config(4, min_latency="30ms"), "--json")["cases"][0]
    job = case["workload"]
    # Each of two ranks sends all bytes once.
    assert job["link_gbps"] == pytest.approx(8 * job["bytes"] / (4 * job["backward_ns"] - 30e6), rel=0.02)
    for text in outputs(program, tmp_path):
        assert "30.0 ms of latency" in text and f"{job['link_gbps']:.3g} Gbit/s" in text


def test_a_link_that_only_gets_the_latency_is_not_called_slowed(program, config, tmp_path):
    result = program.json("run", config(0.5, min_latency="20ms", link={"a_us": 30, "gbps": 0.1}), "--json")
    assert result["cases"][0]["workload"]["slowed_link"]["factor"] > 1
    for text in outputs(program, tmp_path):
        # The added wait is the rest to 20 ms from the calibrated latency, which may exceed the link's 30 us.
        latency = result["cases"][0]["link"]["a_us"] / 1e3
        assert f"{latency:.1f} ms of latency" in text and "0.1 Gbit/s" in text
        assert "link slowed" not in text and "and slowed" not in text


@pytest.mark.parametrize("command", ["run", "simulate"])
def test_every_job_with_a_ratio_gets_the_latency_and_no_other(program, make_config, command):
    jobs = [{"file": "small.model.yaml", "comm_ratio": [0.5, 4]}, {"file": "small.model.yaml"}]
    config = make_config(
        tensors=TENSORS, workloads=jobs, link={"a_us": 30, "gbps": 0.1}, **SLOWED | {"min_latency": "20ms"}
    )
    result = program.json(command, config, "--json")
    slow_enough, slowed, real = (case for case in result["cases"] if case["strategy"] == "single")
    assert slow_enough["workload"]["slowed_link"]["ns_per_byte"] == 0 < slowed["workload"]["slowed_link"]["ns_per_byte"]
    for case in (slow_enough, slowed):
        assert case["collective_latency_ns"] == pytest.approx(20e6, rel=1e-3)
        assert case["workload"]["comm_ratio"] == pytest.approx(case["workload"]["requested_comm_ratio"])
    assert "slowed_link" not in real["workload"]
    if command == "run":
        repeated = program.json("run", "out/small", "--json")
        assert repeated["profiles"] == result["profiles"]
        assert repeated["cases"][0]["link"]["a_us"] == slow_enough["link"]["a_us"] > 30


def test_later_runs_keep_the_waits_of_each_compressor(program, config):
    file = config(**COMPRESSED)
    assert program.run("run", file, "--launches", 2).returncode == 0
    first, second = (result_of(Path("out/small", name)) for name in ("launch-1", "launch-2"))
    repeated = program.json("run", "out/small/launch-1", "-o", "repeated", "--json")
    assert len(waits(first)) == 2 and waits(first) == waits(second) == waits(repeated)
    assert repeated["profiles"] == first["profiles"]
    rankings = first["verdict"]["rankings"]
    assert [ranking["job"] for ranking in rankings] == [0, 1], "no output compares the two compressors"
    assert "not comparable" not in program.run("compare", "out/small/launch-1", "repeated").stdout
    assert program.run("run", file, "-o", "anew").returncode == 0
    assert "waits of its slowed link" in " ".join(program.run("compare", "out/small/launch-1", "anew").stdout.split())


def test_pooled_launches_name_only_the_job_that_differs_most(program, config):
    assert program.run("run", config([1, 2, 3]), "--launches", 2).returncode == 0
    assert program.json("rank", "out/small", "--json")["notes"] == []
    for launch, factors in (("launch-1", {1: 10, 2: 20, 3: 100}), ("launch-2", {1: 11, 2: 25, 3: 110})):
        directory = Path("out/small", launch)
        result = result_of(directory)
        for case in result["cases"]:
            job = case["workload"]
            job["slowed_link"]["factor"] = factors[job["requested_comm_ratio"]]
        (directory / "result.json").write_text(json.dumps(result))
    pooled = program.json("rank", "out/small", "--json")
    (note,) = pooled["notes"]
    assert note.endswith("at ratio 2, where the link is slowed by a factor of 20 to 25.")
    assert note.count("at ratio") == 1
    assert pooled["cases"][-1]["fitted"] == {"link_slowed_by": [100, 110]}


@pytest.mark.parametrize("keys", [{}, COMPRESSED])
def test_a_simulation_follows_the_same_rule(program, keys):
    Path("job.yaml").write_text(
        json.dumps(
            {
                "name": "job",
                "workloads": [{"model": "resnet50", "comm_ratio": [0.25, 2]}],
                "strategies": ["ddp", "single"],
                "clusters": ["h100_nvlink"],
                "ranks": [8, 32],
                "min_backward": "100ms",
                "min_latency": "500us",
                **keys,
            }
        )
    )
    for case in program.json("simulate", "job.yaml", "--json")["cases"]:
        job = case["workload"]
        assert job["backward_ns"] == pytest.approx(100e6) and job["slowed_link"]["factor"] > 1
        assert case["collective_latency_ns"] == pytest.approx(500e3, rel=1e-3)
        if case["strategy"] == "single":
            assert case["predicted_parts"]["busy_ns"] == pytest.approx(job["requested_comm_ratio"] * 100e6)


def test_a_dry_run_counts_the_jobs_that_a_slowed_link_reaches(program, config):
    link = {"a_us": 1, "gbps": 1000}
    assert program.json("run", config(link=link), "--dry-run", "--json")["cases"] == 2


def test_a_config_gives_the_costs_of_a_simulated_compressor(program, config):
    cost = {"model": "linear", "a_ns": 1e6, "b_ns_per_byte": 0}
    compute = {"compressors": "simulated", "compressor_costs": {"topk": {"compress": cost, "decompress": cost}}}
    result = program.json("run", config([1, 2], compressors=["topk"], compute=compute), "--json")
    assert result["cases"][-1]["compression"]["planned_compress_ns"] == 1e6
    assert all(row["compression_ns"] > 0 and row["hidden"] >= 0 for row in result["verdict"]["scores"][0]["rows"])


@pytest.mark.parametrize(
    ("keys", "cause"),
    [
        ({"min_backward": 100}, "add a unit"),
        ({"min_latency": 500}, "add a unit"),
        ({"ratio_of": "sent"}, "compressed"),
        ({"compute": {"compressor_costs": {}}}, "compressors: simulated"),
        ({"compute_on_gpus": {"mod": "gemm"}}, "mode"),
        ({"link": {"a_us": 1, "gbps": 1, "follows_batch": "always"}}, "true or false"),
    ],
)
def test_a_mistyped_key_is_refused_with_its_cause(program, config, keys, cause):
    done = program.run("run", config(**keys), "--dry-run")
    assert done.returncode == 2 and cause in " ".join(done.stderr.split())


def test_a_link_follows_the_batch_only_on_gpus_and_only_with_a_shortest_pass(program, make_config):
    keys = {"workloads": [{"model": "bert_base", "comm_ratio": 1}], "compute_on_gpus": {"mode": "gemm"}}
    link = {"a_us": 500, "gbps": 4, "only_on_one_host": True}

    def needed(follows, *flags):
        config = make_config(link=link | {"follows_batch": follows}, min_backward="100ms", **keys)
        return program.json("run", config, "--dry-run", "--json", *flags)["needed_ns"]

    one_gpu = ("--device", "cuda", "--ranks", 1)
    assert needed(True) == needed(False) and needed(True, *one_gpu) < needed(False, *one_gpu) / 5
    done = program.run("run", make_config(link=link | {"follows_batch": True}, **keys), "--dry-run")
    assert done.returncode == 2 and "min_backward" in done.stderr


def test_one_rank_is_no_part_of_a_simulated_score(program):
    def score(ranks):
        flags = ("--model", "resnet50", "--batch", 32, "--cluster", "ethernet_10g", "--strategy", "ddp,single")
        return program.json("simulate", *flags, "--ranks", ranks, "--json")["verdict"]["scores"][0]["rows"][1]["change"]

    assert score("1,8,16") == score("8,16")
