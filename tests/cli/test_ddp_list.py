# SPDX-License-Identifier: Apache-2.0
"""DDP's list of caps: printed by `plan --export ddp`, and taken back by the strategy `ddp` in every place."""

import itertools
import json

import pytest

MIB = 1 << 20


@pytest.fixture
def profile(tmp_path):
    """Writes a profile of six tensors of 1 MiB, whose best groups grow, since the network is the slower part."""

    def write(tensor=lambda index: {}, **keys):
        tensors = [{"name": f"t{i}", "bytes": MIB, "backward_ns": 1e6, **tensor(i)} for i in range(6)]
        (tmp_path / "p.json").write_text(
            json.dumps(
                {
                    "schema": "mergewise/profile/1",
                    "name": "six",
                    "forward_ns": 1e6,
                    "ranks": 2,
                    "tensors": tensors,
                    "all_reduce": {"model": "linear", "a_ns": 1e6, "b_ns_per_byte": 1.5},
                    **keys,
                }
            )
        )
        return tmp_path / "p.json"

    return write


def plan(program, file, strategy, *more):
    return program.json("plan", "--profile", file, "--strategy", strategy, "--format", "json", *more)


@pytest.mark.parametrize("flags", [(), ("--find-unused-parameters",)])
def test_the_exported_list_gives_ddp_the_plan(program, profile, flags):
    best = plan(program, profile(), "optimal")
    exported = plan(program, profile(), "optimal", "--export", "DDP", *flags)
    caps = [size / MIB for size in best["group_bytes"]]
    assert caps != caps[::-1] and exported["bucket_cap_mb_list"] == (caps[::-1] if flags else caps)
    assert exported["schema"] == "mergewise/ddp/1" and exported["find_unused_parameters"] == bool(flags)
    again = plan(program, profile(), "ddp", "--option", f"caps={exported['bucket_cap_mb_list']}", *flags)
    assert (again["groups"], again["iteration_ns"]) == (best["groups"], exported["iteration_ns"])


@pytest.mark.parametrize("caps", [[1, 2], ["1MiB", "2048 KiB"], "1, 2"])
def test_profiles_and_configs_take_the_list(program, profile, tmp_path, caps):
    assert plan(program, profile(options={"caps": caps}), "ddp")["groups"] == [1, 3, 5, 6]
    (tmp_path / "s.yaml").write_text(
        json.dumps(
            {
                "name": "s",
                "workloads": [{"profile": str(profile())}],
                "strategies": [{"ddp": {"caps": caps}}],
                "clusters": ["ethernet_10g"],
                "ranks": [2],
            }
        )
    )
    assert program.run("simulate", tmp_path / "s.yaml", "--out", tmp_path / "out").returncode == 0
    case = json.loads((tmp_path / "out/result.json").read_text())["cases"][0]
    assert case["plan"]["groups"] == [1, 3, 5, 6] and case["options"]["caps"] == "1,2"


def test_a_list_in_bytes_gets_a_note_and_a_wrong_one_a_refusal(program, profile):
    arguments = ("plan", "--profile", profile(), "--strategy", "ddp", "--option")
    assert "count MiB" in program.run(*arguments, "caps=1048576,26214400").stderr
    done = program.run(*arguments, "caps=1,big")
    assert done.returncode == 2 and "option 'caps' has 'big'" in done.stderr


def test_a_config_may_set_written_out_caps_beside_the_defaults(program, profile, tmp_path):
    strategies = ["ddp", {"ddp": {"cap_bytes": 25 * MIB}}, {"ddp": {"first_cap_bytes": MIB}}]
    (tmp_path / "s.yaml").write_text(
        json.dumps(
            {
                "name": "s",
                "workloads": [{"profile": str(profile())}],
                "strategies": strategies,
                "clusters": ["ethernet_10g"],
                "ranks": [2],
            }
        )
    )
    assert program.run("simulate", tmp_path / "s.yaml", "--out", tmp_path / "out").returncode == 0
    cases = json.loads((tmp_path / "out/result.json").read_text())["cases"]
    assert [case["plan"]["groups"] for case in cases] == [[1, 6], [6], [1, 6]]
    assert [case["options"]["first_cap_bytes"] for case in cases] == ["auto", 25 * MIB, MIB]
    explained = plan(program, profile(), "ddp", "--explain")["decisions"]
    assert [decision["merged"] for decision in explained] == [False, True, True, True, True]


def test_with_unused_parameters_a_plan_follows_the_registration(program, profile):
    file = profile(lambda index: {"registered": [4, 5, 2, 3, 0, 1][index]})
    planned = plan(program, file, "ddp", "--option", "find_unused_parameters=true")
    assert planned["tensors"] == ["t1", "t0", "t3", "t2", "t5", "t4"] and planned["groups"] == [5, 6]


def test_a_built_in_network_says_where_its_tensors_were_registered(program):
    defined = [tensor["name"] for tensor in program.json("describe", "resnet50", "--format", "json")["tensors"]]
    lines = program.run("describe", "resnet50", "--format", "yaml").stdout.splitlines()
    for place in (0, 2, len(defined) - 1):
        assert any(f'name: "{defined[place]}"' in line and line.endswith(f"registered: {place}}}") for line in lines)


def test_buckets_never_mix_types_and_only_plan_takes_several(program, profile, tmp_path):
    file = profile(lambda index: {"dtype": "bf16"} if index % 2 else {})
    for strategy in ("ddp", "optimal"):
        groups = plan(program, file, strategy, "--export", "ddp")["groups"]
        assert sorted(name for group in groups for name in group) == [f"t{i}" for i in range(6)]
        assert all(len({int(name[1]) % 2 for name in group}) == 1 for group in groups)
    (tmp_path / "r.yaml").write_text(
        json.dumps({"name": "r", "workloads": [{"profile": str(file)}], "strategies": ["ddp"], "ranks": [2]})
    )
    done = program.run("run", tmp_path / "r.yaml", "--out", tmp_path / "out")
    assert done.returncode == 2 and "tensor 't1' is bf16" in done.stderr


def test_a_plan_that_ddp_cannot_follow_is_refused(program, profile):
    done = program.run("plan", "--profile", profile(), "--strategy", "horovod", "--export", "ddp")
    assert done.returncode == 2 and "cannot be given to DDP" in done.stderr and done.stdout == ""


@pytest.mark.parametrize("flags", [(), ("--find-unused-parameters",)])
@pytest.mark.parametrize("compressor", ["topk,density=0.01", "fp16"])
def test_a_compressed_plan_is_exported_with_its_compressor(program, profile, compressor, flags):
    costs = {step: {"model": "linear", "a_ns": 2e5, "b_ns_per_byte": 0.1} for step in ("compress", "decompress")}
    file = profile(
        all_gather={"model": "linear", "a_ns": 1e5, "b_ns_per_byte": 40}, compressors={"topk": costs, "fp16": costs}
    )
    for strategy in ("optimal", "omgs", "mergecomp"):
        planned = plan(program, file, strategy, "--compressor", compressor)
        exported = plan(program, file, strategy, "--compressor", compressor, "--export", "ddp", *flags)
        ends = [0, *planned["groups"]]
        assert exported["bucket_bytes"] == [MIB * (end - begin) for begin, end in itertools.pairwise(ends)]
        assert exported["compress"] == compressor and (len(ends) > 2 or strategy != "optimal")
        assert exported["iteration_ns"] == pytest.approx(planned["iteration_ns"])
    assert "compress" not in plan(program, file, "optimal", "--export", "ddp")
