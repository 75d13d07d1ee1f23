# SPDX-License-Identifier: Apache-2.0
"""`mergewise run RESULT` measures stored plans again."""

import json
import shlex
import shutil
from pathlib import Path

import pytest
from processes import ROOT, result_of

pytestmark = pytest.mark.gated

FEW = {"block": 1, "max": 2}


@pytest.fixture(autouse=True)
def in_its_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def planned(result, *more):
    return [
        [case.get(key) for key in ("strategy", "options", "compressor", "ranks", "status", "plan", *more)]
        for case in result["cases"]
    ]


def workloads(result):
    """A repetition gives the ratio that it measured if the stored costs are far from that, so it is left out."""
    return [case["workload"] | {"comm_ratio": None} for case in result["cases"]]


def refusal(program, *arguments):
    done = program.run("run", *arguments)
    assert done.returncode == 2 and done.stderr.count("\n") == 1, done.stderr
    return done.stderr


@pytest.mark.sanitized
def test_the_printed_command_repeats_every_plan_without_any_other_file(program, make_config):
    Path("own.yaml").write_text("groups: [2, 3]")
    config = make_config(
        strategies=["horovod", {"dear": {"cap_bytes": 4000}}, "mergecomp", {"plan": "own.yaml"}],
        compressors=["none", {"topk": {"density": 0.1}}],
        ranks=[1, 2],
        buffers="copy",
        iterations=FEW,
    )
    said = program.run("run", config, "-o", "it's mine", "-v").stdout
    (command,) = (shlex.split(line) for line in said.splitlines() if line.strip().startswith("mergewise run"))
    for file in Path().glob("*.yaml"):
        file.unlink()
    done = program.run(*command[1:])
    assert done.returncode == 0 and "calibrat" not in done.stdout + done.stderr, done.stderr
    assert program.run("run", "out/small-repeat").returncode == 0
    first = result_of(Path("it's mine"))
    for again in (result_of(Path("out", name)) for name in ("small-repeat", "small-repeat-repeat")):
        keys = ("predicted_ns", "within_optimal")
        assert planned(again, *keys) == planned(first, *keys)
        assert workloads(again) == workloads(first)
        assert (again["profiles"], again["config"], again["calibrations"]) == (first["profiles"], first["config"], [])
        assert again["cases"][0]["samples_ns"] != first["cases"][0]["samples_ns"]


def test_real_gemms_find_their_model_beside_the_result(program, make_config):
    shutil.copy(ROOT / "configs/models/tiny.yaml", "mine.yaml")
    config = make_config(
        workloads=[{"file": "mine.yaml"}], compute={"mode": "gemm"}, strategies=["optimal"], iterations=FEW
    )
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
    for flags, why in [
        (["-o", "launch-1"], "file to read"),
        (["-o", ".", "--launches", 2], "file to read"),
        (["--ranks", 3], "measured on 2 ranks"),
        (["--compressor", "topk"], "as it was measured"),
        (["--strategy", "dear"], "no cost of"),
        (["--strategy", "bytescheduler"], "cannot be replayed"),
    ]:
        assert why in refusal(program, "launch-1/result.json", *flags)
    case = first["cases"][0]
    for change, why in [
        ({"simulated": True}, "simulation"),
        ({"cases": []}, "no cases"),
        ({"profiles": {}}, "damaged"),
        ({"cases": [case | {"spans": [], "plan": case["plan"] | {"groups": [9]}}]}, "plan"),
        ({"setup": first["setup"] | {"ranks_per_host": [1, 1]}}, "launcher"),
    ]:
        Path("changed.json").write_text(json.dumps(first | change))
        assert why in refusal(program, "changed.json")
    assert Path("launch-1/result.json").read_bytes() == stored and not Path("out").exists()


def test_a_result_of_an_earlier_release_keeps_its_plans(program):
    file = ROOT / "tests/golden/old_results/b025aeb5/result.json"
    assert planned(program.json("run", file, "--json")) == planned(json.loads(file.read_text()))


def test_a_run_keeps_its_id_only_when_it_is_resumed(program, make_config):
    config = make_config(strategies=["ddp"], iterations=FEW)
    first = program.json("run", config, "-o", "first", "--json")
    assert program.json("run", config, "-o", "first", "--resume", "--json")["run_id"] == first["run_id"]
    stopped = first | {"complete": False, "cases": [case | {"status": "partial"} for case in first["cases"]]}
    Path("first/result.json").write_text(json.dumps(stopped))
    assert program.json("run", config, "-o", "first", "--resume", "--json")["run_id"] == first["run_id"]
    assert program.run("run", "first", "--launches", 2, "-o", "again").returncode == 0
    assert len({first["run_id"], *(result_of(Path(f"again/launch-{n}"))["run_id"] for n in (1, 2))}) == 3


def test_a_case_records_its_named_options_and_its_collectives(program, make_config):
    strategies = ["ddp", {"ddp": {"cap_bytes": ["1kB", "25MiB"]}}]
    # 44,400 bytes take 35.5 ms on this link.
    config = make_config(strategies=strategies, iterations=FEW, link={"a_us": 0, "gbps": 0.01})
    for result in (program.json("run", config, "--json"), program.json("run", "out/small", "--json")):
        assert [case["named_options"] for case in result["cases"]] == [{}, {"cap_bytes": 1000}, {"cap_bytes": 25 << 20}]
        assert all(35e6 < case["collectives_ns"] < 35e7 for case in result["cases"])


