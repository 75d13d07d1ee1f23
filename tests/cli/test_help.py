# SPDX-License-Identifier: Apache-2.0
"""The help of every command, C++ or Python: its shape, its width, and that its examples work."""

import io
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path

import pytest
from processes import ROOT

sys.path[:0] = [str(ROOT / "reports"), str(ROOT / "tests/tracking")]

import nccl_samples  # noqa: E402
import samples  # noqa: E402
from mergewise_cli.command_line import Parser  # noqa: E402
from mergewise_export import cli as export_cli  # noqa: E402
from mergewise_report import cli as report_cli  # noqa: E402
from mergewise_track import ab_command  # noqa: E402
from mergewise_track import cli as track_cli  # noqa: E402

pytestmark = pytest.mark.gated

GROUPS = {
    "Benchmark a machine or cluster": "run selftest check list",
    "Report the results": "report rank",
    "Track regressions in CI": "compare ab history",
    "Tools to predict without running": "simulate reproduce calibrate import describe",
    "Tools for your own training": "export recommend plan diagnose",
    "About this program": "help version completion",
}
COMMANDS = " ".join(GROUPS.values()).split()


@pytest.fixture(autouse=True)
def own_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "reports"))
    for name in ("GITHUB_ACTIONS", "GITHUB_STEP_SUMMARY", "MERGEWISE_HISTORY", "MERGEWISE_REFERENCE"):
        monkeypatch.delenv(name, raising=False)


def call(program, words):
    """Returns the exit code and all output. Python commands run in this process, which saves their start."""
    if words[:1] in (["compare"], ["ab"], ["history"]) or words[:2] == ["import", "nccl-tests"]:
        main = track_cli.main
    elif words[:1] in (["report"], ["export"]):
        main, words = (report_cli.main if words[0] == "report" else export_cli.main), words[1:]
    else:
        done = program.run(*words)
        return done.returncode, done.stdout + done.stderr
    with redirect_stdout(io.StringIO()) as output, redirect_stderr(output):
        try:
            code = main(words)
        except SystemExit as stop:
            code = stop.code
    return code, output.getvalue()


def entries(text, heading):
    return [
        name
        for section in text.split("\n\n")
        if section.startswith(heading)
        for name in re.findall(r"(?m)^  (\S+)  ", section)
    ]


def helps(program, *words):
    """Returns the help of a command and of all below it."""
    code, text = call(program, [*words, "--help"])
    assert code == 0, text
    return [text, *(below for name in entries(text, "Commands") for below in helps(program, *words, name))]


def examples_in(text):
    section = text.partition("\nExamples:\n")[2].partition("\n\n")[0]
    return [line.strip() for line in section.splitlines() if not line.startswith("  #")]


def test_the_help_groups_every_command_with_one_line(program):
    text = program.run("--help", COLUMNS="80").stdout
    for purpose, names in GROUPS.items():
        lines = text.partition(f"\n{purpose}:\n")[2].partition("\n\n")[0].splitlines()
        assert [line.split()[0] for line in lines] == names.split()
    assert sorted(program.run("nothing").stderr.partition("Valid: ")[2].strip().split(", ")) == sorted(COMMANDS)
    assert max(len(line) for line in text.splitlines() if not line.startswith("Manual: ")) <= 80


@pytest.mark.parametrize("command", COMMANDS)
def test_every_help_has_one_shape_and_fits_80_columns(program, monkeypatch, command):
    monkeypatch.setenv("COLUMNS", "80")
    for text in helps(program, command):
        assert re.match(r"[A-Z][^\n]*(\n[^\n]+)*\.\n\nUsage: mergewise[ -]", text), text
        assert re.search(r"\n\nOptions:\n  -h, --help +Print this help\n", text), text
        assert text.split("\n\n")[-1].startswith("Exit codes: 0 success"), text
        assert 2 <= len(examples_in(text)) <= 3, text
        assert [line for line in text.splitlines() if len(line) > 80] == []
        assert ("  --json  " in text) == ("  --format " in text)


def write_inputs(program, command):
    """Writes the files that the examples of a command name."""
    shutil.copy(ROOT / "configs/profiles/resnet50_10g.json", "profile.json")
    shutil.copy(ROOT / "tests/golden/traces/torch_2_4_cpu.json", "trace.json")
    shutil.copy(ROOT / "tests/golden/traces/layers.json", "timings.json")
    for directory in ("logs", "out"):
        Path(directory).mkdir()
    Path("logs/all_reduce.log").write_text(nccl_samples.log())
    for side in ("base", "new"):
        samples.results(f"out/{side}", {"ddp": 1, "wfbp": 2}, workload={"name": "resnet50", "batch": 8})
    if command in ("diagnose", "report", "compare", "plan"):
        flags = "--model vgg11 --cluster ethernet_10g --ranks 4 --strategy ddp -o out/demo"
        assert program.run("simulate", *flags.split()).returncode == 0
        for name in ("old.json", "new.json"):
            shutil.copy("out/demo/result.json", name)
    if command == "diagnose":
        subprocess.run([sys.executable, ROOT / "examples/simulated_traces.py", "traces"], check=True, timeout=120)
    if command == "rank":
        flags = f"--file {ROOT}/configs/models/tiny.yaml --strategy ddp --budget 20s --launches 2 -o out/standard"
        assert program.run("run", *flags.split()).returncode == 0
    if command == "history":
        labels = [*(f"night{number}" for number in range(6)), "v1", "v2"]  # A verdict needs eight entries.
        for words in (*(f"add out/base --label {label}" for label in labels), "baseline v1", "export -o history.json"):
            assert call(program, ["history", *words.split()])[0] == 0
        shutil.copy("mergewise-history.db", "nightly.db")


