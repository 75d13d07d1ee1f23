# SPDX-License-Identifier: Apache-2.0
"""Every run for GPUs that the manual shows ends with a trusted verdict, at its real size, on the contended clock."""

import json
import shutil
import sys

import pytest
from documented_runs import documented_runs, runs_on_gpus
from hollow import OTHER_NCCL, clock_variables
from needs import BUILD
from processes import ROOT

sys.path.insert(0, str(ROOT / "ci/figures"))

import front_page  # noqa: E402
import papers_ranking  # noqa: E402
from figure_runs import RunRejected  # noqa: E402

COMMANDS = list(filter(runs_on_gpus, documented_runs()))
RANKINGS = ["papers_real --device cuda", "scaling --device cuda --cluster ethernet_10g"]
# By command and number of GPUs: the exit code, and the reason that the program gives.
NO_PEER = (0, "one rank sends nothing, so there is no verdict")
EXCEPTIONS = {
    ("ci --device cuda", 1): NO_PEER,
    ("cluster", 1): NO_PEER,
    ("suite --device cuda", 1): NO_PEER,
    ("scaling --device cuda --link real", 1): (2, "one process has no network to measure"),
}


def run_on(machine, gpus, model, command, status=0):
    shutil.copy(ROOT / "configs/clusters/h100_measured.yaml", machine.directory / "lab.cluster.yaml")
    variables = clock_variables(BUILD, machine.directory, gpus, model) | OTHER_NCCL
    words = (BUILD / "bin/mergewise", "run", *command.split(), "--out", ".")
    return " ".join(machine.call(*words, status=status, timeout=1500, **variables).split())


def check_trusted(result):
    assert result["complete"] and result["trust"]["level"] == "trusted", result["trust"]
    assert result["verdict"]["headlines"]


def check_leads_the_readme_only_if_real_and_trusted(result, directory):
    root, launch = directory / "checkout", directory / "measured/launch/result.json"
    shutil.copytree(ROOT / papers_ranking.STUDY.stored, root / papers_ranking.STUDY.stored)
    launch.parent.mkdir(parents=True)

    def readme():
        launch.write_text(json.dumps(result))
        front_page.store_gpu_launches(directory / "measured", root)
        return " ".join(front_page.answer(BUILD / "bin/mergewise", root).split())

    with pytest.raises(RunRejected, match="emulated GPU"):
        readme()
    gpu = result["environment"]["gpu"]
    del gpu["virtual_clock"]
    text = readme()
    assert front_page.CHART_OF_GPU in text and f"on one {gpu['name']}" in text and "is modeled" in text
    assert " ".join(" ".join(result["verdict"]["answer"]["sentences"]).split()) in text
    result["trust"]["level"] = "distrusted"
    assert "on two CPU ranks" in readme()


@pytest.mark.parametrize("command", RANKINGS)
def test_the_rankings_show_a_difference_on_one_h200(version, machine, command):
    assert command in COMMANDS
    run_on(machine, 1, "h200", command)
    result = machine.result()
    check_trusted(result)
    dense = [ranking for ranking in result["verdict"]["rankings"] if ranking["compressor"] == "none"]
    changes = [row["change"] for ranking in dense for row in ranking["rows"] if row["change"]]
    assert any(change["value"] < -0.05 and change["verdict"] == "faster" for change in changes)
    if result["name"] == front_page.ON_GPU.config:
        check_leads_the_readme_only_if_real_and_trusted(result, machine.directory)


@pytest.mark.nightly
@pytest.mark.parametrize("model", ["t4", "h200"])
@pytest.mark.parametrize("gpus", [1, 2])
@pytest.mark.parametrize("command", COMMANDS)
def test_a_documented_run_ends_with_a_trusted_verdict(version, machine, command, gpus, model):
    if (command, gpus) in EXCEPTIONS:
        status, reason = EXCEPTIONS[command, gpus]
        assert reason in run_on(machine, gpus, model, command, status).lower()
    else:
        run_on(machine, gpus, model, command)
        check_trusted(machine.result())
