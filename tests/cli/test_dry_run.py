# SPDX-License-Identifier: Apache-2.0
"""`run --dry-run`: what it predicts, what it rejects, and the configs `cluster` and `ci`."""

import json
import subprocess

import pytest
from needs import skip_or_fail
from processes import ROOT, result_of


@pytest.fixture(autouse=True)
def empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def dry(program, config, *arguments):
    return program.json("run", config, "--dry-run", "--format", "json", *arguments)


def test_it_lists_the_cases_that_a_run_measures_and_skips(program, make_config, tmp_path):
    config = make_config(
        strategies=["wfbp", "dear"], compressors=["none", "topk"], ranks=[1, 2], iterations={"block": 1, "max": 1}
    )
    predicted = dry(program, config)
    assert not (tmp_path / "out").exists()
    assert program.run("run", config).returncode == 0
    cases = [
        (case["ranks"], case["compressor"], case["strategy"], case["status"])
        for case in result_of(tmp_path / "out/small")["cases"]
    ]
    assert cases == [
        (group["ranks"], group["compressor"], strategy, status)
        for group in predicted["groups"]
        for key, status in [("strategies", "ok"), ("skipped", "skipped")]
        for strategy in group[key]
    ]
    assert predicted["cases"] == 6 and len(cases) == 8


def test_memory_counts_gradients_compression_gemms_and_every_nccl_setting(program, make_config):
    gradients = 44400
    groups = dry(program, make_config(compressors=["none", "topk"]))["groups"]
    assert [group["memory_bytes"] for group in groups] == [gradients, pytest.approx(5 * gradients, rel=0.01)]
    swept = dry(program, make_config(device="cuda", collective="nccl", nccl_sweep=[{"max_ctas": 1}, {"max_ctas": 2}]))
    padding = 3 * 2 * 16  # Each tensor may be a bucket with an aligned shard for each rank.
    assert (swept["memory_bytes"], swept["cases"]) == (3 * (gradients + padding), 15)
    small, large, timed = (
        dry(program, make_config(workloads=[{"model": "resnet18", "batch": batch}], compute={"mode": mode}))[
            "memory_bytes"
        ]
        for batch, mode in [(8, "gemm"), (64, "gemm"), (64, "timed")]
    )
    assert large > small > timed == 4 * 11689512


def test_it_fails_if_every_case_is_skipped(program, make_config):
    done = program.run("run", make_config(strategies=["dear"], compressors=["topk"]), "--dry-run")
    assert done.returncode == 2 and "would measure nothing" in done.stderr and "dear" in done.stderr
    assert "(skipped: dear)" in done.stdout and "valid" not in done.stdout


def test_memory_counts_the_largest_bucket_that_may_be_sent(program, make_config):
    def memory(strategy, *flags, **keys):
        config = make_config(tensors=[(8 << 20, 50.0)] * 8, strategies=[strategy], compressors=["topk"], **keys)
        return dry(program, config, *flags)["memory_bytes"]

    single = memory("single")
    assert memory("wfbp") < memory("ddp") < single
    assert memory("mergecomp", search="replay") == single, "a search begins with one bucket"
    assert memory("optimal") == single, "the network may turn out to have a long latency"
    assert memory("wfbp", "--strategy-command", "mine=false") == single


# Only the program sees these files, and nothing enforces the limit.
WITH_MEMORY_LIMIT = """mount -t tmpfs none /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir memory &&
echo "$0" | tee memory.max >memory/memory.limit_in_bytes && echo 0 | tee memory.current >memory/memory.usage_in_bytes &&
cd "$OLDPWD" && exec "$@"
"""


@pytest.mark.parametrize("strategy", ["wfbp", "single"])
def test_a_run_demands_the_memory_that_its_dry_run_prints(program, make_config, strategy):
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
        skip_or_fail("needs root and mount namespaces")
    config = make_config(
        tensors=[(1 << 20, 1.0)] * 8, strategies=[strategy], compressors=["topk"], iterations={"block": 1, "max": 1}
    )
    both_ranks = 2 * dry(program, config)["memory_bytes"]
    for limit, is_refused in [(both_ranks - 2, True), (both_ranks, False)]:
        command = ["unshare", "--mount", "sh", "-c", WITH_MEMORY_LIMIT, str(limit), program.path, "run", config]
        done = subprocess.run(
            command, env=program.environment(), capture_output=True, text=True, timeout=120, check=False
        )
        assert (done.returncode != 0, "are available" in done.stderr) == (is_refused, is_refused), done.stderr


def test_the_longest_time_is_the_budget_of_all_launches_or_none(program, make_config):
    config = make_config()
    assert (
        "Longest time: 6.0 min by the budget"
        in program.run("run", config, "--dry-run", "--budget", "2m", "--launches", 3).stdout
    )
    assert "Longest time: no limit" in program.run("run", config, "--dry-run").stdout
    unlimited = dry(program, config)
    assert unlimited["longest_ns"] is None
    assert unlimited["simulated_compute_ns"] == pytest.approx(5 * 10 * 2.7e6)


