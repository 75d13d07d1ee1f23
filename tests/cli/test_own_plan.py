# SPDX-License-Identifier: Apache-2.0
"""A user's own buckets are replayed and simulated from a plan file."""

import json

import pytest


@pytest.mark.parametrize("command", ["run", "simulate"])
def test_groups_by_count_and_by_name_become_cases(program, make_config, tmp_path, command):
    (tmp_path / "a.json").write_text('{"schema": "mergewise/plan/1", "groups": [1, 3], "tensors": ["t0", "t1", "t2"]}')
    (tmp_path / "b.yaml").write_text("groups: [[t0, t1], [t2]]")
    config = make_config(strategies=[{"plan": "a.json"}, {"Plan": "b.yaml"}])
    if command == "simulate":
        kept = json.loads(config.read_text())
        del kept["iterations"], kept["seed"]
        config.write_text(json.dumps(kept | {"clusters": ["ethernet_10g"]}))
    result = program.json(command, config, "--out", tmp_path, "--format", "json")
    assert [(case["status"], case["options"], case["plan"]["groups"]) for case in result["cases"]] == [
        ("ok", {"file": "a.json", "unit": "tensor"}, [1, 3]),
        ("ok", {"file": "b.yaml", "unit": "tensor"}, [2, 3]),
    ]
    config.write_text(json.dumps(result["config"]))
    assert "plan file=b.yaml" in program.run(command, config, "--out", tmp_path).stdout


@pytest.mark.parametrize(
    ("plan", "said"),
    [
        ("groups: [1, 2]", "expected all 3"),
        ("groups: [2, 1]", "more than the 2 before"),
        ("groups: [4]", "at most"),
        ("groups: [[t1, t0, t2]]", "expected 't0'"),
        ("{groups: [3], tensors: [a, b, c]}", "expected 't0'"),
        ("{groups: [3], sends: []}", "name its strategy"),
        ("{schema: mergewise/plan/2, groups: [3]}", "expected 'mergewise/plan/1'"),
    ],
)
def test_a_plan_that_does_not_fit_is_refused_before_any_rank_starts(program, make_config, tmp_path, plan, said):
    (tmp_path / "p.yaml").write_text(plan)
    done = program.run("run", make_config(strategies=[{"plan": "p.yaml"}]), "--out", tmp_path)
    (line,) = done.stderr.splitlines()
    assert done.returncode == 2 and "p.yaml:1:" in line and said in line


@pytest.mark.parametrize(("key", "is_noted"), [("ordr", True), ("orders", True), ("comment", False)])
def test_a_key_that_resembles_a_known_one_gets_a_note(program, make_config, tmp_path, key, is_noted):
    (tmp_path / "p.yaml").write_text(f"{{groups: [1, 3], {key}: [1, 0]}}")
    done = program.run("run", make_config(strategies=[{"plan": "p.yaml"}]), "--dry-run")
    assert done.returncode == 0 and (key in done.stderr and "order" in done.stderr) == is_noted, done.stderr
