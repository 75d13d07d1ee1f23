# SPDX-License-Identifier: Apache-2.0
"""Every run for CPUs that the manual shows ends with a trusted verdict. Those of models get a small one."""

import shutil

import pytest
from documented_runs import config_of, documented_runs, runs_on_gpus
from processes import ROOT, result_of

COMMANDS = [command for command in documented_runs() if not runs_on_gpus(command)]
SMALL_MODEL = ("--model", "resnet18", "--image-size", 96)
# Only the machine's load causes these, so a run is repeated for them.
DISTURBANCES = {"drift", "unstable"}
ATTEMPTS = 3


def test_the_commands_of_the_readme_and_of_the_configs_are_found():
    assert {"papers_real", "scaling", "ci", "standard --comm-ratio 1,2", "quickstart"} <= set(COMMANDS)
    assert "scaling --device cuda --link real" in documented_runs()


@pytest.mark.nightly
@pytest.mark.parametrize("command", COMMANDS)
def test_a_documented_run_ends_with_a_trusted_verdict(program, tmp_path, monkeypatch, command):
    monkeypatch.chdir(tmp_path)
    shutil.copy(ROOT / "configs/models/example.yaml", "mine.yaml")
    keeps_models = "--model" in command or "profile" in config_of(command)["workloads"][0]
    for _ in range(ATTEMPTS):
        done = program.run("run", *command.split(), *(() if keeps_models else SMALL_MODEL), "-o", ".", timeout=900)
        assert done.returncode == 0, done.stderr
        result = result_of(tmp_path)
        causes = set(result["trust"]["causes"])
        if not causes & DISTURBANCES:
            break
    assert result["trust"]["level"] == "trusted" and result["verdict"]["headlines"], result["trust"]
