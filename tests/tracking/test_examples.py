# SPDX-License-Identifier: Apache-2.0
"""Runs the shell lines of the recipes in examples/ci, each with a planted slowdown of the kind that it detects.

The config `ci` gets a tiny model and fewer iterations. The binary is not built twice: a checkout's ci/build.sh writes a
wrapper, and the slow wrapper's `ci` has a longer forward pass.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import textwrap
from pathlib import Path

import nccl_samples
import needs
import pytest
from samples import ROOT

RECIPES = ROOT / "examples/ci"
COMMIT = "3fa9c1d27be04411aa90c55e61d2f0b7c8e9d301"


def script(path, text):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(f"#!/bin/sh\n{text}\n")
    Path(path).chmod(0o755)


def install(prefix, forward_ms=5):
    """Installs the binary with a short config `ci`, and returns its path."""
    configs, program = Path(prefix, "share/mergewise/configs"), Path(prefix, "bin/mergewise").absolute()
    shutil.copytree(ROOT / "configs", configs)
    text = (configs / "ci.yaml").read_text()
    for key, value in (("strategies", "[single]"), ("iterations", "{block: 1, max: 5}"), ("budget", "20s")):
        text = re.sub(rf"(?m)^{key}: .*", f"{key}: {value}", text)
    (configs / "ci.yaml").write_text(text)
    (configs / re.search(r"\{profile: (.*)\}", text)[1]).write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "net",
                "forward_ns": forward_ms * 10**6,
                "ranks": 2,
                "tensors": [{"name": "t", "bytes": 4, "backward_ns": 0}],
                "all_reduce": {"model": "linear", "a_ns": 1000, "b_ns_per_byte": 1},
            }
        )
    )
    program.parent.mkdir()
    shutil.copy(needs.BUILD / "bin/mergewise", program)
    script(program.with_name("mergewise-report"), f'exec {sys.executable} -m mergewise_report "$@"')
    return program


def checkout(directory, program):
    script(f"{directory}/wrapper", f'exec {program} "$@"')
    script(f"{directory}/ci/build.sh", 'cd "$(dirname "$0")/.." && install -D wrapper build/release/bin/mergewise')


def run(recipe, **variables):
    text = (RECIPES / recipe).read_text()
    pattern = {
        "github": r"run: \|\n((?: {10}.*\n)+)",
        "gitlab": r"(?m)^    - (.*)",
        "Jenkinsfile": r"sh '+([^']+)'",
        "slurm": r"(?s).+",
    }[recipe.partition("-")[0]]
    done = subprocess.run(
        ["sh", "-ec", "\n".join(map(textwrap.dedent, re.findall(pattern, text)))],
        check=False,
        capture_output=True,
        text=True,
        timeout=1200,
        env=os.environ | variables,
    )
    assert all(Path(file).exists() for file in re.findall(r"[\w-]+\.(?:html|xml)", text)), done.stderr
    assert "no known kind" not in done.stdout, "what a run leaves beside its result is no lost run"
    return done


@pytest.fixture(autouse=True)
def runner(empty_directory, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path / "tools"), prepend=":")


def repeat_first_night(mergewise, *options):
    """Fills the history with copies of the run in out/1, which differ by 0.5 %. The first entry is the baseline."""
    first = json.loads(mergewise("history list --format json", *options).out)["entries"][0]["label"]
    documents = [
        json.loads(file.read_text())
        for file in [*Path("out/1").glob("result.json"), *Path("out/1").glob("*.calibration.json")]
    ]
    Path("night").mkdir()
    for night in range(8):
        factor = 1.005 if night % 2 else 1 / 1.005
        for index, document in enumerate(documents):
            for case in document.get("cases", []):
                case["samples_ns"] = [sample * factor for sample in case["samples_ns"]]
            for point in (point for curve in document.get("calibrations", []) for point in curve["points"]):
                point["ns"] *= factor
            own = {"run_id": f"n{night}", "started": f"2026-01-0{night + 1}T00:00:00Z"}
            Path(f"night/{index}.json").write_text(json.dumps(document | own))
        assert mergewise(f"history add night --label n{night} --after", first, *options).code == 0
    assert mergewise("history baseline", first, *options).code == mergewise("history check", *options).code == 0


def test_every_recipe_says_what_it_detects_and_has_a_test():
    for recipe in {*RECIPES.iterdir()} - {RECIPES / "README.md"}:
        assert " Detects: " in recipe.read_text() and f'run("{recipe.name}"' in "".join(
            Path(__file__).read_text().split()
        )
        assert f"(../examples/ci/{recipe.name})" in (ROOT / "docs/tracking.md").read_text()


@pytest.mark.parametrize("recipe", ["github-code.yml", "github-model.yml"])
def test_the_base_of_a_pull_request_is_the_commit_onto_which_it_was_merged(recipe):
    def git(*words):
        command = ["git", "-c", "user.name=ci", "-c", "user.email=ci@example.com", *words]
        return subprocess.check_output(command, text=True, stderr=subprocess.DEVNULL).strip()

    git("init", "-b", "main", "origin")
    for words in (
        "commit --allow-empty -m opened",
        "checkout -b topic",
        "commit --allow-empty -m proposed",
        "checkout main",
        "commit --allow-empty -m meanwhile",
        "checkout -b merged",
        "merge --no-ff -m merge topic",
    ):
        git("-C", "origin", *words.split())
    text = (RECIPES / recipe).read_text()
    git(
        "clone", "--depth", re.search(r"path: new, fetch-depth: (\d+)", text)[1], Path.cwd().as_uri() + "/origin", "new"
    )
    step = re.search(r"run: (.*GITHUB_ENV.*)", text)[1]
    subprocess.run(["bash", "-ec", step], check=True, env=os.environ | {"GITHUB_ENV": "env"})
    assert Path("env").read_text() == f"BASE={git('-C', 'origin', 'rev-parse', 'main')}\n"


@pytest.mark.slow
def test_a_slower_nccl_turns_the_gitlab_job_red(mergewise):
    def logs(night, factor, version):
        for number in (1, 2, 3):
            Path(f"{number}.log").write_text(
                nccl_samples.log(factor * (1 + (night % 3 + number) / 500), pid=number).replace("22703", version)
            )

    def job(night, factor, version, baseline=""):
        logs(night, factor, version)
        return run(
            "gitlab-nccl.yml",
            CI_PROJECT_ID="7",
            CI_JOB_ID=str(night),
            GPUS="4",
            BASELINE=baseline,
            CI_COMMIT_SHORT_SHA=f"{COMMIT[:7]}{(night + 7) % 16:x}",
            CI_PROJECT_URL="https://example.com/a/b",
            CI_COMMIT_TIMESTAMP=f"2026-03-{night + 10}T14:30:00+01:00",
        )

    script("tools/all_reduce_perf", 'echo >> calls; cat "$((($(wc -l < calls) - 1) % 3 + 1)).log"')
    for night in range(8):
        logs(night, 1, "22703")
        mergewise(
            f"history add 1.log 2.log 3.log --db mergewise/7.db --date 2026-03-0{night + 1} --label",
            f"n{night}" if night else COMMIT[:8],
        )
    done = job(8, 1, "22703", baseline=COMMIT)
    assert done.returncode == 0 and "The baseline is now 3fa9c1d2;" in done.stdout, done.stderr
    done = job(9, 1.3, "22809")
    assert done.returncode == 1 and "Changed software and hosts: NCCL: 2.27.3 -> 2.28.9" in done.stdout
    assert 'href="https://example.com/a/b/commit/3fa9c1d0"' in Path("history.html").read_text()
    script("tools/all_reduce_perf", "exit 1")
    done = job(10, 1, "22703")
    assert done.returncode == 3 and "its job failed" in done.stdout, done.stderr


@pytest.mark.extended
def test_slower_code_turns_the_github_job_red():
    checkout("base", install("fast"))
    checkout("new", install("slow", forward_ms=60))
    done = run("github-code.yml", BASE="1234abc", GITHUB_SHA=COMMIT)
    assert done.returncode == 1 and "Regression: 1 slower" in done.stdout, done.stderr
    assert COMMIT in Path("ab.html").read_text()


@pytest.mark.extended
def test_a_slower_step_reaches_the_github_action_as_a_longer_time():
    def times(name, forward_ms, **variables):
        program = install(name, forward_ms).with_name("mergewise_steps")
        shutil.copy(needs.BUILD / "bin/mergewise_steps", program)
        script("wrapper", f'exec {program} "$@"')
        script("ci/build.sh", "install -D wrapper build/release/bin/mergewise_steps")
        assert run("github-steps.yml", **variables).returncode == 0
        # The action reads these two keys of every row.
        return {row["name"]: row["real_time"] for row in json.loads(Path("steps.json").read_text())["benchmarks"]}

    lost = run("github-steps.yml")
    assert lost.returncode == 3 and "no baseline" in lost.stderr
    before, after = times("fast", 20, ACCEPT="true"), times("slow", 200)
    (name,) = before
    assert after[name] > 1.1 * before[name] and "alert-threshold: 110%" in (RECIPES / "github-steps.yml").read_text()


@pytest.mark.extended
def test_slower_code_turns_the_jenkins_job_red(mergewise):
    def job(number, program):
        checkout(".", program)
        subprocess.run(
            "git init -q && git -c user.name=ci -c user.email=ci@example.com commit -q --allow-empty -m a",
            shell=True,
            check=True,
            env=os.environ | {"GIT_COMMITTER_DATE": f"2026-03-0{number}T00:00:00Z"},
        )
        return run("Jenkinsfile", BUILD_NUMBER=str(number), GIT_COMMIT=f"{COMMIT[:-1]}{number}")

    done = job(1, install("fast"))
    assert done.returncode == 3 and "1 of the 8 entries" in done.stdout, done.stderr
    repeat_first_night(mergewise, "--db", "speed.db")
    done = job(2, install("slow", forward_ms=100))
    assert done.returncode == 1 and f"a step at {COMMIT[:-1]}2" in done.stdout, done.stderr
    done = job(3, "false")
    assert done.returncode == 3 and "its job failed" in done.stdout, done.stderr


def test_a_failed_launcher_turns_the_slurm_job_red(mergewise):
    script("tools/srun", "exit 1")
    done = run("slurm-cluster.sh", SLURM_JOB_ID="1")
    assert done.returncode == 3 and "its job failed" in done.stdout, done.stderr
    assert mergewise("history check").code == 3 and not Path("reference").exists()


@pytest.mark.parametrize(
    ("complete", "code", "resumes"), [("true", 0, False), ("true", 3, False), ("false", 3, True), ("false", 2, False)]
)
def test_the_next_night_with_the_same_job_id_resumes_only_what_can_be_finished(complete, code, resumes):
    script("reference/result.json", "")
    script("tools/mergewise", "touch history.html")
    script(
        "tools/srun",
        f"""[ "$5" = run ] || exit 0
        echo '{{"complete": {complete}}}' >>out/7/result.json
        exit {code}""",
    )
    for _ in range(3):
        assert run("slurm-cluster.sh", SLURM_JOB_ID="7").returncode == (3 if code else 0)
    runs = {file.parent.name: len(file.read_text().splitlines()) for file in Path("out").glob("*/result.json")}
    assert runs == ({"7": 3} if resumes else {"7": 1, "7.1": 1, "7.2": 1})


def test_a_night_whose_check_names_a_host_is_measured_and_fails():
    script("reference/result.json", "")
    script("tools/mergewise", "touch history.html")
    script("tools/srun", 'echo "$5 $6" >>started; [ "$5" != check ] || { echo "Fix: n2 is slow"; exit 3; }')
    done = run("slurm-cluster.sh", SLURM_JOB_ID="7")
    assert done.returncode == 3 and "Fix: n2 is slow" in done.stdout
    assert Path("started").read_text().split("\n")[::2] == ["check --device", "run reference/result.json"]


@pytest.mark.slow
def test_a_night_outlasts_the_budget_of_its_reference_and_names_a_time_limit_that_is_too_short(mergewise):
    Path("net.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "net",
                "forward_ns": 1e8,
                "ranks": 2,
                "tensors": [{"name": "t", "bytes": 4, "backward_ns": 0}],
                "all_reduce": {"model": "linear", "a_ns": 1000, "b_ns_per_byte": 1},
            }
        )
    )
    Path("site.yaml").write_text(
        "{name: site, workloads: [{profile: net.json}], strategies: [single], ranks: [1, 2], "
        "iterations: {block: 5, max: 10}}"
    )
    subprocess.run(["mergewise", "run", "site.yaml", "-o", "reference"], check=True, capture_output=True)
    reference = json.loads(Path("reference/result.json").read_text())
    Path("reference/result.json").write_text(json.dumps(reference | {"config": reference["config"] | {"budget": "1s"}}))
    script("tools/srun", 'shift 3; [ "$1" != env ] || exit 0; exec "$@"')
    script("tools/squeue", 'if [ "$5" = %l ]; then echo 2-00:00:00; else echo "$LEFT"; fi')
    done = run("slurm-cluster.sh", SLURM_JOB_ID="1", SLURM_JOB_NODELIST="n1", LEFT="1-01:01:40")
    assert "1 of the 8 entries" in done.stdout and "incomplete" not in done.stdout + done.stderr, done.stderr
    assert json.loads(Path("out/1/result.json").read_text())["config"]["budget"] == "81091000ms"
    done = run("slurm-cluster.sh", SLURM_JOB_ID="2", SLURM_JOB_NODELIST="n1", LEFT="0:01")
    assert done.returncode == 3 and "raise Slurm's time limit of 2-00:00:00" in done.stderr, done.stderr


@pytest.mark.extended
def test_a_throttled_cluster_turns_the_slurm_job_red(mergewise, monkeypatch):
    if os.geteuid() != 0 or subprocess.run(["unshare", "--net", "true"], check=False).returncode != 0:
        needs.skip_or_fail("needs root and network namespaces")
    monkeypatch.setenv("PATH", str(install("installed").parent), prepend=":")
    monkeypatch.setenv("DEVICE", "cpu")
    monkeypatch.setenv("CONFIG", "ci")
    monkeypatch.setenv("LARGEST", "256KiB")
    script("tools/srun", f'shift 3; exec {ROOT}/ci/cluster.sh 2 "$RATE" -- "$@" --interface eth0')
    done = run("slurm-cluster.sh", SLURM_JOB_ID="1", RATE="10gbit")
    assert done.returncode == 3 and "1 of the 8 entries" in done.stdout, done.stderr
    repeat_first_night(mergewise)
    assert run("slurm-cluster.sh", SLURM_JOB_ID="2", RATE="20mbit").returncode == 1
    case = mergewise("history check --format json").cases["all_reduce of 256 KiB, back_to_back, 2 ranks"]
    assert case["verdict"] == "slower" and not case["cause"]["changed"]


@pytest.mark.nightly
def test_a_slower_model_turns_the_github_job_red(monkeypatch):
    if not Path(needs.NEW_TORCH_PYTHON).exists():
        needs.skip_or_fail("needs PyTorch: run ci/setup.sh --tests")
    monkeypatch.setenv("PATH", str(install("installed").parent), prepend=":")
    script("tools/mergewise-export", f'exec {needs.NEW_TORCH_PYTHON} -m mergewise_export "$@"')
    for side, seconds in (("base", 0.005), ("new", 0.06)):
        Path(side).mkdir()
        Path(side, "model.py").write_text(
            "import time, torch\ndef build():\n    net = torch.nn.Linear(4, 4)\n"
            f"    net.register_forward_pre_hook(lambda *_: time.sleep({seconds}))\n    return net\n"
        )
    done = run(
        "github-model.yml", MODEL="--model model:build --batch 2 --input-shape 4", BASE="1234abc", GITHUB_SHA=COMMIT
    )
    assert done.returncode == 1 and "Changed layer times: forward" in done.stdout, done.stderr
