# SPDX-License-Identifier: Apache-2.0
"""`run` on named networks, where the running processes stand for more ranks."""

import csv
import io
import json
import re
from pathlib import Path
from typing import Any

import pytest
from page_text import page_of
from processes import ROOT, result_of

pytestmark = pytest.mark.gated

LAYERS, TENSOR_BYTES, LAYER_MS, FORWARD_MS, BATCH = 4, 65536, 2.0, 1.0, 2
COMPUTE_NS = 1e6 * (FORWARD_MS + LAYERS * LAYER_MS)


@pytest.fixture(autouse=True)
def in_its_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def ring(name: str = "ring", alpha_us: float = 100, gbps: float = 0.2) -> str:
    cluster = {
        "schema": "mergewise/cluster/1",
        "name": name,
        "description": "a ring",
        "source": "made up",
        "algorithm": "ring",
        "network": {"alpha_us": alpha_us, "gbps": gbps},
    }
    Path(f"{name}.yaml").write_text(json.dumps(cluster))
    return f"./{name}.yaml"


def ring_ns(ranks: int, alpha_us: float = 100, gbps: float = 0.2) -> float:
    """Returns the time of one all-reduce of all gradients."""
    return 2 * (ranks - 1) * (1e3 * alpha_us + 8 * LAYERS * TENSOR_BYTES / ranks / gbps)


@pytest.fixture
def job(make_config: Any) -> Any:
    def make(**keys: Any) -> Path:
        usual = {"strategies": ["single", "ddp", "wfbp"], "ranks": [1, 4, 32], "link": {"clusters": [ring()]}}
        return make_config(tensors=[(TENSOR_BYTES, LAYER_MS)] * LAYERS, **(usual | keys))

    return make


def succeed(program: Any, *arguments: object) -> str:
    done = program.run(*arguments, COLUMNS="200")
    assert done.returncode == 0, done.stderr
    return done.stdout


def rows_of(program: Any, *arguments: object) -> list[dict[str, str]]:
    return list(csv.DictReader(io.StringIO(succeed(program, *arguments, "--format", "csv"))))


def test_one_process_stands_for_each_number_of_ranks_and_says_so(program: Any, job: Any) -> None:
    screen = succeed(program, "run", job(), "-o", "out")
    assert "One process stands for up to 32 ranks." in screen
    assert re.search(r"^ranks +4 +32$", screen, re.MULTILINE) and re.search(r"^running +1 +1$", screen, re.MULTILINE)
    assert "32 ranks (1 running)" in succeed(program, "report", "out", "--format", "markdown")
    rows = rows_of(program, "report", "out")
    assert {(row["ranks"], row["running_ranks"], row["cluster"]) for row in rows} == {
        ("1", "1", ""),
        ("4", "1", "ring"),
        ("32", "1", "ring"),
    }
    for case in result_of(Path("out"))["cases"]:
        assert case["verified"]
        if case["strategy"] == "single":
            assert min(case["samples_ns"]) >= 0.97 * (COMPUTE_NS + ring_ns(case["ranks"]))


def test_the_figures_follow_from_the_steps(program: Any, job: Any) -> None:
    succeed(program, "run", job(), "-o", "out")
    rows = [row for row in rows_of(program, "report", "out") if "machine_bound" not in row["flags"]]
    base = next(float(row["step_ns"]) for row in rows if (row["ranks"], row["strategy"]) == ("1", "ddp"))
    assert len(rows) > 3
    for row in rows:
        ranks, step = int(row["ranks"]), float(row["step_ns"])
        assert float(row["efficiency_fraction"]) == pytest.approx(base / step)
        assert float(row["speedup"]) == pytest.approx(ranks * base / step)
        assert float(row["samples_per_s"]) == pytest.approx(ranks * BATCH * 1e9 / step)
        assert float(row["speedup_low"]) <= float(row["speedup"]) <= float(row["speedup_high"])


def test_a_run_without_one_rank_has_only_a_throughput(program: Any, job: Any) -> None:
    screen = succeed(program, "run", job(ranks=[4, 8], strategies=["single"]), "-o", "out")
    assert "efficiency, %" not in screen
    for row in rows_of(program, "report", "out"):
        assert not row["efficiency_fraction"] and not row["speedup"] and float(row["samples_per_s_low"]) > 0


def test_a_config_with_only_compressors_gets_an_uncompressed_base(program: Any, job: Any) -> None:
    succeed(program, "run", job(ranks=[1, 4], strategies=["single"], compressors=["fp16"]), "-o", "out")
    rows = rows_of(program, "report", "out")
    assert [(row["ranks"], row["strategy"]) for row in rows if row["compressor"] == "none"] == [("1", "ddp")]
    assert all(row["efficiency_low_fraction"] for row in rows)


