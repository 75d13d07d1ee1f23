# SPDX-License-Identifier: Apache-2.0
"""GitHub's workflows run every part of the tiers, and cannot pass by skipping the GPU's tests."""

import json
import os
import re
import shutil
import subprocess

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
    assert {"ci/test.sh", "ci/with_cuda.sh ci/lint.sh"} <= set(COMMANDS)
    assert set(second_tier) - parts_after("ci/test.sh") == {"headers"}


def test_the_jobs_for_the_emulated_gpu_and_nvtx_have_nvcc():
    assert {"cpu", "sample", "gpu"} <= parts_after("ci/with_cuda.sh ci/test.sh")
    wrapped = re.search(r"(.*)\) ci/with_cuda.sh ci/test.sh", NIGHTLY["steps"][-2]["run"])[1]
    assert {"kernels", "contended", "nccl_versions"} <= set(wrapped.split())


@pytest.mark.parametrize("job", [CHECK, NIGHTLY], ids=["ci", "nightly"])
def test_the_compiler_and_micromamba_are_there_whenever_the_set_up_begins(job):
    tools, setup = (next(step for step in job["steps"] if text in str(step)) for text in ("actions/toolchain", "ci/"))
    assert job["steps"].index(tools) < job["steps"].index(setup) and "if" not in tools
    mamba, compiler = yaml.safe_load((SOURCE / tools["uses"] / "action.yml").read_text())["runs"]["steps"]
    assert "setup-micromamba" in mamba["uses"] and "ci/toolchain.sh" in compiler["run"]


PARTS = NIGHTLY["strategy"]["matrix"]["part"]
ALL_JOBS = {*PARTS, *workflow("nightly")["jobs"]} - {"due", "tests"}
PASSED = [f"2\tsuccess\t{name}" for name in (*ALL_JOBS, "lint")]


@pytest.mark.parametrize(
    ("event", "weekly", "checks", "due"),
    [
        ("schedule", "", [], ALL_JOBS),
        ("workflow_dispatch", "", PASSED, ALL_JOBS),
        ("schedule", "", ["\t\tdue", "3\tskipped\tmicro", *PASSED, "1\tfailure\tarm"], set()),
        ("schedule", "", ["3\tfailure\tnewest", "3\tcancelled\tmicro", *PASSED], {"newest", "micro"}),
        ("schedule", "--weekly", PASSED, {"newest", "newest_torch", "cuda_torch", "aarch64"}),
    ],
)
def test_a_night_runs_only_the_jobs_that_have_not_passed_on_its_commit(tmp_path, event, weekly, checks, due):
    script = 'gh() { printf %s "$CHECKS"; }\n' + workflow("nightly")["jobs"]["due"]["steps"][-1]["run"]
    subprocess.run(
        ["bash", "-ec", script],
        cwd=SOURCE,
        check=True,
        env=os.environ
        | {
            "CHECKS": "\n".join(checks),
            "GITHUB_EVENT_NAME": event,
            "WEEKLY": weekly,
            "RUNNER_TEMP": str(tmp_path),
            "GITHUB_OUTPUT": str(tmp_path / "output"),
        },
    )
    output = {name: json.loads(text) for name, text in re.findall(r"(\w+)=(.*)", (tmp_path / "output").read_text())}
    parts = set(PARTS) ^ {row["part"] for row in output["passed_parts"]}
    assert parts | (set(output["jobs"]) - {"tests"}) == due
    assert ("tests" in output["jobs"]) == bool(parts), "GitHub rejects an empty matrix"


@pytest.mark.parametrize(("message", "base"), [("Slower.", "HEAD~2"), ("Accept-Slowdown: it is exact now", "HEAD~1")])
def test_a_commit_can_accept_slower_microbenchmarks(tmp_path, message, base):
    def git(*words, **variables):
        return subprocess.check_output(
            ["git", "-c", "user.name=ci", "-c", "user.email=ci@example.com", *words],
            cwd=tmp_path,
            text=True,
            env=os.environ | variables,
        ).strip()

    script = tmp_path / "bench/micro/compare_commits.sh"
    script.parent.mkdir(parents=True)
    script.symlink_to(SOURCE / "bench/micro/compare_commits.sh")
    git("init", "-q")
    git("commit", "--allow-empty", "-m", "old", GIT_COMMITTER_DATE="2020-01-01T00:00:00Z")
    git("commit", "--allow-empty", "-m", "change", "-m", message)
    git("commit", "--allow-empty", "-m", "later")
    # The script ends where it would build, because this repository has no sources.
    said = subprocess.run([script], capture_output=True, text=True, check=False).stdout
    assert f"the base is {git('rev-parse', base)};" in said


def test_the_night_compares_our_own_speed_by_the_shipped_recipe():
    recipe = yaml.safe_load((SOURCE / "examples/ci/github-code.yml").read_text())["jobs"]["speed"]
    night = workflow("nightly")["jobs"]["speed"]
    shipped, own = ([step["run"] for step in job["steps"] if "run" in step] for job in (recipe, night))
    assert own[-2:] == shipped[1:] and "mergewise run ci" in own[-1] and night["env"] == recipe["env"]


@pytest.mark.parametrize(("message", "base"), [("Slower.", "HEAD~2"), ("Accept-Slowdown: it is exact now", "HEAD~1")])
def test_the_base_of_that_comparison_moves_only_when_a_commit_accepts_a_slowdown(tmp_path, message, base):
    def git(*words):
        command = ["git", "-C", tmp_path / "new", "-c", "user.name=ci", "-c", "user.email=ci@example.com", *words]
        return subprocess.check_output(command, text=True).strip()

    (tmp_path / "new/ci/support").mkdir(parents=True)
    shutil.copy(SOURCE / "ci/support/accepted_commit.sh", tmp_path / "new/ci/support")
    git("init", "-q")
    git("commit", "--allow-empty", "-m", "old", "-m", "Accept-Slowdown: before the tracking began")
    git("add", ".")
    for text in ("track", message, "later"):
        git("commit", "--allow-empty", "-m", "change", "-m", text)
    step = next(step for step in workflow("nightly")["jobs"]["speed"]["steps"] if "run" in step)
    subprocess.run(["bash", "-ec", step["run"]], cwd=tmp_path, check=True, env=os.environ | {"GITHUB_ENV": "env"})
    assert (tmp_path / "env").read_text() == f"BASE={git('rev-parse', base)}\n"


def test_only_a_workflow_that_is_started_by_hand_is_named_after_real_gpus():
    gpu = workflow("gpu")
    assert list(gpu[True]) == ["workflow_dispatch"]  # YAML reads the key `on` as true.
    assert any(step.get("run", "").startswith("ci/gpu_check.sh") for step in gpu["jobs"]["check"]["steps"])
    assert "gpu" not in [job["name"] for job in CHECK["strategy"]["matrix"]["include"]]


@pytest.mark.parametrize("job", [CHECK, NIGHTLY], ids=["ci", "nightly"])
def test_a_container_reaps_orphans_and_keeps_its_cache_after_a_failure(job):
    assert "--init" in job["container"]["options"].split()
    assert job["steps"][-1]["uses"].startswith("actions/cache/save@") and job["steps"][-1]["if"] == "always()"


def test_a_release_waits_for_the_tests():
    jobs = workflow("release")["jobs"]
    assert jobs[jobs["wheel"]["needs"]]["uses"] == "./.github/workflows/ci.yml" and jobs["pypi"]["needs"] == "wheel"
