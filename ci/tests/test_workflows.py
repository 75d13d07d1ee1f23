# SPDX-License-Identifier: Apache-2.0
"""GitHub's workflows run every part of the tiers, and cannot pass by skipping the GPU's tests."""

import re

import pytest
import yaml

from .conftest import SOURCE


def workflow(name):
    return yaml.safe_load((SOURCE / f".github/workflows/{name}.yml").read_text())


CHECK, NIGHTLY = workflow("ci")["jobs"]["check"], workflow("nightly")["jobs"]["tests"]
COMMANDS = [job["command"] for job in CHECK["strategy"]["matrix"]["include"]]


def parts_after(prefix):
    return {part for command in COMMANDS for part in command.partition(prefix)[2].split()}


def test_a_pull_request_runs_both_tiers_and_all_of_lint():
    second_tier = re.search(r"(?m)^extended=\((.*)\)", (SOURCE / "ci/test.sh").read_text())[1].split()
    assert {"ci/test.sh", "ci/lint.sh"} <= set(COMMANDS)
    assert set(second_tier) - parts_after("ci/test.sh") == {"headers"}


def test_the_jobs_for_the_emulated_gpu_and_nvtx_have_nvcc():
    assert {"cpu", "sample", "gpu"} <= parts_after("ci/with_cuda.sh ci/test.sh")
    assert {"part": "kernels", "wrapper": "ci/with_cuda.sh"} in NIGHTLY["strategy"]["matrix"]["include"]


@pytest.mark.parametrize("job", [CHECK, NIGHTLY], ids=["ci", "nightly"])
def test_a_container_reaps_orphans_and_keeps_its_cache_after_a_failure(job):
    assert "--init" in job["container"]["options"].split()
    assert job["steps"][-1]["uses"].startswith("actions/cache/save@") and job["steps"][-1]["if"] == "always()"


def test_a_release_waits_for_the_tests():
    jobs = workflow("release")["jobs"]
    assert jobs[jobs["wheel"]["needs"]]["uses"] == "./.github/workflows/ci.yml" and jobs["pypi"]["needs"] == "wheel"
