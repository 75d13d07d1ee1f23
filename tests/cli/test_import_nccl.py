# SPDX-License-Identifier: Apache-2.0
"""From the logs of nccl-tests to a simulation, and the clusters that were made this way."""

import json
import re
import sys

import needs
import pytest
from processes import ROOT, result_of

sys.path[:0] = [str(ROOT / "reports"), str(ROOT / "tests/tracking")]

from mergewise_track.cli import main  # noqa: E402
from nccl_samples import FAILURE, head, log, time_of  # noqa: E402

MIB = 1 << 20
SIZES = (4096, MIB, 4 * MIB, 64 * MIB)
SHIPPED = {
    "h100_measured": ["h100_nccl_*"],
    "aws_p4d": ["eks_p4d.log"],
    "aws_p5": ["p5_*"],
    "a100_measured": ["superbench_*", "alcf_sophia_n2*"],
}


def points_of(text):
    return {
        (collective, int(ranks)): dict(json.loads(points))
        for collective, entries in re.findall(r"(?m)^(\w+):\n((?:  .*\n)+)", text)
        for ranks, points in re.findall(r"(?s)ranks: (\d+)\s+points: (.*?\]\])", entries)
    }


@pytest.fixture
def imported(tmp_path, capsys, monkeypatch):
    """Calls the command in this process, with a file for each text."""
    monkeypatch.chdir(tmp_path)

    def call(texts, *options):
        for index, text in enumerate(texts):
            (tmp_path / f"{index}.log").write_text(text)
        code = main(["import", "nccl-tests", *(f"{index}.log" for index in range(len(texts))), *map(str, options)])
        return (code, *capsys.readouterr())

    return call


@pytest.fixture
def simulate(program, tmp_path):
    def call(**keys):
        config = {"name": "s", "workloads": [{"model": "resnet18", "batch": 8}], "strategies": ["single"], **keys}
        (tmp_path / "s.yaml").write_text(json.dumps(config))
        done = program.run("simulate", tmp_path / "s.yaml", "--out", tmp_path / "out")
        assert done.returncode == 0, done.stderr
        return result_of(tmp_path / "out"), done

    return call


def test_a_simulation_takes_the_times_of_the_logs_and_marks_the_others(program, make_config, simulate, tmp_path):
    (tmp_path / "logs").mkdir()
    (tmp_path / "logs/a.log").write_text(log(sizes=SIZES) + log(2, "all_gather", sizes=SIZES))
    (tmp_path / "logs/b.log").write_text(log(3, "reduce_scatter", sizes=SIZES))
    done = program.run(
        "import", "nccl-tests", tmp_path / "logs", "-o", tmp_path / "my site.yaml", PYTHONPATH=str(ROOT / "reports")
    )
    assert done.returncode == 0 and "all_gather on any number of ranks but 4" in done.stderr, done.stderr
    make_config(tensors=[(4 * MIB, 1)])
    result, done = simulate(
        workloads=[{"file": "small.model.yaml"}],
        clusters=["my site.yaml"],
        ranks=[4, 2, 64],
        strategies=["single", "dear"],
    )
    cases = result["cases"]
    # With one tensor nothing overlaps. dear sends a reduce-scatter and an all-gather.
    profile = next(iter(result["profiles"].values()))
    bucket_ns = profile["bucket_latency_ns"] + 2 * 4 * MIB * profile.get("bucket_copy_ns_per_byte", 0)
    costs = [(case["predicted_ns"] - case["compute_alone_ns"] - bucket_ns) / (1e3 * time_of(4 * MIB)) for case in cases]
    assert costs[:2] == pytest.approx([1, 3 + 2]) and costs[2] < costs[0] < costs[4]
    assert [case["flags"] for case in cases] == [[]] * 2 + [["costs_scaled"]] * 4
    assert ["scaled" in part for part in done.stdout.split("Simulated: ")[1:]] == [False, True, True] * 2


