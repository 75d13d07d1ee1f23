# SPDX-License-Identifier: Apache-2.0
"""`mergewise run RESULT` measures stored plans again."""

import json
import shlex
import shutil
from pathlib import Path

import pytest
from processes import ROOT, result_of

FEW = {"block": 1, "max": 2}


@pytest.fixture(autouse=True)
def in_its_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def planned(result, *more):
    return [[case.get(key) for key in ("strategy", "options", "compressor", "ranks", "status", "plan", *more)]
            for case in result["cases"]]


def refusal(program, *arguments):
    done = program.run("run", *arguments)
    assert done.returncode == 2 and done.stderr.count("\n") == 1, done.stderr
    return done.stderr


@pytest.mark.sanitized
def test_the_printed_command_repeats_every_plan_without_any_other_file(program, make_config):
    Path("own.yaml").write_text("groups: [2, 3]")
    config = make_config(strategies=["horovod", {"dear": {"cap_bytes": 4000}}, "mergecomp", {"plan": "own.yaml"}],
                         compressors=["none", {"topk": {"density": 0.1}}], ranks=[1, 2], buffers="copy", iterations=FEW)
    said = program.run("run", config, "-o", "it's mine").stdout
    (command,) = (shlex.split(line) for line in said.splitlines() if line.strip().startswith("mergewise run"))
    for file in Path().glob("*.yaml"):
        file.unlink()
    done = program.run(*command[1:])
    assert done.returncode == 0 and "calibrat" not in done.stdout + done.stderr, done.stderr
    assert program.run("run", "out/small-repeat").returncode == 0
    first = result_of(Path("it's mine"))
    for again in (result_of(Path("out", name)) for name in ("small-repeat", "small-repeat-repeat")):
        keys = ("workload", "predicted_ns", "within_optimal")
        assert planned(again, *keys) == planned(first, *keys)
        assert (again["profiles"], again["config"], again["calibrations"]) == (first["profiles"], first["config"], [])
        assert again["cases"][0]["samples_ns"] != first["cases"][0]["samples_ns"]


def test_real_gemms_find_their_model_beside_the_result(program, make_config):
    shutil.copy(ROOT / "configs/models/tiny.yaml", "mine.yaml")
    config = make_config(workloads=[{"file": "mine.yaml"}], compute={"mode": "gemm"}, strategies=["optimal"],
                         iterations=FEW)
    first = program.json("run", config, "-o", "sent", "--json")
    text = Path("mine.yaml").read_text()
    Path("mine.yaml").unlink()
    assert "put its file beside the result" in refusal(program, "sent")
    (profile,) = first["profiles"].values()
    Path("sent/mine.yaml").write_text(text.replace(profile["tensors"][0]["name"], "renamed"))
    assert "another tensor" in refusal(program, "sent")
    Path("sent/mine.yaml").write_text(text)
    again = program.json("run", "sent", "--json")
    (new,) = again["profiles"].values()
    assert planned(again) == planned(first) and again["calibrations"] == []
    assert new["all_reduce"] == profile["all_reduce"] and new["forward_ns"] != profile["forward_ns"]


def test_what_would_be_another_run_is_refused(program, make_config):
    first = program.json("run", make_config(iterations=FEW), "-o", "launch-1", "--json")
    stored = Path("launch-1/result.json").read_bytes()
    for flags, why in [(["-o", "launch-1"], "file to read"), (["-o", ".", "--launches", 2], "file to read"),
                       (["--ranks", 3], "measured on 2 ranks"), (["--strategy", "ddp"], "as it was measured")]:
        assert why in refusal(program, "launch-1/result.json", *flags)
    case = first["cases"][0]
    for change, why in [({"simulated": True}, "simulation"), ({"cases": []}, "no cases"), ({"profiles": {}}, "damaged"),
                        ({"cases": [case | {"spans": [], "plan": case["plan"] | {"groups": [9]}}]}, "plan"),
                        ({"setup": first["setup"] | {"ranks_per_host": [1, 1]}}, "launcher")]:
        Path("changed.json").write_text(json.dumps(first | change))
        assert why in refusal(program, "changed.json")
    assert Path("launch-1/result.json").read_bytes() == stored and not Path("out").exists()


def test_a_result_of_an_earlier_release_keeps_its_plans(program):
    file = ROOT / "tests/golden/b025aeb5/result.json"
    assert planned(program.json("run", file, "--json")) == planned(json.loads(file.read_text()))
