# SPDX-License-Identifier: Apache-2.0
"""A profile means the same to `plan`, `run` and `simulate`."""

import json

import pytest


def line(a_ns):
    return {"model": "linear", "a_ns": a_ns, "b_ns_per_byte": 1}


PROFILE = {
    "schema": "mergewise/profile/1",
    "name": "p",
    "forward_ns": 1e5,
    "ranks": 2,
    "tensors": [{"name": f"t{i}", "bytes": 4000, "backward_ns": 1e4} for i in range(8)],
    "all_reduce": line(2e4),
    "all_gather": line(1e4),
    "compressors": {"topk": {"compress": line(3e3), "decompress": line(2e3)}},
}
CAPS = {"options": {"cap_bytes": 8000, "first_cap_bytes": 8000}}
TOPK = {"compressor": "topk", "density": 0.25, "compressor_options": {"messages": 2}}


def outcome(program, folder, command, profiles, **keys):
    """Its cases and its standard error."""
    for index, changes in enumerate(profiles):
        (folder / f"{index}.json").write_text(json.dumps(PROFILE | {"name": f"p{index}"} | changes))
    config = {"name": "c", "workloads": [{"profile": f"{i}.json"} for i in range(len(profiles))], "strategies": ["ddp"]}
    if command == "run":
        config |= {"ranks": [2], "iterations": {"block": 1, "max": 1}}
    (folder / "config.yaml").write_text(json.dumps(config | keys))
    done = program.run(command, folder / "config.yaml", "--out", folder / "out", "--format", "json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)["cases"], done.stderr


@pytest.mark.parametrize("command", ["run", "simulate"])
@pytest.mark.parametrize(
    ("keys", "flags"),
    [
        ({}, []),
        ({"compressors": ["none"]}, ["--compressor", "none"]),
        ({"compressors": ["topk"]}, ["--compressor", "topk"]),
        ({"strategies": [{"ddp": {"cap_bytes": 16000}}]}, ["--option", "cap_bytes=16000"]),
    ],
)
def test_each_profile_gives_the_plan_and_prediction_of_plan(program, tmp_path, command, keys, flags):
    profiles = [{}, CAPS, TOPK, {"update": line(1e3)}, {"pack": line(2e3), "unpack": line(4e3)}]
    cases, _ = outcome(program, tmp_path, command, profiles, **keys)
    assert len(cases) == len(profiles)
    for index, case in enumerate(cases):
        plan = program.json(
            "plan", "--profile", tmp_path / f"{index}.json", "--strategy", "ddp", *flags, "--format", "json"
        )
        assert case["plan"]["groups"] == plan["groups"]
        assert case["predicted_ns"] == pytest.approx(plan["iteration_ns"]), profiles[index]


@pytest.mark.parametrize("command", ["run", "simulate"])
def test_only_an_option_that_no_strategy_knows_is_noted(program, tmp_path, command):
    profile = {"options": {"cap_bytes": 8000, "colour": 1}}
    _, notes = outcome(program, tmp_path, command, [profile], strategies=["wfbp", "ddp"])
    assert notes.count("'colour'") == 1 and "cap_bytes" not in notes


def test_a_run_says_which_costs_it_predicts_but_does_not_replay(program, tmp_path):
    profile = {"update": line(1e3), "pack": line(2e3)}
    (sliced,), notes = outcome(program, tmp_path, "run", [profile])
    assert "`update`" in notes and "`buffers: copy`" in notes
    (copied,), notes = outcome(program, tmp_path, "run", [profile], buffers="copy")
    assert "`buffers: copy`" not in notes and copied["predicted_ns"] == sliced["predicted_ns"]