def test_runs_count_by_their_median_and_an_all_gather_by_one_ranks_share(imported):
    code, out, err = imported([log(1), log(2), log(9), log(1, "all_gather", ranks=8)])
    assert code == 0 and points_of(out) == {
        ("all_reduce", 4): {4096: 40200, 4 * MIB: 244800},
        ("all_gather", 8): {512: 20100, MIB // 2: 122400},
    }
    assert "accelerator: h100\ngpus_per_node: 2\n" in out
    assert "2.log takes 9.0 times as long as 0.log" in err and "inside a node, so 2966 Gbit/s is assumed" in err


@pytest.mark.parametrize(
    ("ranks", "per_host", "share", "noted"),
    [(16, 8, 1, True), (32, 8, 1.5, True), (256, 8, 31 / 16, False), (2, 1, 1, False)],
)
def test_the_network_gets_what_must_have_crossed_it(imported, ranks, per_host, share, noted):
    text = log(ranks=ranks, per_host=per_host, sizes=SIZES)
    _, out, err = imported([text])
    # The samples take 1 us for 40960 bytes.
    assert float(re.search(r"network: .*gbps: ([\d.]+)}", out)[1]) == pytest.approx(8 * 40.96 * share, rel=1e-3)
    assert ("--network-gbps" in err) == noted
    assert "--network-gbps" not in imported([text], "--network-gbps", 400)[2]


@pytest.mark.parametrize("nodes", [[32], [4, 16, 32]])
@pytest.mark.parametrize("factor", [1.3, 2.6, 20])
def test_a_disturbed_row_or_run_does_not_move_the_network(imported, nodes, factor):
    def gbps(texts):
        return float(re.search(r"network: .*gbps: ([\d.]+)}", imported(texts)[1])[1])

    sizes = [MIB << power for power in range(6, 11)]
    *others, largest = (log(ranks=2 * count, sizes=sizes) for count in nodes)
    steady, slow = 8 * 40.96 * 31 / 16, log(factor, ranks=64, sizes=sizes)
    for size in sizes:
        row = largest.replace(f"{time_of(size):.2f}", f"{time_of(size, factor):.2f}")
        assert row != largest and gbps([*others, row]) == pytest.approx(steady, rel=1e-3)
    assert gbps([*(others or [largest]), slow]) == pytest.approx(steady, rel=0.04)


def test_an_all_to_all_gives_its_times_and_what_all_gpus_of_a_node_sent(imported, simulate):
    text = log(2, "alltoall", ranks=16, per_host=8, sizes=SIZES)
    code, out, _ = imported([text])
    assert code == 0 and points_of(out) == {("all_to_all", 16): {size: round(2e3 * time_of(size)) for size in SIZES}}
    # Each of 8 GPUs sends half of its 20480 bytes a microsecond to the other node.
    assert float(re.search(r"network: .*gbps: ([\d.]+)}", out)[1]) == pytest.approx(8 * 4 * 20.48, rel=1e-3)
    imported([text], "-o", "site.yaml")
    result, _ = simulate(clusters=["site.yaml"], ranks=[16], compressors=[{"int8": {"topology": "flat"}}])
    (profile,) = result["profiles"].values()
    assert dict(profile["all_to_all"]["points"])[4 * MIB] == pytest.approx(2e3 * time_of(4 * MIB))


def test_a_slow_row_does_not_raise_the_larger_sizes(imported):
    _, out, err = imported([log(sizes=SIZES).replace("20.10", "900.0")])
    assert list(points_of(out)["all_reduce", 4].values())[:2] == [45600, 45600] and "takes longer at 4 KiB" in err


@pytest.mark.parametrize(
    ("text", "why"),
    [
        (head() + FAILURE, "Test NCCL failure"),
        (log(9, "sendrecv"), "no strategy uses sendrecv"),
        (log(9, groups=2), "split into groups"),
        (log(9, ranks=1), "one rank"),
        (log(9, ranks=3), "different numbers"),
        (log(9, per_host=1), "--gpus-per-node 1"),
        (log(9).replace(": 0 OK", ": 1 FAILED"), "wrong values"),
        (re.sub("#  Rank.*\n", "", log(9)), "give --ranks"),
        (log(9).replace("   time", "cputime"), "no time on the GPU"),
        (re.sub(r"(?m)     0( |$)", r" N/A\1", log(9, "alltoall", named=False)), "all_gather or alltoall"),
    ],
    ids=range(10),
)
def test_a_run_that_does_not_describe_the_cluster_is_named_and_left_out(imported, text, why):
    code, out, err = imported([log(), text])
    assert code == 0 and points_of(out) == points_of(imported([log()])[1])
    assert re.search(f"left out 1.log: .*{why}", err)


@pytest.mark.parametrize(
    ("texts", "options", "said"),
    [
        ([log(), log(gpu="Tesla T4")], [], "different GPUs"),
        ([head() + FAILURE], [], "Test NCCL failure"),
        (["hello"], [], "no known kind"),
        ([], ["none.log"], "does not exist"),
        ([log(sizes=[8])], [], "1 MiB"),
        ([log()], ["-o", "0.log"], "the file to read"),
        ([log()], ["--ranks", "4"], "needs --gpus-per-node"),
        ([log()], ["-o", "a.yaml", "--name", "b"], "named as its file"),
    ],
    ids=range(8),
)
def test_what_gives_no_cluster_is_refused_in_one_sentence(imported, texts, options, said):
    code, out, err = imported(texts, *options)
    assert (code, out, err.count("\n")) == (2, "", 1) and said in err


def test_options_give_what_the_logs_lack(imported, simulate):
    bare = re.sub("#  Rank.*\n", "", log())
    _, _, err = imported([bare], "--ranks", 4, "--gpus-per-node", 4, "-o", "bare.yaml")
    assert "the file has no network, and at most 4 ranks" in err and "no built-in accelerator" in err
    assert "names no accelerator" in simulate(clusters=["bare.yaml"], ranks=[4])[1].stderr
    _, out, err = imported([bare], "--ranks", 4, "--gpus-per-node", 4, "--network-gbps", 25, "--accelerator", "a100")
    assert "gbps: 25}" in out and 'accelerator: "a100"' in out and "note" not in err


def test_a_cluster_brings_its_gpu_unless_the_config_gives_one(simulate, make_config):
    def gpus(key="accelerator", **keys):
        return {case["cluster"]: case[key] for case in simulate(ranks=[16], **keys)[0]["cases"]}

    clusters = ["h100_nvlink", "ethernet_10g", "aws_p4d", "aws_p5"]
    assert gpus(clusters=clusters) == dict(zip(clusters, ["h100", "v100", "a100_40gb", "h100"], strict=True))
    assert gpus(clusters=clusters, accelerators=["v100"]) == dict.fromkeys(clusters, "v100")
    make_config()
    assert gpus(
        "compression_modelled_on", workloads=[{"file": "small.model.yaml"}], clusters=clusters[2:], compressors=["topk"]
    ) == {"aws_p4d": "a100_40gb", "aws_p5": "h100"}


def test_the_shipped_clusters_cover_every_rank_count(simulate):
    cases = simulate(clusters=list(SHIPPED), ranks=[2, 8, 16, 80, 4096], strategies=["single", "dear"])[0]["cases"]
    assert {case["status"] for case in cases} == {"ok"}
    measured = {(case["cluster"], case["ranks"]) for case in cases[::2] if not case["flags"]}
    assert measured == {
        ("h100_measured", 8),
        ("h100_measured", 80),
        ("a100_measured", 8),
        ("a100_measured", 16),
        ("aws_p4d", 16),
        ("aws_p5", 16),
    }


@pytest.mark.parametrize("name", SHIPPED)
def test_the_shipped_clusters_have_the_times_of_their_logs(imported, name):
    logs = needs.reference_or_skip("nccl_tests/README.md") / "nccl_tests"
    made = points_of(imported([], *(file for pattern in SHIPPED[name] for file in logs.glob(pattern)))[1])
    assert made and made == points_of((ROOT / f"configs/clusters/{name}.yaml").read_text())


def test_the_manual_compares_the_formulas_with_the_measurements(simulate):
    rows = re.findall(
        r"(?m)^\| `(\w+)` \| `(\w+)`(?: at (\d+) Gbit/s)? \| `(\w+)` \| (\d+) \| (.*) \|$",
        (ROOT / "docs/validation.md").read_text(),
    )
    assert {row[0] for row in rows} == set(SHIPPED)
    for name, formula, gbps, collective, ranks, cells in rows:
        result, _ = simulate(clusters=[formula], ranks=[int(ranks)], **{"bandwidths_gbps": [int(gbps)]} if gbps else {})
        cost = next(iter(result["profiles"].values()))[collective]
        cost = cost.get("variants", {}).get("isolated", cost)
        points = points_of((ROOT / f"configs/clusters/{name}.yaml").read_text())[collective, int(ranks)]
        ratios = {
            round(size * (int(ranks) if collective == "all_gather" else 1) / MIB, 2): min(
                line["a_ns"] + line["b_ns_per_byte"] * size for line in cost.get("lines", [cost])
            )
            / ns
            for size, ns in points.items()
        }
        assert cells.split(" | ") == [f"{ratios[mib]:.2f}" if mib in ratios else "-" for mib in (1, 32, 1024)]


@pytest.mark.parametrize("fast", [2**16, 2**22, 2**26])
def test_a_fast_row_changes_neither_the_other_sizes_nor_the_rate(imported, fast):
    text = log(sizes=[2**power for power in range(10, 27, 2)])
    _, clean, _ = imported([text])
    _, out, err = imported([text.replace(f"{time_of(fast):.2f}", "5.00")])
    assert "is faster at" in err
    assert points_of(out)["all_reduce", 4] == pytest.approx(points_of(clean)["all_reduce", 4], rel=1e-3)
    assert re.findall(r"gbps: \d+", out) == re.findall(r"gbps: \d+", clean)


def without_mpi(place):
    """Returns a log of two hosts with two GPUs each, whose second process prints its devices at `place`."""
    lines = log(sizes=SIZES).splitlines(keepends=True)
    others = [line for line in lines if " on n02 " in line]
    own = [line for line in lines if line not in others]
    at = {"first": 0, "in the head": 1, "in the table": -4, "last": len(own), "never": 0}[place]
    return "".join(own[:at] + others * (place != "never") + own[at:])


@pytest.mark.parametrize("tests", [1, 3])
@pytest.mark.parametrize("place", ["first", "in the head", "in the table", "last"])
def test_the_devices_of_other_processes_count_wherever_they_stand(imported, place, tests):
    code, text, notes = imported([without_mpi(place) * tests])
    assert code == 0 and list(points_of(text)) == [("all_reduce", 4)] and "gpus_per_node: 2" in text, notes
    assert f"{tests} run" in notes and "left out" not in notes


def json_without_mpi():
    results = [
        {"size": size, "count": size // 4, "type": "float", "redop": "sum", "in_place": {"time": time_of(size)}}
        for size in SIZES
    ]
    return json.dumps(
        {
            "version": 4,
            "args": ["all_reduce_perf"],
            "env": ["NCCL_COMM_ID=n01:1", "SLURM_NTASKS=2"],
            "nccl_version": 23207,
            "config": {"ngpus": 2, "devices": [{"hostname": "n01", "device": 0}]},
            "results": results,
            "out_of_bounds": {"count": 0},
        }
    )


@pytest.mark.parametrize(
    "text, flags",
    [
        (log(sizes=SIZES).replace("n02", "n01"), ["--gpus-per-node", 2]),
        (json_without_mpi(), ["--gpus-per-node", 2]),
        (without_mpi("never"), ["--ranks", 4, "--gpus-per-node", 2]),
    ],
    ids=["one name", "json", "one process"],
)
def test_a_log_that_hides_its_other_hosts_needs_the_flag_that_it_names(imported, text, flags):
    code, _, error = imported([text])
    assert code == 2 and f"give {' and '.join(flags[::2])}" in " ".join(error.split())
    code, file, _ = imported([text], *flags)
    assert code == 0 and list(points_of(file)) == [("all_reduce", 4)] and "gpus_per_node: 2" in file
