# SPDX-License-Identifier: Apache-2.0
"""`calibrate` writes a cluster file, `run` extends it and says so, and `check` compares hosts with it."""

import csv
import io
import json
import os
import signal
import subprocess
from pathlib import Path
from typing import Any

import pytest
from needs import skip_or_fail
from page_text import page_of
from processes import ROOT, end, lines_until, result_of
from schemas import validator

BRIEFLY = ("--largest", "2MiB", "--variants", "back_to_back", "--collectives", "all_reduce,all_gather")
# Rank 0 prints to a file, and the host of rank 1 may have another rate.
ON_HOST = """
export SLURMD_NODENAME=n$((RANK / {each}))
if [ $RANK = 1 ]; then tc qdisc change dev eth0 root tbf rate {mbit}mbit burst 131072 latency 50ms; fi
if [ $RANK = 0 ]; then exec "$@" >printed 2>errors; else exec "$@"; fi
"""


@pytest.fixture(autouse=True)
def in_its_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def succeed(program: Any, *arguments: object) -> str:
    done = program.run(*arguments, COLUMNS="400")
    assert done.returncode == 0, done.stderr
    return str(done.stdout)


def on_hosts(program: Any, hosts: int, *arguments: object, each: int = 1, mbit_of_n1: int = 100) -> tuple[int, str]:
    if os.geteuid() != 0 or subprocess.run(["unshare", "--net", "true"], capture_output=True, check=False).returncode:
        skip_or_fail("needs root and network namespaces")
    launcher = [ROOT / "ci/cluster.sh", "--ranks-per-host", each, hosts, "100mbit", "--"]
    command = [*launcher, "sh", "-c", ON_HOST.format(each=each, mbit=mbit_of_n1), "sh", program.path, *arguments]
    done = subprocess.run(
        list(map(str, command)), capture_output=True, timeout=180, check=False, env=program.environment(COLUMNS="400")
    )
    return done.returncode, Path("printed").read_text() or Path("errors").read_text()


def write_measured_on(ranks: int, **keys: float) -> str:
    points = [[1 << power, 2e5 + 1.3 * (1 << power)] for power in range(2, 27, 2)]
    cluster = {"network": {"alpha_us": 30, "gbps": 10}, "all_reduce": [{"ranks": ranks, "points": points}]}
    Path("lab.yaml").write_text(json.dumps(cluster | keys))
    return "./lab.yaml"


@pytest.mark.parametrize("command", ["run", "simulate"])
def test_every_output_says_from_which_ranks_a_network_is_extended(program: Any, make_config: Any, command: str) -> None:
    config = make_config(strategies=["single"], ranks=[6, 96], link={"clusters": [write_measured_on(6)]})
    said = "The network of lab was measured on 6 ranks. Its times for 96 ranks are estimates from those"
    assert said in succeed(program, command, config, "-o", "out")
    result = result_of(Path("out"))
    assert [(case["ranks"], "costs_scaled" in case["flags"]) for case in result["cases"]] == [(6, False), (96, True)]
    for form in ("table", "markdown"):
        assert said in succeed(program, "report", "out", "--format", form)
    rows = csv.DictReader(io.StringIO(succeed(program, "report", "out", "--format", "csv")))
    assert [row["network_measured_ranks"] for row in rows] == ["6", "6"]
    assert said in page_of(Path("out/result.json"))


@pytest.mark.parametrize("command", ["run", "simulate"])
def test_every_output_repeats_that_the_calibration_was_noisy(program: Any, make_config: Any, command: str) -> None:
    config = make_config(strategies=["single"], ranks=[6], link={"clusters": [write_measured_on(6, noise=0.35)]})
    said = "The times of lab varied by 35 % in its calibration"
    assert said in succeed(program, command, config, "-o", "out")
    assert said in page_of(Path("out/result.json"))
    validator("result").validate(result_of(Path("out")))
    if command == "run":
        assert said in succeed(program, "run", "out/result.json", "-o", "second")
    else:
        advice = ("--model", "resnet18", "--gpu", "a100", "--ranks", 6)
        assert said in succeed(program, "simulate", *advice, "--cluster", write_measured_on(6, noise=0.35))


def test_one_slow_size_of_a_file_does_not_slow_the_larger_ones(program: Any, make_config: Any) -> None:
    points = [[1 << power, 1e7 if power == 5 else 1e5 + (1 << power)] for power in range(2, 22)]
    Path("lab.yaml").write_text(json.dumps({"all_reduce": [{"ranks": 2, "points": points}]}))
    config = make_config(tensors=[(1 << 18, 1)], strategies=["single"], ranks=[2], link={"clusters": ["./lab.yaml"]})
    (case,) = program.json("simulate", config, "--json")["cases"]
    assert case["predicted_parts"]["busy_ns"] == pytest.approx(1e5 + (1 << 18))


def test_a_repetition_is_still_an_estimate(program: Any, make_config: Any) -> None:
    config = make_config(strategies=["single"], ranks=[6, 96], link={"clusters": [write_measured_on(6)]})
    succeed(program, "run", config, "-o", "first")
    Path("lab.yaml").unlink()
    assert "Its times for 96 ranks are estimates" in succeed(program, "run", "first/result.json", "-o", "second")
    assert ["costs_scaled" in case["flags"] for case in result_of(Path("second"))["cases"]] == [False, True]