def test_a_simulation_predicts_the_named_networks(program: Any, job: Any) -> None:
    succeed(program, "simulate", job(strategies=["single"]), "-o", "out")
    for row in rows_of(program, "report", "out"):
        step = COMPUTE_NS + ring_ns(int(row["ranks"]))
        assert float(row["step_ns"]) == pytest.approx(step, rel=0.01)
        assert float(row["efficiency_fraction"]) == pytest.approx(COMPUTE_NS / step, rel=0.01)


def test_a_simulation_of_scaling_has_advice_only_for_a_framework(program: Any) -> None:
    words = ("simulate", "scaling", "--model", "resnet18", "--compressor", "none")
    succeed(program, *words, "-o", "out")
    assert [file.name for file in Path("out").iterdir()] == ["result.json"]
    assert result_of(Path("out"))["advice"]["settings"] == []
    page = page_of(Path("out/result.json"))
    assert "no advice" not in page and page.index("against DDP's default") < page.index("Timeline of one step")
    succeed(program, *words, "--framework", "pytorch", "-o", "asked")
    assert result_of(Path("asked"))["advice"]["settings"]


def test_a_diagnosis_keeps_a_file_that_has_the_name_of_its_own(program: Any, job: Any) -> None:
    succeed(program, "simulate", job(), "-o", "out")
    Path("mine").mkdir()
    for name in ("diagnosed.json", "diagnosed.report.html"):
        Path("mine", name).write_text("my own")
    for _ in range(2):
        succeed(program, "diagnose", "out/result.json", "-o", "mine")
    assert [file.read_text() for file in Path("mine").glob("*-2*")] == ["my own"] * 2


def test_a_network_that_the_machine_cannot_match_states_only_lower_ends(program: Any, make_config: Any) -> None:
    link = {"clusters": [ring(alpha_us=0.01, gbps=100_000)]}
    config = make_config(tensors=[(16 << 20, 0.5)], strategies=["single", "ddp"], ranks=[1, 8], link=link)
    Path("meeting").mkdir()
    words = ("run", config, "-o", "out", "--world-size", 2, "--rendezvous", "file:meeting")
    ranks = [program.start(*words, "--rank", rank) for rank in range(2)]
    (screen, errors), _ = (rank.communicate(timeout=120) for rank in ranks)
    assert [rank.returncode for rank in ranks] == [0, 0], errors
    for row in rows_of(program, "report", "out"):
        if row["ranks"] == "8":
            assert row["running_ranks"] == "2" and "machine_bound" in row["flags"] and not row["place"]
            assert not row["efficiency_fraction"] and not row["speedup"] and not row["samples_per_s"]
            assert float(row["efficiency_low_fraction"]) > 0
    assert re.search(r"^single +>\d+", screen, re.MULTILINE)


def test_flags_name_networks_as_in_a_simulation(program: Any, job: Any) -> None:
    flags = ("--network-gbps", "0.5,1", "--network-latency-us", "10,50", "--ranks", "1,4", "--strategy", "single")
    succeed(program, "run", job(), *flags, "-o", "out")
    networks = [(row["network_gbps"], row["network_latency_us"]) for row in rows_of(program, "report", "out")]
    assert sorted(networks) == [("", ""), ("0.5", "10"), ("0.5", "50"), ("1", "10"), ("1", "50")]


def test_a_baseline_adds_a_change_and_leaves_the_verdict(program: Any, job: Any) -> None:
    screen = succeed(program, "run", job(), "--baseline", "single", "-o", "out")
    assert "The step of each strategy against single" in screen
    assert "vs-single" in screen and "against DDP's default" in screen
    plain, added = (rows_of(program, "report", "out", *flags) for flags in ((), ("--baseline", "single")))
    assert [row["change_fraction"] for row in plain] == [row["change_fraction"] for row in added]
    steps = {(row["ranks"], row["strategy"]): float(row["step_ns"]) for row in added}
    compared = [row for row in added if row["ranks"] != "1" and row["versus_fraction"]]
    assert compared and not any(row["versus_fraction"] for row in plain)
    for row in compared:
        change = float(row["step_ns"]) / steps[row["ranks"], "single"] - 1
        assert float(row["versus_fraction"]) == pytest.approx(change)


