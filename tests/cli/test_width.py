# SPDX-License-Identifier: Apache-2.0
"""Output fits the terminal, loses nothing by it, prints advice once and ends with its conclusion."""

import re
import subprocess
import sys

import pytest
from processes import ROOT
from terminals import in_terminal

pytestmark = pytest.mark.gated

LLAMA = "--model llama_3_8b --cluster h100_nvlink --ranks 64"
RESNET = "--model resnet50 --batch 64 --cluster ethernet_10g --ranks 2"
PATH_LINE = re.compile(r"(Result|Trace|Older|Report|Caps): |To change one, copy ")


@pytest.fixture(autouse=True)
def empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def too_wide(text, columns):
    return [
        line
        for line in text.splitlines()
        if len(line) > columns
        and not PATH_LINE.match(line)
        and not line.lstrip().startswith(("mergewise ", "model = "))
    ]


def ids_and_numbers(text):
    return {word for word in re.findall(r"[\w.]*\w", text) if re.search(r"_|\d\.\d|\d\d", word)}


@pytest.mark.parametrize(
    "words",
    [
        "list",
        "describe bert_base",
        "describe inception_v4",
        f"simulate {LLAMA}",
        "simulate --model vgg11 --cluster ddl_benchmarks_ethernet_10g,aws_p4d --ranks 8,16,32,64",
        f"plan {LLAMA}",
        "plan --model resnet18 --cluster ethernet_10g --ranks 4 --strategy mg_wfbp --explain",
        "run suite --dry-run",
        "diagnose traces",
        pytest.param("reproduce all", marks=pytest.mark.extended),
    ],
)
def test_output_fits_and_keeps_every_id_and_number(program, words):
    if words == "diagnose traces":
        subprocess.run([sys.executable, ROOT / "examples/simulated_traces.py", "traces"], check=True, timeout=120)
    wide = program.run(*words.split(), COLUMNS="1000")
    assert wide.returncode == 0, wide.stderr
    for columns in (80, 101):
        narrow = program.run(*words.split(), COLUMNS=str(columns)).stdout
        assert too_wide(narrow, columns) == []
        assert ids_and_numbers(wide.stdout) <= ids_and_numbers(narrow)
    assert wide.stdout.startswith("MG-WFBP: ") == (words == "reproduce all")


def test_the_width_is_the_terminals_unless_columns_is_set(program):
    command = [str(program.path), "list", "clusters"]
    assert in_terminal(command, 90) == program.run(*command[1:], COLUMNS="90").stdout
    assert in_terminal(command, 200, COLUMNS="90") == in_terminal(command, 90) != in_terminal(command, 200)
    for setting in ("", "0", "wide", "-5", "9" * 30):
        assert program.run(*command[1:], COLUMNS=setting).stdout == program.run(*command[1:]).stdout


@pytest.mark.parametrize("columns", ["", "80"])
def test_list_has_kind_and_id_first(program, columns):
    lines = program.run("list", COLUMNS=columns).stdout.splitlines()
    listed = [[kind, entry["id"]] for kind, entries in program.json("list", "--json").items() for entry in entries]
    assert sorted(line.split()[:2] for line in lines[1:] if not line.startswith(" ")) == sorted(listed)


def test_the_table_of_all_strategies_follows_the_advice(program):
    *advice, table, paths = program.run("simulate", *RESNET.split(), "--all").stdout.split("\n\n")
    assert any(part.startswith("    model = DistributedDataParallel(") for part in advice)
    assert "\nstrategy " in table and paths.startswith("Result: ") and paths.count("\n") == 1


@pytest.mark.parametrize("words", ["describe resnet5", "history checq", f"compare {'no_such_directory ' * 2}"])
def test_an_error_is_wrapped_on_a_terminal_and_whole_in_a_log(program, words):
    packages = {"PYTHONPATH": str(ROOT / "reports")}
    logged = program.run(*words.split(), COLUMNS="80", **packages).stderr
    shown = in_terminal(["sh", "-c", f'exec "$0" {words} 2>&1', str(program.path)], 80, **packages)
    assert too_wide(logged, 80) != [] == too_wide(shown, 80) and shown.split() == logged.split()


def test_diagnose_ends_with_its_conclusion(program):
    program.run("simulate", *RESNET.split(), "--strategy", "ddp,single", "-o", "result")
    text = program.run("diagnose", "result").stdout
    assert "Other buckets would gain 2 % or more" in text
    *_, code, assumptions = text.rstrip().split("\n\n")
    assert code.startswith("    model = DistributedDataParallel(") and "\nAssumed: " in assumptions


def test_a_note_on_several_tables_is_printed_once(program):
    text = program.run("simulate", "--model", "vgg11", "--cluster", "aws_p4d", "--ranks", "8,64", "--all").stdout
    assert text.count("(times in ms)") == 2 and text.count("the costs are scaled") == 1


def test_a_run_fits_a_terminal_and_ends_with_its_conclusion(program, make_config):
    text = in_terminal([str(program.path), "run", str(make_config())], 80, CUDA_VISIBLE_DEVICES="")
    assert too_wide(text, 80) == []
    details, *paths = text.split("\n\n")[-1].splitlines()
    assert text.index("\nVerdict") < text.index("\nAdvice: ") and details.startswith("Details: mergewise report ")
    assert paths[0].startswith("Result: ") and all(map(PATH_LINE.match, paths))
    long = in_terminal([str(program.path), "run", str(make_config()), "-v"], 80, CUDA_VISIBLE_DEVICES="")
    assert too_wide(long, 80) == [] and "\nHosts:" in long
    assert re.search(r"(?m)^ +mergewise run \S+/result.json$", long)
