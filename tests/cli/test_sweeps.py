# SPDX-License-Identifier: Apache-2.0
"""Lists of options and of latencies, and the figures and tables that come of them."""

import csv
import json
import re
import subprocess
from pathlib import Path

import pytest
from mergewise_report.option_sweeps import option_sweeps
from mergewise_report.results import load
from processes import ROOT

pytestmark = pytest.mark.gated

MIB = 2**20
CAPS = {"ddp": {"cap_bytes": ["1MiB", "4MiB", "25MiB", "100MiB"]}}


@pytest.fixture
def simulate(program, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(*strategies, **keys):
        Path("c.json").write_text(
            json.dumps(
                {
                    "name": "c",
                    "workloads": [{"model": "resnet50", "batch": 32}],
                    "clusters": ["ethernet_10g"],
                    "ranks": [8],
                    "strategies": strategies,
                    **keys,
                }
            )
        )
        return program.run("simulate", "c.json", "-o", "out")

    return run


def rows_of(program, out="out"):
    assert program.run("report", "export", f"{out}/result.json", "--csv").returncode == 0
    return list(csv.DictReader(Path(out, "export/cases.csv").read_text().splitlines()))


def test_a_list_means_its_entries_and_gives_one_curve(simulate, program):
    simulate("ddp", *({"ddp": {"cap_bytes": cap}} for cap in CAPS["ddp"]["cap_bytes"]), "single")
    written_out = load("out/result.json")
    assert simulate("ddp", CAPS, "single").returncode == 0
    assert load("out/result.json").cases == written_out.cases
    (sweep,) = option_sweeps(written_out)
    assert [(point.value, point.ns) for point in sweep.curves["ddp"]] == [
        (cap, case.predicted_ns) for cap, case in zip((1, 4, 25, 100), written_out.cases[1:5], strict=True)
    ]
    assert list(sweep.others) == ["DDP's default", "single"]
    program.run("report", "out/result.json")
    assert "ddp by bucket_cap_mb" in Path("out/report.html").read_text()
    done = program.run("report", "export", "out/result.json", "--paper", "--svg")
    figures = [file.read_text() for file in Path("out/export").iterdir()]
    assert len(figures) == 2 and "dashed: the other strategies" in done.stdout
    assert all('width="234pt"' in figure and "Step time;" not in figure for figure in figures)


def test_two_lists_give_their_combinations_and_may_pass_through_another_entry(simulate):
    simulate(
        "dear",
        {"dear": {"cap_bytes": ["5MiB", "25MiB"]}},
        {"ddp": {"cap_bytes": ["1MiB", "4MiB", "9MiB"], "first_cap_bytes": ["1MiB", "2MiB"]}},
    )
    sweeps = option_sweeps(load("out/result.json"))
    assert [(sweep.option, list(map(len, sweep.curves.values()))) for sweep in sweeps] == [
        ("cap_bytes", [2]),
        ("cap_bytes", [3, 3]),
        ("first_cap_bytes", [2, 2, 2]),
    ]


@pytest.mark.parametrize(
    ("values", "why"),
    [
        ([], "0 combinations"),
        (["1MiB", MIB], "twice"),
        ([1, "much"], "much"),
        (list(range(1, 1002)), "1001 combinations"),
        ([[1]], "single value"),
    ],
)
def test_a_bad_list_is_refused_with_its_place(simulate, values, why):
    done = simulate({"ddp": {"cap_bytes": values}})
    assert done.returncode == 2 and "c.json:1:" in done.stderr and why in done.stderr


def test_each_latency_is_simulated_as_it_is_alone(simulate, program):
    def times(latency):
        return [
            case["predicted_ns"]
            for case in program.json(
                "simulate",
                "--model",
                "resnet50",
                "--batch",
                32,
                "--cluster",
                "ethernet_10g",
                "--ranks",
                8,
                "--json",
                "--strategy",
                "ddp",
                "--network-gbps",
                "1,10",
                "--network-latency-us",
                latency,
            )["cases"]
        ]

    simulate("ddp", hardware={"network_latency_us": [5, "1ms"]}, bandwidths_gbps=[1, 10])
    rows = rows_of(program)
    assert [float(row["network_latency_us"]) for row in rows] == [5, 5, 1000, 1000]
    assert [float(row["predicted_ns"]) for row in rows] == times("5,1ms") == times(5) + times(1000)


def test_simulated_cases_send_what_measured_ones_do(simulate, program, make_config):
    config = make_config(
        strategies=["wfbp", "dear"],
        compressors=["none", "fp16", "topk", "int8"],
        ranks=[3],
        link={"a_us": 70, "gbps": 1},
        iterations={"block": 1, "max": 1},
        clusters=["ethernet_10g"],
        accelerators=["v100"],
    )
    sent = []
    for command in ("run", "simulate"):
        assert program.run(command, config, "-o", command).returncode == 0
        rows = [row for row in rows_of(program, command) if row["status"] == "ok"]
        sent.append([float(row["sent_bytes"]) for row in rows])
        for row in rows:
            hidden, exposed = float(row["hidden_ns"]), float(row["exposed_ns"])
            assert float(row["hidden_fraction"]) == pytest.approx(hidden / (hidden + exposed))
    assert sent[0] == pytest.approx(sent[1], rel=0.01) and sent[0][0] == pytest.approx(44400 * 4 / 3)


@pytest.mark.slow
def test_an_export_has_the_curves_of_every_bandwidth(simulate, program):
    simulate("ddp", bandwidths_gbps=[1, 2, 3, 4, 5], ranks=[2, 4, 8, 16, 32])
    program.run("report", "export", "out/result.json", "--svg")
    assert len(list(Path("out/export").glob("*-ranks*-steps-*"))) == 5


@pytest.mark.extended
def test_the_manual_leads_from_a_rule_to_its_repetition(program, tmp_path):
    blocks = re.findall(r"```(\w+)\n(.*?)```", (ROOT / "docs/experiments.md").read_text(), re.DOTALL)
    rule, search = (text for kind, text in blocks if kind == "python")
    assert (ROOT / "examples/my_rule.py").read_text().endswith(rule)
    (tmp_path / "my_rule.py").write_text(rule)
    (tmp_path / "my_search.py").write_text(search)
    (tmp_path / "sweep.yaml").write_text(dict(blocks)["yaml"])
    script = "".join(text for kind, text in blocks if kind == "sh")
    done = subprocess.run(
        ["sh", "-ec", f'PATH="{program.path.parent}:$PATH"\n{script}'],
        cwd=tmp_path,
        text=True,
        capture_output=True,
        timeout=1800,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    assert len(list(tmp_path.glob("paper/*.pdf"))) == 2
    assert [case.status for case in load(tmp_path / "out/again/result.json").cases] == ["ok"] * 7


def test_the_timelines_of_a_sweep_have_different_names(program, make_config, tmp_path):
    program.run("run", make_config(strategies=[{"dear": {"cap_bytes": [400, 9000]}}]), "-o", tmp_path)
    events = json.loads((tmp_path / "trace.json").read_text())["traceEvents"]
    assert len({event["args"]["name"] for event in events if event["name"] == "process_name"}) == 6


def test_densities_and_batches_take_lists_and_the_csv_has_their_compression(simulate, program):
    done = simulate(
        "wfbp",
        compressors=["none", "topk", {"topk": {"density": [0.001, 0.01]}}],
        workloads=[{"model": "resnet50", "batch": [8, 16]}],
    )
    assert done.returncode == 0, done.stderr
    assert [(row["batch"], row["compressor"], float(row["compression_ns"] or 0) > 0) for row in rows_of(program)] == [
        (batch, name, name != "none") for batch in ("8", "16") for name in ("none", "topk", "topk density=0.01")
    ]


def test_an_error_behind_a_list_names_its_own_entry(simulate):
    lists = [{"topk": {"density": [0.1, 0.2, 0.3]}}, "onebit"]
    done = simulate("wfbp", compressors=lists, workloads=[{"profile": str(ROOT / "configs/profiles/demo.json")}])
    assert done.returncode == 2 and f"c.json:1:{Path('c.json').read_text().index('onebit')}:" in done.stderr
    done = simulate("wfbp", workloads=[{"model": "resnet50", "batch": [1, 2, 3]}, {"model": "resnet50", "batch": 3}])
    assert done.returncode == 2 and "already given" in done.stderr
