# SPDX-License-Identifier: Apache-2.0
"""Commands write a report next to their result."""

import json
import shutil
import subprocess

import pytest
from processes import ROOT


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch, make_config):
    monkeypatch.chdir(tmp_path)
    make_config(strategies=["single"])
    for name in ("a", "b"):
        (tmp_path / f"{name}.yaml").write_text(
            f"{{name: {name}, workloads: [{{file: small.model.yaml}}], "
            "strategies: [single], clusters: [ethernet_10g], ranks: [2]}"
        )


@pytest.mark.parametrize(
    ("command", "page"),
    [
        ("run small --out=-a;b", "-a;b/report.html"),
        ("simulate a", "out/a/report.html"),
        ("recommend --file small.model.yaml --ranks 2", "out/recommend/report.html"),
        ("reproduce omgs", "out/reproduce/report.html"),
        ("reproduce omgs --out o/", "o/report.html"),
        ("reproduce omgs --out o.json", "o.report.html"),
    ],
)
def test_a_command_ends_with_the_path_of_its_report(program, tmp_path, command, page):
    done = program.run(*command.split(), MERGEWISE_REPORT="")
    assert done.returncode == 0, done.stderr
    assert done.stdout.endswith(f"Report: {page}\n") and done.stdout.count("Report:") == 1, done.stderr
    assert done.stdout.splitlines()[-2].startswith("Making the report page")
    assert "</html>" in (tmp_path / page).read_text()


@pytest.mark.parametrize(("flags", "setting"), [(["--no-report"], ""), ([], "off")])
def test_it_can_be_left_out(program, tmp_path, flags, setting):
    assert program.run("simulate", "a", *flags, MERGEWISE_REPORT=setting).returncode == 0
    assert list(tmp_path.rglob("*.html")) == []


def test_the_flag_of_compare_for_markdown_gets_the_one_of_report(program, tmp_path):
    done = program.run("report", tmp_path, "--markdown", MERGEWISE_REPORT="")
    assert done.returncode == 2
    assert done.stderr == "mergewise: there is no option --markdown here: write `--format markdown`\n"


# A build in a clone puts only `mergewise` on PATH.
@pytest.mark.parametrize(
    "words",
    [
        ("report", "html"),
        ("report", "absent.json"),
        ("report", "export", "--cvs", "absent.json"),
        ("report", "html", "-h"),
    ],
)
def test_its_messages_name_the_command_that_was_typed(program, words):
    done = program.run(*words, MERGEWISE_REPORT="")
    assert "mergewise" in done.stdout + done.stderr and "mergewise-report" not in done.stdout + done.stderr


def test_an_older_report_goes_with_its_result(program, tmp_path):
    program.run("simulate", "a", "--out", "o")
    (tmp_path / "o/report.html").write_text("of a")
    program.run("simulate", "b", "--out", "o")
    (older,) = tmp_path.glob("o/result-*.json")
    assert [page.stem for page in tmp_path.glob("o/*.html")] == [older.stem.replace("result", "report")]


@pytest.mark.parametrize(
    ("scripts", "said"),
    [
        ({"bin": 'echo noise; echo >"$4"', "path": "exit 1"}, "Report: out/a/report.html"),
        ({"path": 'echo >"$4"'}, "Report: out/a/report.html"),
        ({"path": "exit 1"}, "failed"),
        ({}, "pip install"),
    ],
)
def test_an_installed_program_looks_beside_itself_then_on_the_path(program, tmp_path, scripts, said):
    """Whatever it finds changes neither the exit code nor the JSON, and takes one line."""
    for name in ("bin", "path", "share/mergewise"):
        (tmp_path / name).mkdir(parents=True)
    shutil.copy(program.path.parents[1] / "bench/cli/mergewise", "bin")
    (tmp_path / "share/mergewise/configs").symlink_to(ROOT / "configs")
    for name, body in scripts.items():
        (tmp_path / name / "mergewise-report").write_text(f"#!/bin/sh\n{body}\n")
        (tmp_path / name / "mergewise-report").chmod(0o755)
    done = subprocess.run(
        ["bin/mergewise", "simulate", "a", "--format", "json"],
        env={"PATH": str(tmp_path / "path")},
        capture_output=True,
        text=True,
        timeout=60,
        check=True,
    )
    assert json.loads(done.stdout)["name"] == "a"
    (line,) = done.stderr.splitlines()
    assert said in line


def test_simulated_compression_that_sends_more_says_so(program, tmp_path):
    line = "{model: linear, a_ns: 1, b_ns_per_byte: 1}"
    more = f"{{compressor_costs: {{topk: {{compress: {line}, decompress: {line}}}}}, "
    (tmp_path / "a.yaml").write_text(more + (tmp_path / "a.yaml").read_text()[1:])
    done = program.run(
        "simulate", "a", "--compressor", "topk,density=0.6", "--compressor", "topk,density=0.4", MERGEWISE_REPORT=""
    )
    assert done.stdout.count("sends more than none") == 1
    page = (tmp_path / "out/a/report.html").read_text()
    assert "0.6 sends more than no compression" in page and "0.4 sends more" not in page


@pytest.mark.parametrize("costs", ["pinned by the profile", "calibrated in this run", "as are the plans"])
def test_a_run_and_its_report_print_the_same(program, make_config, disproved_costs, tmp_path, costs):
    source = disproved_costs if "pinned" in costs else make_config(compressors=["none", "int8"])
    if "plans" in costs:
        assert program.run("run", source, "--out", tmp_path / "first").returncode == 0
        source = tmp_path / "first"
    ran = program.run("run", source, "--out", tmp_path / "out", "-v", COLUMNS="400").stdout
    reported = program.run("report", tmp_path / "out", "--format", "table", COLUMNS="400").stdout

    def lines(text):
        return [line for line in text.splitlines() if line and not line.startswith(("Result:", "Trace:", "Plan:"))]

    assert costs in ran and lines(reported) == lines(ran)
    if "pinned" in costs:
        assert "The plans for topk assume" in ran and "collectives of" in ran and " 0 ns" not in ran
