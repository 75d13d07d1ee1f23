# SPDX-License-Identifier: Apache-2.0
"""The screen, Markdown and the page describe what was measured, and agree with each other."""

import json
import lzma
import os
import re
import signal
import time
from pathlib import Path
from typing import Any

import pytest
from page_text import page_of
from processes import ROOT, end, lines_until, ranks_of, result_of

pytestmark = pytest.mark.gated

CLUSTER = ("--gpu", "a100", "--nodes", 4, "--gpus-per-node", 2, "--network-gbps", 25)


@pytest.fixture(autouse=True)
def in_its_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def words(text: str) -> str:
    return " ".join(text.split())


def stored(name: str) -> dict[str, Any]:
    return json.loads(lzma.decompress((ROOT / f"tests/golden/screens/{name}.json.xz").read_bytes()))["result.json"]


def pinned_config(ns_per_byte: float, **keys: Any) -> Path:
    """Writes a config whose link takes 200 ns for a byte, and whose profile assumes `ns_per_byte`."""
    cost = {"model": "linear", "a_ns": 1e6, "b_ns_per_byte": ns_per_byte}
    tensors = [{"name": f"w{index}", "bytes": 160_000, "backward_ns": 5e7} for index in range(4)]
    profile = {"schema": "mergewise/profile/1", "name": "net", "ranks": 2, "forward_ns": 1e7, "tensors": tensors}
    Path("net.json").write_text(json.dumps(profile | {"all_reduce": cost, "all_gather": cost}))
    config = {
        "name": "site",
        "workloads": [{"profile": "net.json"}],
        "strategies": ["single", "wfbp", "ddp"],
        "ranks": [2],
        "link": {"a_us": 1000, "gbps": 0.04},
        "iterations": {"block": 1, "max": 3},
    }
    Path("site.yaml").write_text(json.dumps(config | keys))
    return Path("site.yaml")


def test_a_pause_in_a_timed_step_does_not_change_the_hidden_share(program: Any) -> None:
    process = program.start("run", pinned_config(200, iterations={"block": 1, "max": 6}), "-o", "out")
    lines_until(process, "measuring")
    rank = ranks_of(process.pid)[1]
    time.sleep(0.15)
    os.kill(rank, signal.SIGSTOP)
    time.sleep(0.6)
    os.kill(rank, signal.SIGCONT)
    assert end(process, 120)[0] == 0
    result = result_of(Path("out"))
    assert max(max(case["samples_ns"]) - min(case["samples_ns"]) for case in result["cases"]) > 3e8
    for row, case in zip(result["verdict"]["rows"], result["cases"], strict=True):
        parts = case["predicted_parts"]
        is_right = row["hidden"] == pytest.approx(1 - parts["exposed_ns"] / parts["busy_ns"], abs=0.15)
        assert is_right or "machine_bound" in row["flags"]
        assert row["hidden_low"] <= row["hidden"] <= row["hidden_high"]


def test_a_run_on_another_link_than_its_profiles_has_its_own_ratio(program: Any) -> None:
    done = program.run("run", pinned_config(10), "-o", "out")
    assert done.returncode == 0, done.stderr
    # The link cannot be faster than it is emulated, by which sending takes 129 ms of 200.
    assert float(re.search(r"Sending takes ([\d.]+) times", done.stdout)[1]) >= 0.64
    assert "The plans assume stored costs" in done.stdout and "too fast" not in done.stdout
    assert "Plans assume other costs of collectives" in page_of(Path("out/result.json"))
    assert "other_link_costs" in program.run("report", "out", "--format", "csv").stdout


def test_a_bound_that_the_run_has_beaten_is_shown_nowhere(program: Any) -> None:
    done = program.run("run", pinned_config(20_000), "-o", "out", "-v")
    assert done.returncode == 0, done.stderr
    result = result_of(Path("out"))
    assert result["cases"][0]["bound_ns"] > 1e10 and result["verdict"]["rankings"][0]["bound_ns"] is None
    assert "Bound:" not in done.stdout
    # An earlier build has stored that bound.
    result["verdict"]["rankings"][0] |= {
        "bound_ns": 0.99 * max(case["summary"]["median_ns"] for case in result["cases"])
    }
    Path("older.json").write_text(json.dumps(result))
    assert "bound of fp32" not in page_of(Path("older.json"))


def test_a_job_beside_a_skipped_one_has_the_same_changes_everywhere(program: Any) -> None:
    result = stored("cluster")
    Path("result.json").write_text(json.dumps(result))
    screen = program.run("report", "result.json", "--format", "summary").stdout
    markdown = program.run("report", "result.json", "--format", "markdown").stdout
    page = page_of(Path("result.json")).replace("\u2212", "-")
    on_screen = re.findall(r"(?m)^\w.*? ([-+]\d+\.\d) % ", screen.partition("Verdict")[0])
    in_markdown = re.findall(r"\| ([-+]\d+\.\d) % \|", markdown)
    ranking = page.partition("Ranking:")[2].partition("A negative change is faster")[0]
    on_page = re.findall(r"s ([-+]?\d+\.\d) % (?!predicted)", ranking)
    assert len(on_screen) > 10 and on_screen == in_markdown
    assert list(map(float, on_page)) == list(map(float, on_screen))


