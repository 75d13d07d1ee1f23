# SPDX-License-Identifier: Apache-2.0
"""The built-in configs are found by name, from any directory."""

import pytest
from processes import ROOT, result_of


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_all_are_listed_with_their_command(program):
    listed = {entry["id"]: entry["summary"] for entry in program.json("list", "configs", "--format", "json")["configs"]}
    assert set(listed) == {file.stem for file in ROOT.glob("configs/*.yaml")}
    assert listed["quickstart"] == "run, simulate: A template for your own config. Its comments explain the keys."
    assert listed["break_even"].startswith("simulate: ")


def test_the_helps_first_command_finds_its_config(program):
    command = program.run("--help").stdout.partition("Start with: mergewise")[2].split()
    assert "workload 'densenet121' takes" in program.run(*command, "--budget", "1ms").stderr


def test_a_folder_of_that_name_does_not_hide_it(program, tmp_path):
    (tmp_path / "simulate").mkdir()
    assert program.run("simulate", "simulate").returncode == 0


@pytest.mark.parametrize("file", ["quickstart", "quickstart.yaml"])
def test_a_file_here_goes_first_and_is_named_once(program, make_config, tmp_path, file):
    make_config(strategies=["single"]).rename(file)
    assert program.run("run", "quickstart").stderr.count(f"./{file} is taken") == 1
    assert result_of(tmp_path / "out/small")["name"] == "small"


@pytest.mark.parametrize(
    ("name", "said"), [("quickstrt", "did you mean 'quickstart'"), ("./quickstart", "cannot open")]
)
def test_other_names_are_refused(program, name, said):
    done = program.run("run", name)
    assert done.returncode == 2 and said in done.stderr
