# SPDX-License-Identifier: Apache-2.0
"""int8 and int4 in `plan`, `simulate` and the advice. Times worked out by hand are in ms."""

import json

import pytest
from processes import result_of
from test_diagnose_results import MS, diagnoses, line, profile, simulation

KERNELS = {"compress": line(1), "reduce": line(2), "decompress": line(3)}
ROUNDS = {"compress": line(0), "rounds": line(5), "decompress": line(3)}
ONE_LINE = 'mergewise.compress_gradients(model, "int8")'


@pytest.fixture(autouse=True)
def in_a_directory_of_its_own(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def flat(**more):
    """40 MB are 78125 blocks. A share of 4 has 19532 of them: 2539168 bytes with int8, and 1289120 with int4."""
    costs = {"int8": KERNELS, "int4": KERNELS, "topk": {"compress": line(1), "decompress": line(1)}}
    return profile([10], [40], all_to_all=line(1, 0.5), all_gather=line(1, 2), compressors=costs) | more


def plan(program, tmp_path, given, compressor):
    (tmp_path / "profile.json").write_text(json.dumps(given))
    return program.run("plan", "--profile", "profile.json", "--strategy", "optimal", "--compressor", compressor)


def test_a_simulation_counts_both_rounds_and_all_three_kernels(program, tmp_path):
    command = simulation(tmp_path, flat(), ["single"], compressors=["int8", "int4"])
    cases = program.json(*command, "--format", "json")["cases"]
    assert [case["predicted_ns"] for case in cases] == [118 * MS + 4 * share for share in (2539168, 1289120)]
    assert {(case["topology"], case["plan"]["collective"]) for case in cases} == {("flat", "all_to_all")}


def test_a_plan_names_what_its_profile_lacks(program, tmp_path):
    given = flat()
    assert "iteration 128.2 ms" in plan(program, tmp_path, given, "int8").stdout
    assert "costs of a flat exchange" in plan(program, tmp_path, given, "int8,topology=hierarchical").stderr
    del given["all_to_all"]
    done = plan(program, tmp_path, given, "int8")
    assert done.returncode == 2 and "'all_to_all'" in done.stderr and "calibrate --compressor int8" in done.stderr


def test_the_topology_follows_the_nodes_and_is_named(program, make_config, tmp_path):
    config = make_config(
        workloads=[{"model": "resnet18", "batch": 1}],
        strategies=["single"],
        ranks=[4, 16],
        clusters=["v100_pcie_10g"],
        compressors=["none", "int8", {"int8": {"topology": "flat"}}],
    )
    done = program.run("simulate", config, "--out", tmp_path / "out")
    cases = result_of(tmp_path / "out")["cases"]
    assert [case.get("topology") for case in cases] == [None, None, "flat", "hierarchical", "flat", "flat"]
    assert "exchange is hierarchical" in done.stdout
    dense, hierarchical, among_all = (case["predicted_ns"] - case["compute_alone_ns"] for case in cases[1::2])
    assert hierarchical < 0.5 * dense and among_all > 1.5 * hierarchical


def test_rounds_of_another_network_are_not_carried_to_a_cluster(program, tmp_path):
    def simulate(given, **keys):
        done = program.run(*simulation(tmp_path, given, ["single"], compressors=["int8"], **keys))
        return done, None if done.returncode else result_of(tmp_path / "out")["cases"][0]

    given, cluster = flat(compressors={"int8": ROUNDS}), {"clusters": ["ethernet_10g"], "ranks": [4]}
    assert simulate(given)[1]["predicted_ns"] == 118 * MS
    done, _ = simulate(given, **cluster)
    assert "not the costs of the kernels alone" in " ".join((done.stdout + done.stderr).split())
    _, case = simulate(given, accelerators=["a100"], **cluster)
    assert (case["compression_modelled_on"], case["topology"]) == ("a100", "flat")
    done, _ = simulate(flat(), compressor_costs={"int8": ROUNDS}, **cluster)
    assert done.returncode == 2 and "the same on every cluster" in done.stderr


def test_int8_is_advised_before_a_faster_compressor(program, tmp_path):
    dense, *_ = diagnoses(program, tmp_path, flat(), "single", compressors=["none", "topk", "int4", "int8"])
    assert (dense["remedy"]["compressor"], dense["alternative"]["compressor"]) == ("int8", "topk")
    said = " ".join(program.run("diagnose", tmp_path / "out").stdout.split())
    assert ONE_LINE in said and "int4 is not advised" in said and "With topk, a training may need more" in said
    assert "unscaled column" in said


def test_int8_is_not_advised_where_it_was_tried_and_is_slower(program, tmp_path):
    dense, *_ = diagnoses(program, tmp_path, flat(all_to_all=line(50)), "single", compressors=["none", "topk", "int8"])
    assert (dense["remedy"]["kind"], dense["alternative"]["compressor"]) == ("none", "topk")
    assert "compress_gradients" not in program.run("diagnose", tmp_path / "out").stdout
