# SPDX-License-Identifier: Apache-2.0
"""Completion: what the program offers, and what a Tab then does in the real shells."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from needs import skip_or_fail
from processes import ROOT
from terminals import in_terminal

# What is typed before the Tab, and the last word after it.
TABS = {
    "simu": "simulate",
    "run quicks": "quickstart",
    "run my_c": "my_config.yaml",
    "run --dry": "--dry-run",
    "plan --model llama_3_8": "llama_3_8b",
    "plan --strategy=mg_w": "--strategy=mg_wfbp",
    "plan --profile my_c": "my_config.yaml",
    "plan --profile=my_c": "--profile=my_config.yaml",
    "history check --thr": "--threshold",
}


@pytest.fixture(autouse=True)
def shell_environment(program, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "reports"))
    monkeypatch.setenv("PATH", str(program.path.parent), prepend=os.pathsep)
    monkeypatch.setenv("HOME", str(tmp_path))
    Path("my_config.yaml").touch()


@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("re", "recommend reproduce report"),
        ("history", "history"),
        ("help diag", "diagnose"),
        ("import t", "torch-trace timings"),
        ("list co", "compressors collectives configs"),
        ("run s", "scaling standard standard_compressed suite :files"),
        ("simulate s", "scaling standard standard_compressed simulate suite :files"),
        ("run --format ", "table json csv markdown"),
        ("run --json --ran", "--ranks --rank"),
        ("run --ranks ", ""),
        ("run --compressor topk", "topk"),
        ("simulate --cluster aws_p4d,aws_p5", "aws_p4d,aws_p5"),
        ("describe ./", ":files"),
        ("plan -o ", ":files"),
        ("history --db a.db ba", "baseline"),
        ("report html --m", "--measured"),
        ("export --grad-dtype b", "bf16"),
        ("import nccl-tests ", ":files"),
        ("help history ad", "add"),
        ("run --nvtx l", "layers"),
        ("calibrate --variants i", "isolated"),
    ],
)
def test_the_program_offers(program, typed, offered):
    done = program.run("__complete", *typed.split(" "))
    assert (done.returncode, done.stdout.split()) == (0, offered.split()), done.stderr


@pytest.mark.parametrize(
    ("kind", "flag"),
    [("models", "--model"), ("strategies", "--strategy"), ("clusters", "--cluster"), ("accelerators", "--accelerator")],
)
def test_it_offers_the_ids_of_list(program, kind, flag):
    listed = [entry["id"] for entry in program.json("list", kind, "--json")[kind]]
    assert program.run("__complete", "simulate", flag, "").stdout.split() == listed


def need(shell):
    if not shutil.which(shell):
        skip_or_fail(f"{shell} is not installed: run ci/setup.sh --tests")


@pytest.mark.extended
@pytest.mark.parametrize("shell", ["bash", "zsh"])
def test_a_tab_completes_in_the_shell(shell):
    need(shell)
    start = "autoload compinit; compinit -uD; bindkey -e\n" * (shell == "zsh")
    Path(f".{shell}rc").write_text(
        f'{start}source <(mergewise completion {shell})\nPS1=READY\nlast() {{ echo "${{@: -1}}" >>completed; }}\n'
    )
    # Ctrl-A goes to the start of the line, so that the completed words become the arguments of `last`.
    typed = "".join(f"mergewise {words}\t\x01last \n" for words in TABS) + "exit\n"
    screen = in_terminal([shell, "-i"], 200, typed, "READY", TERM="xterm", ZDOTDIR=os.getcwd())
    assert Path("completed").read_text().split() == list(TABS.values()), screen


@pytest.mark.extended
def test_fish_completes():
    need("fish")
    script = "mergewise completion fish | source\n" + "".join(f"complete -C 'mergewise {words}'\n" for words in TABS)
    done = subprocess.run(
        ["fish", "--no-config", "-c", script],
        capture_output=True,
        text=True,
        timeout=120,
        check=True,
        env=dict(os.environ),
    )
    assert [line.split("\t")[0] for line in done.stdout.splitlines()] == list(TABS.values()), done.stderr