def try_example(program, line):
    words = shlex.split(re.sub(r"^srun .*?(?=mergewise)|^source <\(|\)$| \| source$", "", line))
    words = words[1:]
    if words[0] == "ab":  # This command would take minutes, so it is only parsed.
        ab_command.declare(parser := Parser("mergewise ab"))
        assert (options := parser.parse(words[1:])).resume or options.base and options.new
    elif words[0] == "export":  # This command needs PyTorch, so it is only parsed.
        options = export_cli._parser().parse(words[1:])
        assert options.shapes or options.batch > 0
    elif words[0] in ("run", "recommend", "check", "calibrate") and "--dry-run" not in words:
        # These commands need ranks. A bad timeout or a missing GPU stops them after the whole line was parsed.
        code, said = call(program, [*words, "--timeout", "never"])
        assert code == 2 and re.search("'never'|GPU", said) and "usage:" not in said, (line, said)
    else:
        code, said = call(program, words)
        assert code == 0, (line, said)


@pytest.mark.parametrize(
    "command",
    [
        pytest.param(name, marks=[pytest.mark.extended] * (name in ("report", "reproduce", "simulate")))
        for name in COMMANDS
    ],
)
def test_the_examples_work(program, tmp_path, monkeypatch, command):
    Path("inputs").mkdir()
    monkeypatch.chdir("inputs")
    write_inputs(program, command)
    lines = {line for text in helps(program, command) for line in examples_in(text)}
    for number, line in enumerate(sorted(lines)):
        monkeypatch.chdir(shutil.copytree(tmp_path / "inputs", tmp_path / str(number)))
        try_example(program, line)


def test_help_is_a_command_and_no_command_prints_it_but_fails(program):
    bare, asked = program.run(), program.run("help")
    assert (bare.returncode, asked.returncode) == (2, 0)
    assert bare.stdout == asked.stdout == program.run("--help").stdout
    assert program.run("help", "import", "timings").stdout == program.run("import", "timings", "-h").stdout
    assert program.run("help", "simulate", "simulate", "--out").stdout == program.run("simulate", "-h").stdout
    for before, after in (("-h history add", "history add -h"), ("import --help nccl-tests", "import nccl-tests -h")):
        assert program.run(*before.split()).stdout == program.run(*after.split()).stdout != ""
    typo = program.run("help", "simulat")
    assert typo.returncode == 2 and "did you mean 'simulate'?" in typo.stderr
    assert program.run("-V").stdout == program.run("--version").stdout != ""


def test_report_and_export_start_their_programs_with_the_same_arguments(program, tmp_path):
    for name in ("report", "export"):
        script = tmp_path / f"mergewise-{name}"
        script.write_text(f'#!/bin/sh\nprintf "%s|" {name} "$@"\nexit 3\n')
        script.chmod(0o755)
        done = subprocess.run(
            [tmp_path / "mergewise", name, "-o", "a b"],
            executable=program.path,
            check=False,
            capture_output=True,
            text=True,
            timeout=60,
            env=dict(os.environ),
        )
        assert (done.returncode, done.stdout) == (3, f"{name}|-o|a b|")


@pytest.mark.parametrize(
    "words", ["list models", "describe vgg11", "version", "run quickstart --dry-run", "compare out/base out/new"]
)
def test_json_is_short_for_format_json(program, words):
    write_inputs(program, "")
    code, text = call(program, [*words.split(), "--json"])
    assert (code, text) == call(program, [*words.split(), "--format", "json"]) and json.loads(text)
    assert call(program, [*words.split(), "--json", "--format", "table"])[0] == 2


@pytest.mark.parametrize(
    ("words", "hint"),
    [
        ("list strategy", "strategies"),
        ("list --jsn", "--json"),
        ("run demo --budgt=5s", "--budget"),
        ("history list --jsn", "--json"),
    ],
)
def test_a_typo_gets_a_hint_and_the_usage(program, words, hint):
    code, said = call(program, words.split())
    message, usage = said.splitlines()
    assert code == 2 and message.startswith("mergewise: ") and message.endswith(f", did you mean '{hint}'?")
    assert usage.startswith(f"usage: mergewise {words.split()[0]} ")


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("history checq", "unknown command 'checq', did you mean 'check'? Valid: add, list, show, baseline, remove, "),
        ("import timing", "unknown command 'timing', did you mean 'timings'? Valid: "),
        ("history", "expected a command: add, list, "),
        ("import", "expected a command: torch-trace, "),
        ("history --json list", "--json: put it after `mergewise history list`"),
        ("simulate suite --ranks 2", "--gpu"),
        ("simulate llama_3_8b", "write --model llama_3_8b"),
    ],
)
def test_wrong_usage_says_what_to_do(program, words, message):
    code, said = call(program, words.split())
    assert code == 2 and message in said.splitlines()[0]