@pytest.mark.parametrize(
    ("keys", "said"),
    [
        ({"strategies": ["wfpb"]}, "did you mean 'wfbp'"),
        ({"workloads": [{"file": "missing.yaml"}]}, "missing.yaml"),
        ({"device": "cuda", "collective": "gloo"}, "expected nccl"),
        ({"compute": {"mode": "gemm"}}, "needs the shapes"),
        (
            {"workloads": [{"profile": str(ROOT / "configs/profiles/resnet50_10g.json")}], "strategies": ["dear"]},
            "reduce_scatter",
        ),
    ],
)
def test_what_would_end_a_run_ends_the_dry_run(program, make_config, keys, said):
    done = program.run("run", make_config(**keys), "--dry-run")
    assert (done.returncode, done.stdout) == (2, "") and said in done.stderr


def test_it_needs_neither_the_gpus_nor_the_interface_nor_the_ranks_of_the_job(program, make_config):
    done = program.run("run", "suite", "--dry-run", "--device", "cuda", "--interface", "ib77", "--compressor", "none")
    assert done.stdout.startswith("Device: cuda; collective library: NCCL\n"), done.stderr
    assert "it assumes 2: give yours with --ranks" in done.stderr
    assert dry(program, make_config(ranks=[4096]))["groups"][0]["ranks"] == 4096


def test_under_a_launcher_only_rank_0_prints_and_nobody_waits(program, make_config):
    config = make_config(ranks="all")
    first, second = (
        program.run("run", config, "--dry-run", "--format", "json", RANK=rank, WORLD_SIZE="6") for rank in "01"
    )
    assert json.loads(first.stdout)["config"]["ranks"] == [6]
    assert (second.returncode, second.stdout) == (0, "")


def test_cluster_has_five_models_on_all_gpus_within_minutes(program):
    found = dry(program, "cluster", "--ranks", 16)
    assert [group["workload"].split()[0] for group in found["groups"] if group["compressor"] == "int8"] == [
        *["resnet50", "inception_v3", "densenet121", "bert_base"] * 2,
        "gpt2",
    ]
    assert [group.get("requested_comm_ratio") for group in found["groups"]] == [1.5] * 12 + [None] * 15
    assert found["config"]["compute"].items() >= {"precision": "bf16", "priority": "own"}.items()
    on_cpus = dry(program, "cluster", "--device", "cpu", "--compressor", "none")
    assert on_cpus["config"]["compute"]["precision"] == "fp32"
    assert (found["config"]["device"], found["config"]["ranks"], found["cases"]) == ("cuda", [16], 216)
    assert found["longest_ns"] <= 20 * 60e9 and found["memory_bytes"] < 8.25 * 2**30
    done = program.run("run", "cluster")
    assert done.returncode == 2 and "no GPU can be used" in done.stderr


@pytest.mark.extended
def test_ci_calibrates_nothing_and_measures_the_plans_of_its_profile(program, tmp_path):
    program.run("run", "ci", "--budget", "2s")
    result = result_of(tmp_path / "out/ci")
    assert result["calibrations"] == [] and "link" not in result["config"]
    assert {case["strategy"]: len(case["plan"]["groups"]) for case in result["cases"]} == {
        "wfbp": 161,
        "single": 1,
        "ddp": 5,
        "mg_wfbp": 7,
        "optimal": 7,
    }


def test_gathered_messages_grow_with_any_number_of_ranks(program, make_config):
    config = make_config(
        tensors=[(440_000_000, 1)], compressors=["qsgd", "int8", "fp16"], device="gpu", collective="nccl"
    )
    few, many, most = (
        [group["memory_bytes"] for group in dry(program, config, "--ranks", ranks)["groups"]]
        for ranks in (16, 512, 65536)
    )
    # The calibration holds the messages of all its sizes, which add up to 1.8 times the largest.
    assert 1.8 < many[0] / (512 * 110e6) < 1.9 and few[1:] == many[1:] == most[1:]


def test_it_takes_the_costs_of_a_hierarchical_exchange_from_a_profile(program, make_config, tmp_path):
    line = {"model": "linear", "a_ns": 50000, "b_ns_per_byte": 1}
    (tmp_path / "p.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "m",
                "forward_ns": 1e6,
                "all_reduce": line,
                "compressors": {"int4": dict.fromkeys(("compress", "decompress", "rounds"), line)},
                "tensors": [{"name": "w", "bytes": 4096, "backward_ns": 1e5}],
            }
        )
    )
    assert dry(program, make_config(workloads=[{"profile": "p.json"}], compressors=["int4"]))["cases"] == 5


def test_gpus_keep_a_list_of_ranks(program, make_config):
    words = (make_config(ranks=[2, 4]), "--device", "cuda")
    for flags in ([], ["--ranks", 8]):
        assert dry(program, *words, *flags)["config"]["ranks"] == [2, 4]
    done = program.run("run", *words, "--ranks", 2, "--dry-run")
    assert done.returncode == 2 and "a case with 4 ranks, but there are 2" in done.stderr


def test_gpu_means_cuda_and_only_several_ranks_replace_the_link_of_one_gpu(program):
    alone, several = (dry(program, "one_gpu", "--device", "GPU", "--ranks", ranks)["config"] for ranks in (1, 4))
    assert alone["device"] == several["device"] == "cuda"
    assert alone["link"]["ranks"] == 8 and "link" not in several