@pytest.mark.gated
def test_one_host_gives_a_file_without_a_network(program: Any, make_config: Any) -> None:
    printed = succeed(program, "calibrate", *BRIEFLY, "--budget", "6s", "-o", "lab.json")
    assert "Cluster: lab.cluster.yaml: 1 host of 2 ranks" in printed
    validator("calibration").validate(json.loads(Path("lab.calibration.json").read_text()))
    job = ("simulate", make_config(strategies=["single"]), "--cluster", "./lab.cluster.yaml")
    succeed(program, *job, "--ranks", 2)
    refused = program.run(*job, "--ranks", 64, COLUMNS="400")
    assert refused.returncode == 2
    assert "so it has no 64 ranks: measure two hosts, or give it a `network`" in refused.stderr

    assert "largest error" not in printed

    finished = Path("lab.cluster.yaml").read_text()
    stopped = program.start("calibrate", "--ranks", 2, "--largest", "2MiB", "--budget", "5m", "-o", "lab.json")
    lines_until(stopped, "all_gather")
    stopped.send_signal(signal.SIGTERM)
    assert end(stopped, 60)[0] == 3
    assert Path("lab.cluster.yaml").read_text() == finished

    emulated = succeed(program, "calibrate", *BRIEFLY, "--budget", "1s", "--link", "10,10", "-o", "lab.json")
    assert "Cluster: none, since the link is emulated" in emulated
    assert not Path("lab.cluster.yaml").exists()
    assert len(list(Path().glob("lab.cluster-*.yaml"))) == 1


def test_a_flat_ring_goes_through_all_ranks(program: Any, make_config: Any) -> None:
    links = {"network": {"alpha_us": 100, "gbps": 1}, "node": {"alpha_us": 10, "gbps": 100}}
    Path("flat.yaml").write_text(json.dumps({"gpus_per_node": 4, "algorithm": "flat_ring", **links}))
    config = make_config(tensors=[(1 << 20, 1)], strategies=["single"], ranks=[16], link={"clusters": ["./flat.yaml"]})
    (case,) = program.json("simulate", config, "--json")["cases"]
    assert case["predicted_parts"]["busy_ns"] == pytest.approx(2 * 15 * (100e3 + 8 * (1 << 20) / 16))


def test_a_file_of_other_hosts_is_refused_before_anything_is_measured(program: Any) -> None:
    Path("node.yaml").write_text(json.dumps({"gpus_per_node": 4, "node": {"gbps": 100}}))
    done = program.run("check", "--ranks", 2, "--cluster", "./node.yaml", COLUMNS="400")
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.count("describes 4 ranks on each host, but these hosts have 2") == 1


def test_a_network_is_not_passed_by_a_forgotten_launcher(program: Any) -> None:
    done = program.run("check", "--cluster", "ethernet_10g", COLUMNS="400")
    assert (done.returncode, done.stdout) == (2, "")
    assert "start the check with a launcher" in done.stderr
    launched = ("--rank", 0, "--world-size", 1, "--rendezvous", "file:.")
    assert "Note: one host does not test" in succeed(program, "check", "--cluster", "ethernet_10g", *launched)


@pytest.mark.extended
def test_a_slow_host_is_named_without_a_file(program: Any) -> None:
    code, printed = on_hosts(program, 4, "check", mbit_of_n1=70)
    assert code == 3
    assert "Fix: n1 reaches " in printed
    assert printed.count(" of the best pair's bus bandwidth") == 1


@pytest.mark.extended
def test_a_far_slower_network_gets_only_small_buffers(program: Any) -> None:
    code, printed = on_hosts(program, 2, "check", "--cluster", "infiniband_100g", "--budget", "10s", "--json")
    record = json.loads(printed)
    assert code == 3
    assert [one["hosts"] for one in record["findings"] if one["kind"] == "below_cluster"] == [["n0", "n1"]]
    assert max(row["bytes"] for row in record["bandwidths"]) <= 4 << 20


@pytest.mark.extended
def test_a_host_that_is_slower_than_the_calibration_is_blamed_alone(program: Any) -> None:
    code, printed = on_hosts(program, 3, "calibrate", *BRIEFLY, "--budget", "20s", "-o", "lab.json")
    assert code == 0
    assert "3 hosts of 1 rank, bus bandwidth 0.01" in printed
    code, printed = on_hosts(program, 3, "check", "--cluster", "./lab.cluster.yaml", "--json", mbit_of_n1=60)
    record = json.loads(printed)
    validator("check").validate(record)
    assert code == 3
    assert [one["hosts"] for one in record["findings"] if one["kind"] in ("slow_host", "below_cluster")] == [["n1"]]
    assert [len(row["hosts"]) for row in record["bandwidths"]] == [2, 2, 2, 2, 3]


@pytest.mark.extended
def test_hosts_of_several_ranks_get_a_node_and_a_test_of_every_rank(program: Any) -> None:
    assert on_hosts(program, 2, "calibrate", *BRIEFLY, "--budget", "20s", "-o", "lab.json", each=2)[0] == 0
    text = Path("lab.cluster.yaml").read_text()
    for part in ("gpus_per_node: 2", "\nnetwork: {", "\nnode: {", "- ranks: 2", "- ranks: 4", "algorithm: flat_ring"):
        assert part in text
    record = json.loads(on_hosts(program, 2, "check", "--cluster", "./lab.cluster.yaml", "--json", each=2)[1])
    assert sorted((row["rank"], row["peer"]) for row in record["adapters"]) == [(0, 2), (1, 3), (2, 0), (3, 1)]
    assert [row["hosts"] for row in record["bandwidths"]] == [["n0", "n1"], ["n0"], ["n1"], *[["n0", "n1"]] * 2]
    code, printed = on_hosts(program, 2, "check", "--cluster", "./lab.cluster.yaml")
    assert code == 2
    assert "describes 2 ranks on each host, but these hosts have 1" in printed