def test_the_table_of_models_has_the_step_without_communication_and_the_ratio(program: Any) -> None:
    result = stored("papers")
    Path("result.json").write_text(json.dumps(result))
    first = result["cases"][0]
    alone, ratio = f"{first['compute_alone_ns'] / 1e6:.1f}", f"{first['workload']['comm_ratio']:.2f}"
    screen = program.run("report", "result.json", "--format", "summary").stdout
    assert re.search(rf"(?m)^no communication +{alone} .*\nratio +{ratio} ", screen)
    markdown = program.run("report", "result.json", "--format", "markdown").stdout
    assert re.search(rf"\| no communication \|  \| {alone} ms .*\n\| ratio \|  \| {ratio} ", markdown)
    page = page_of(Path("result.json"))
    assert re.search(rf"no communication {alone} ms .*? ratio {ratio} ", page)
    assert all("topk means density=0.001" in text.replace("`", "") for text in (screen, markdown, page))
    opening = page.partition("Ranking:")[0]
    assert all(name in opening for name in ("MG-WFBP", "OMGS-SGD", "MergeComp"))
    assert "With topk, which is lossy" in Path("result.html").read_text().partition("Step time, and hidden share")[0]
    assert opening.count("The score is the geometric mean") == 1


def test_a_winner_has_its_range_and_its_loss(program: Any) -> None:
    config = {
        "name": "two",
        "workloads": [{"model": "googlenet_noaux", "batch": 32}, {"model": "densenet121", "batch": 96}],
        "strategies": ["ddp", {"ddp": {"cap_bytes": "2MiB"}}],
        "ranks": [2],
        "link": {"a_us": 1500, "gbps": 1.6},
    }
    Path("two.yaml").write_text(json.dumps(config))
    done = program.run("simulate", "two.yaml", "-o", "out")
    rankings = result_of(Path("out"))["verdict"]["rankings"]
    loss, gain = (next(row["change"]["value"] for row in job["rows"] if row["change"]) for job in rankings)
    assert gain < -loss < -0.01
    for text in (words(done.stdout), page_of(Path("out/result.json"))):
        assert f"{-100 * gain:.0f} % against DDP's default on densenet121" in text
        assert "slower on googlenet_noaux." in text


def test_a_predicted_ranking_marks_slowed_compute_and_further_options(program: Any) -> None:
    done = program.run("simulate", "standard", "--model", "resnet50", *CLUSTER, "--arithmetic", "bf16", "-o", "out")
    screen = words(done.stdout)
    assert re.search(r"resnet50 in bf16 64 [\d.]+ [\d.]+ \d+ %\*", screen) and "so it hides more" in screen
    (mark,) = map(re.escape, re.findall(r"(\[\d\]) has switches", done.stdout))
    assert re.search(rf"(?m)^fsdp param_dtype=bf16  .*{mark}", done.stdout)
    assert not re.search(rf"(?m)^optimal .*{mark}", done.stdout)
    switches = "prefetch=all reduce_scatter_buffers=all reshard_after_forward=false"
    for form in ("table", "markdown"):
        assert switches in words(program.run("report", "out", "--format", form).stdout)
    assert switches in page_of(Path("out/result.json"))


def test_simulate_predicts_the_cases_of_the_run(program: Any) -> None:
    done = program.run("simulate", "papers", "-o", "out")
    assert done.returncode == 0 and len(done.stdout.splitlines()) < 70 and "int8" not in done.stdout
    groups = program.json("run", "papers", "--dry-run", "--json")["groups"]
    measured = [(group["compressor"], strategy) for group in groups for strategy in group["strategies"]]
    assert [(case["compressor"], case["strategy"]) for case in result_of(Path("out"))["cases"]] == measured
    assert "predicted step in ms, and its hidden share" in done.stdout and "no communication" in done.stdout
    chosen = program.json("simulate", "papers", "--strategy", "omgs", "--compressor", "none", "--json", "-o", "other")
    assert {(case["compressor"], case["strategy"]) for case in chosen["cases"]} == {("none", "omgs")}


def test_a_verdict_names_its_cluster_and_the_hook_once(program: Any) -> None:
    screen = words(program.run("simulate", "papers", "--model", "resnet50", *CLUSTER, "-o", "out").stdout)
    assert screen.count("8 ranks of a100") == screen.count("PyTorch's 16-bit hook") == 1
