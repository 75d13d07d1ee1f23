# SPDX-License-Identifier: Apache-2.0
"""What the commands say about the device that they measure, and about the build."""

import re
import shutil
import subprocess

import pytest
from needs import BUILD, need_gpu_module
from processes import ROOT

TINY = ROOT / "configs/models/tiny.yaml"


@pytest.mark.parametrize(
    "command",
    [
        ["run", "small.yaml"],
        ["calibrate", "--largest", 4, "--collectives", "all_reduce", "--variants", "isolated"],
        ["check"],
        ["recommend", "--file", "small.model.yaml", "--budget", "5s"],
    ],
    ids=lambda command: command[0],
)
def test_the_first_line_names_the_cpu_and_gloo(program, make_config, tmp_path, monkeypatch, command):
    monkeypatch.chdir(tmp_path)
    make_config(strategies=["single"], ranks="all")
    done = program.run(*command)
    assert re.match(r"Device: cpu( \(.+ on rank 0\))?; collective library: Gloo\n", done.stdout), done.stderr
    assert "--device cuda measures" not in done.stderr


@pytest.mark.parametrize("arguments", [[], ["--link", "50,10"]])
def test_recommend_rejects_cuda_before_it_starts_ranks(program, tmp_path, arguments):
    done = program.run("recommend", "--file", TINY, "--device", "cuda", "--out", tmp_path / "out", *arguments)
    assert done.returncode == 2 and done.stderr.count("no GPU can be used") == 1
    assert not (tmp_path / "out").exists()


def test_version_describes_the_build(program):
    short = program.run("--version").stdout
    assert re.fullmatch(r"\d+\.\d+\.\d+\n", short)
    text, build = program.run("version").stdout, program.json("version", "--format", "json")
    assert text.startswith(f"mergewise {short}Commit:  {build['git_revision'] or 'unknown'}")
    if build["git_revision"]:
        assert subprocess.run(["git", "-C", ROOT, "cat-file", "-e", build["git_revision"]], check=False).returncode == 0
    has_module = (program.path.parents[1] / "lib/mergewise_gpu.so").exists()
    if build["cuda"] is None:
        assert "CUDA:    none" in text and not has_module
        return
    assert build["cuda"]["gpu_module"] == has_module
    assert re.search(rf"^CUDA: +{build['cuda']['version']}", text, re.MULTILINE)
    assert re.search(r"^Targets:( (sm|compute)_\d+\w?| all[\w-]*| native)+$", text, re.MULTILINE)
    assert ("for one GPU target" in text) == (len(set(re.findall(r"(?:sm|compute)_(\w+)", text))) == 1)


@pytest.mark.parametrize("words", [["version"], ["list", "devices"]])
def test_the_demos_binary_says_how_to_build_its_module_for_gpus(tmp_path, words):
    need_gpu_module(BUILD / "lib/mergewise_gpu.so")
    (tmp_path / "bin").mkdir()
    alone = shutil.copy(BUILD / "bin/mergewise", tmp_path / "bin")
    said = subprocess.run([alone, *words], capture_output=True, text=True, check=True).stdout
    assert "ci/build.sh release mergewise" in " ".join(said.split())
