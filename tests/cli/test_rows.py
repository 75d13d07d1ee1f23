# SPDX-License-Identifier: Apache-2.0
"""The terminal, CSV, Markdown, the exports and the page all print the row that the verdict stores for a case."""

import csv
import json
import lzma
import re
import shutil
import sys
from dataclasses import asdict
from pathlib import Path
from typing import Any

import pytest
from mergewise_report import document, launches
from mergewise_report.export import csv_export
from page_text import page_of
from processes import ROOT, result_of

pytestmark = pytest.mark.gated

OLD = ROOT / "tests/golden/old_results"
LABELS = ["ddp", "ddp bucket_cap_mb=0.25", "ddp bucket_cap_mb=0.5", "dear", "deferred_gather"]
SIMULATION = ("simulate", "--model", "resnet18", "--batch", 64, "--gpu", "v100", "--nodes", 2, "--network-gbps", 10)


def table(text: str) -> list[dict[str, str]]:
    return list(csv.DictReader(text.splitlines()))


def loaded(file: Path) -> Any:
    return launches.result_or_launches(document.read(file))


@pytest.fixture
def disturbed(tmp_path: Path) -> Path:
    """Has two launches of a sweep on a slowed link. Both skip one case, and the second disturbed and tuned another."""
    out = Path(shutil.copytree(OLD / "e3412326/launches", tmp_path / "out"))
    for number in (1, 2):
        result = result_of(out / f"launch-{number}")
        for case in result["cases"]:
            case.update(flags=["one_host"], trust={"level": "trusted", "causes": []})
        result["cases"][4].update(
            status="skipped",
            reason="it was left out",
            plan=None,
            summary=None,
            samples_ns=[],
            predicted_ns=None,
            breakdown=None,
            spans=[],
            predicted_spans=[],
            diagnosis=None,
        )
        result["cases"][3].update(tuned={"cap_bytes": 1000 * number}, flags=["one_host"] + ["drift"] * (number == 2))
        for key in ("verdict", "comparisons", "advice"):
            del result[key]
        (out / f"launch-{number}/result.json").write_text(json.dumps(result))
    return out


def test_all_outputs_agree_on_a_sweep_a_skipped_case_a_slowed_link_and_a_disturbed_later_launch(
    program: Any, disturbed: Path
) -> None:
    rows = program.json("rank", disturbed, "--json")["verdict"]["rows"]
    assert [row["label"] for row in rows] == LABELS
    printed = table(program.run("rank", disturbed, "--format", "csv").stdout)
    exported = table(csv_export.cases([loaded(disturbed / "launches.json")]))
    for own, other, row in zip(printed, exported, rows, strict=True):
        for column in own.keys() - {"predicted_ns"}:
            assert own[column] == other[column] or float(own[column]) == pytest.approx(float(other[column])), column
        assert (own["label"], own["flags"].split(), own["needs"] or None) == (row["label"], row["flags"], row["needs"])
        assert float(own["link_slowed_by"]) == row["link_slowed_by"] > 1
    assert [row["bucket_cap_mb"] for row in printed] == ["", "0.25", "0.5", "", ""]
    assert [row["needs"] for row in printed] == ["ddp", "ddp", "ddp", "no_clipping", ""]
    assert [row["distrust"] for row in printed] == ["", "", "", "drift", ""]
    assert printed[3]["tuned"] == "cap_bytes=1000/2000"
    shares = [
        (parts := result_of(disturbed / f"launch-{number}")["cases"][1]["breakdown"])["hidden_ns"] / parts["busy_ns"]
        for number in (1, 2)
    ]
    assert float(printed[1]["hidden_fraction"]) == pytest.approx(sum(shares) / 2)

    terminal, markdown = (
        program.run("rank", disturbed, "-v", "--format", form).stdout for form in ("table", "markdown")
    )
    page = page_of(disturbed / "launches.json")
    for text in (" ".join(terminal.split()), markdown, page):
        for said in (
            *LABELS[1:],
            "tuned cap_bytes=1000/2000",
            "not for DDP, no clipping",
            "it was left out",
            f"link slowed {rows[0]['link_slowed_by']:.2f} times",
        ):
            assert said in text
        assert re.search(rf"\b{100 * rows[1]['hidden']:.0f}(\.\d)? %|{100 * rows[1]['hidden']:.1f} %", text)
    assert [line.split(" | ")[2] for line in markdown.splitlines() if "do not trust" in line] == ["dear"]
    assert 'Do not trust the times marked "!": 1 of 4 cases drifted' in " ".join(terminal.split())
    assert re.findall(r"(?m)^(\S+) .*  !", terminal) == ["dear"]
    assert "Do not trust the time of dear: 1 of 4 cases drifted" in page
    assert "ddp by bucket_cap_mb" in page and "against DDP's predicted step" in page


def rows_with_and_without_the_stored_ones(file: Path) -> list[list[dict[str, Any]]]:
    stored = [asdict(case.row) for case in loaded(file).cases]
    content = json.loads(file.read_text())
    del content["verdict"]["rows"]
    file.write_text(json.dumps(content))
    derived = [asdict(case.row) for case in loaded(file).cases]
    # The releases that stored no rows stated no interval of the hidden share or the slowdown, and no step.
    later = dict.fromkeys(("hidden_low", "hidden_high", "step_ns", "low_ns", "high_ns"))
    stored = [row | later | {"hidden_uncertain": False, "slowdown_proven": True} for row in stored]
    return [stored, [row | {key: pytest.approx(row[key]) for key in ("hidden", "link_slowed_by")} for row in derived]]