def test_a_strategy_is_added_with_the_stored_costs(program, make_config):
    config = make_config(
        strategies=["ddp", "optimal"],
        compressors=["none", "topk"],
        iterations=FEW,
        strategies_by_compressor={"topk": ["ddp"]},
    )
    first = program.json("run", config, "-o", "first", "--json")
    added = program.json("run", "first", "--strategy", "optimal,mg_wfbp", "-o", "added", "--json")
    assert [(case["compressor"], case["strategy"], case["status"]) for case in added["cases"]] == [
        (compressor, strategy, "ok") for compressor in ("none", "topk") for strategy in ("ddp", "optimal", "mg_wfbp")
    ]
    assert (added["profiles"], added["calibrations"]) == (first["profiles"], [])
    for case in added["cases"][2::3]:
        Path("profile.json").write_text(json.dumps(first["profiles"][case["profile"]]))
        expected = program.json("plan", "--profile", "profile.json", "--strategy", "mg_wfbp", "--json")
        assert (case["plan"]["groups"], case["named_options"]) == (expected["groups"], {})
    assert planned(program.json("run", "added", "--json")) == planned(added)


def test_an_edit_that_names_something_without_a_case_is_refused(program, make_config):
    first = program.json("run", make_config(strategies=[{"ddp": {"cap_bytes": 1000}}], iterations=FEW), "--json")
    config, model = first["config"], {"model": "resnet50", "batch": 2}

    def edited(**changes):
        Path("edited.json").write_text(json.dumps(first | {"config": config | changes}))
        return "edited.json"

    for changes, name in [
        ({"strategies": [*config["strategies"], "mg_wfbp"]}, "strategy 'mg_wfbp'"),
        ({"strategies": [*config["strategies"], "dear"]}, "strategy 'dear'"),
        ({"strategies": [*config["strategies"], "ddp"]}, "strategy 'ddp'"),
        ({"strategies": [{"ddp": {"cap_bytes": "4MiB"}}]}, "4MiB"),
        ({"strategies_by_compressor": {"none": ["wfbp"]}}, "strategy 'wfbp'"),
        ({"compressors": ["none", "topk"]}, "compressor 'topk'"),
        ({"workloads": [*config["workloads"], model]}, "resnet50"),
        ({"workloads": [model]}, "resnet50"),
    ]:
        said = refusal(program, edited(**changes))
        assert name in said and "has no case" in said
    again = program.json(
        "run",
        edited(iterations={"block": 1, "max": 3, "target": 1e-9}, workloads=[{"file": "moved/small.model.yaml"}]),
        "--json",
    )
    assert len(again["cases"][0]["samples_ns"]) == 3


def with_workload(result, workload):
    Path("edited.json").write_text(json.dumps(result | {"config": result["config"] | {"workloads": [workload]}}))
    return "edited.json"


def test_an_edit_that_swaps_a_workloads_file_is_refused(program, make_config):
    first = program.json("run", make_config(strategies=["ddp"], iterations=FEW), "-o", "first", "--json")
    repeated = program.json("run", "first", "--json")
    make_config("other", tensors=[(8000, 0.5)])
    Path("slower").mkdir()
    model = json.loads(Path("small.model.yaml").read_text())
    Path("slower/small.model.yaml").write_text(json.dumps(model | {"forward_ms": 2.0}))
    for result in (first, repeated):
        for file in ("other.model.yaml", "slower/small.model.yaml", "missing.yaml"):
            said = refusal(program, with_workload(result, {"file": file}))
            assert file in said and "has no case" in said
    del first["setup"]["workloads"]  # Earlier releases did not record it.
    assert "has no case" in refusal(program, with_workload(first, {"file": "other.model.yaml"}))


def test_an_edit_of_a_built_in_model_is_refused(program, make_config):
    model = {"model": "resnet18", "batch": 1}
    config = make_config(workloads=[model], strategies=["single"], ranks=[1], iterations=FEW)
    first = program.json("run", config, "--json")
    for change in ({"lora": 8}, {"model": "resnet_18"}, {"model": "someone/some-model"}, {"batch": 2}):
        assert "has no case" in refusal(program, with_workload(first, model | change))
    assert "has no case" in refusal(program, with_workload(first, {"file": "small.model.yaml"}))


def test_a_result_and_its_files_may_move(program, make_config, monkeypatch):
    first = program.json("run", make_config(strategies=["ddp"], iterations=FEW), "--json")
    Path("sent").mkdir()
    shutil.move("out/small/result.json", "sent")
    shutil.move(with_workload(first, {"file": "renamed.yaml"}), "sent")
    shutil.move("small.model.yaml", "sent/renamed.yaml")
    make_config(tensors=[(8000, 0.5)])  # Another model now has the measured one's path.
    monkeypatch.chdir("out")
    for result in ("../sent/result.json", "../sent/edited.json", "out/small-repeat"):
        again = program.json("run", result, "--json")
        assert (planned(again), workloads(again)) == (planned(first), workloads(first))


def test_all_strategies_of_a_profile_can_be_repeated(program, make_config):
    Path("profile.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "net",
                "ranks": 2,
                "forward_ns": 1000,
                "tensors": [{"name": "t", "bytes": 400, "backward_ns": 1000}],
                "all_reduce": {"model": "linear", "a_ns": 1000, "b_ns_per_byte": 1},
            }
        )
    )
    config = make_config(workloads=[{"profile": "profile.json"}], strategies="all", iterations=FEW)
    first = program.json("run", config, "--json")
    assert "dear" in first["config"]["strategies"] and "dear" not in {case["strategy"] for case in first["cases"]}
    assert planned(program.json("run", "out/small", "--strategy", "all", "--json")) == planned(first)