def test_a_repetition_needs_no_cluster_file(program: Any, job: Any) -> None:
    succeed(program, "run", job(strategies=["single"]), "-o", "out")
    Path("ring.yaml").unlink()
    succeed(program, "run", "out/result.json", "-o", "again")
    first, again = (result_of(Path(out)) for out in ("out", "again"))
    assert first["setup"]["link_costs"] == again["setup"]["link_costs"]
    assert [case["predicted_ns"] for case in first["cases"]] == pytest.approx(
        [case["predicted_ns"] for case in again["cases"]], rel=0.02
    )


def test_resuming_keeps_finished_sets_and_refuses_other_costs(program: Any, job: Any) -> None:
    config = job(strategies=["single"])
    succeed(program, "run", config, "-o", "out")
    cases = result_of(Path("out"))["cases"]
    succeed(program, "run", config, "-o", "out", "--resume")
    assert result_of(Path("out"))["cases"] == cases
    ring(alpha_us=200)
    done = program.run("run", config, "-o", "out", "--resume")
    assert done.returncode == 2 and "named networks" in done.stderr


@pytest.mark.slow
def test_launches_are_pooled_for_each_network(program: Any, job: Any) -> None:
    link = {"clusters": [ring()], "network_latency_us": [100, 1000]}
    succeed(program, "run", job(strategies=["single"], ranks=[1, 8], link=link), "--launches", 3, "-o", "out")
    rows = [row for row in rows_of(program, "rank", "out") if row["ranks"] == "8"]
    assert sorted((row["network_latency_us"], row["launches"]) for row in rows) == [("100", "3"), ("1000", "3")]
    for row in rows:
        assert float(row["step_ns"]) >= 0.97 * (COMPUTE_NS + ring_ns(8, float(row["network_latency_us"])))
        assert float(row["speedup_low"]) <= float(row["speedup"]) <= float(row["speedup_high"])


def test_the_real_link_measures_only_ranks_that_run(program: Any, job: Any) -> None:
    succeed(program, "run", job(strategies=["single"]), "--link", "real", "--ranks", "1,2", "-o", "out")
    rows = rows_of(program, "report", "out")
    assert [(row["ranks"], row["running_ranks"], row["cluster"]) for row in rows] == [("1", "1", ""), ("2", "2", "")]
    assert all(row["efficiency_fraction"] and "link_emulated" not in row["flags"] for row in rows)


@pytest.mark.parametrize(
    ("keys", "flags", "cause"),
    [
        ({"link": {"a_us": 5, "gbps": 1, "clusters": ["ethernet_1g"]}}, (), "the keys of one form"),
        ({"workloads": [{"model": "resnet18", "comm_ratio": 1}]}, (), "`comm_ratio`"),
        ({}, ("--link", "real"), "one process has no network"),
        ({}, ("--link", "5,1"), "would start a process for each"),
        ({}, ("--link", "5,1", "--cluster", "ethernet_1g"), "--link does not go with --cluster"),
        ({}, ("--baseline", "dear"), "no case has that strategy"),
        ({}, ("--cluster", "nowhere"), "unknown cluster"),
    ],
)
def test_what_cannot_be_measured_is_refused_at_once(
    program: Any, job: Any, keys: dict[str, Any], flags: tuple[str, ...], cause: str
) -> None:
    done = program.run("run", job(**keys), *flags, "-o", "out")
    assert done.returncode == 2 and cause in done.stderr, done.stderr
    assert not Path("out/result.json").exists()


def test_the_built_in_config_has_a_batch_for_each_device(program: Any) -> None:
    on_cpus = succeed(program, "run", "scaling", "--dry-run")
    assert "densenet121, batch 1," in on_cpus and "Processes:    1, for up to 64 ranks" in on_cpus
    on_gpus = succeed(program, "run", "scaling", "--device", "cuda", "--dry-run")
    assert "densenet121, batch 256," in on_gpus and "ethernet_2_5g" in on_gpus


def test_a_users_rule_gets_the_predicted_time_of_its_candidates(program: Any) -> None:
    manual = (ROOT / "docs/experiments.md").read_text()
    Path("my_search.py").write_text(re.findall(r"```python\n(.*?)```", manual, re.DOTALL)[1])
    words = ("plan", "--model", "resnet18", "--batch", 32, "--cluster", "ethernet_10g", "--ranks", 16, "--json")
    path = f"{program.path.parent}:{program.environment()['PATH']}"
    done = program.run(*words, "--strategy-command", "search=python3 my_search.py", PATH=path)
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)
    assert 2 <= len(found["groups"]) <= 8
    assert found["iteration_ns"] < program.json(*words, "--strategy", "single")["iteration_ns"]