def test_the_page_makes_the_same_rows_for_launches_that_store_none(program: Any, disturbed: Path) -> None:
    program.json("rank", disturbed, "--json")
    stored, derived = rows_with_and_without_the_stored_ones(disturbed / "launches.json")
    assert stored == derived


def test_so_it_does_for_a_simulation(tmp_path: Path) -> None:
    (tmp_path / "result.json").write_bytes(lzma.decompress((OLD / "0a833ed2/rows.json.xz").read_bytes()))
    stored, derived = rows_with_and_without_the_stored_ones(tmp_path / "result.json")
    assert stored == derived


def test_a_simulation_labels_its_swept_sizes_and_commands(program: Any, tmp_path: Path) -> None:
    strategies = ["ddp", {"ddp": {"cap_bytes": [100, "25MiB"]}}, {"megatron": {"bucket_size": [1000, 1000000]}}, "dear"]
    job = {"workloads": [{"model": "resnet18", "batch": 64}], "clusters": ["ethernet_10g"], "ranks": [2]}
    config = {"name": "c", **job, "strategies": strategies, "compressors": ["none", "int8"]}
    (tmp_path / "c.yaml").write_text(json.dumps(config))
    command = ("--strategy-command", "priority=echo {groups: [62]}")
    stored = program.json("simulate", tmp_path / "c.yaml", *command, "--json", "--out", tmp_path)["verdict"]["rows"]
    labels = {row["label"] for row in stored}
    assert {"ddp bucket_cap_mb=25", "megatron bucket_size=1000", "priority (command)"} < labels
    assert {row["needs"] for row in stored if row["status"] == "skipped"} == {None}


def test_a_command_with_a_built_in_name_is_marked_everywhere(program: Any, tmp_path: Path) -> None:
    rule = f"priority={sys.executable} -c 'print(dict(groups=[62]))'"
    assert program.run(*SIMULATION, "--strategy", "ddp", "--strategy-command", rule, "--out", tmp_path).returncode == 0
    texts = [program.run("report", tmp_path, "--format", form).stdout for form in ("table", "csv", "markdown")]
    for text in (*texts, page_of(tmp_path / "result.json"), csv_export.cases([loaded(tmp_path / "result.json")])):
        assert "priority (command)" in text


def test_a_swept_option_of_a_compressor_has_a_column(program: Any, tmp_path: Path) -> None:
    done = program.run(
        *SIMULATION,
        "--strategy",
        "ddp",
        "--compressor",
        "topk",
        "--compressor",
        "topk,density=0.05",
        "--out",
        tmp_path,
        "--format",
        "csv",
    )
    for text in (done.stdout, csv_export.cases([loaded(tmp_path / "result.json")])):
        assert [row["density"] for row in table(text)] == ["0.001", "0.05"]


def test_the_advice_calls_a_swept_cap_by_its_label(program: Any, tmp_path: Path) -> None:
    """Without its ratio, the stored job gets advice."""
    result = result_of(OLD / "e3412326/launches/launch-1")
    for case in result["cases"]:
        for key in ("requested_comm_ratio", "slowed_link", "time_scale"):
            del case["workload"][key]
    (tmp_path / "result.json").write_text(json.dumps(result | {"advice": None}))
    text = " ".join(program.run("diagnose", tmp_path / "result.json", "--advice").stdout.split())
    assert "The buckets are those of `ddp bucket_cap_mb=0.25`." in text


@pytest.mark.parametrize(
    ("options", "label"),
    [
        ({"caps": [0.5, 5]}, "ddp caps=0.5,5"),
        ({"cap_bytes": 400}, "ddp cap_bytes=400"),
        ({"unit": "layer"}, "ddp unit=layer"),
    ],
)
def test_only_the_default_is_labeled_ddp(program, make_config, tmp_path, options, label):
    config = make_config(strategies=[{"ddp": options}], link={"a_us": 50, "gbps": 1})
    assert program.json("simulate", config, "--json", "-o", tmp_path / "out")["verdict"]["rows"][0]["label"] == label


def test_an_undecided_sweep_names_the_cap(program, make_config, tmp_path):
    config = make_config(tensors=[(400_000, 0.1)] * 3, iterations={"block": 1, "max": 3})
    result = program.json("run", config, "--bucket-cap-mb", 0.25, "--json", "-o", tmp_path / "out")
    assert result["advice"]["headline"].startswith("Undecided: `ddp bucket_cap_mb=0.25` was")


def test_the_tables_give_the_ratio_that_a_job_reached(program, make_config, tmp_path):
    config = make_config(strategies=["ddp"], link={"a_us": 500, "gbps": 1}, iterations={"block": 1, "max": 1})
    result = program.json("run", config, "--comm-ratio", 1, "--json", "-o", tmp_path / "out")
    result["cases"][0]["workload"]["comm_ratio"] = 1.62
    (tmp_path / "out/result.json").write_text(json.dumps(result))
    assert "a ratio of 1.62" in program.run("report", tmp_path / "out", "--format", "markdown").stdout
    (row,) = csv.DictReader(program.run("report", tmp_path / "out", "--format", "csv").stdout.splitlines())
    assert (row["requested_comm_ratio"], row["comm_ratio"]) == ("1", "1.62")
