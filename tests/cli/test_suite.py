# SPDX-License-Identifier: Apache-2.0
"""One config for `run` and `simulate`: `strategies: all`, the keys of each, modeled costs, and the suite."""

import json

import pytest
from processes import result_of

pytestmark = pytest.mark.gated

OF_SIMULATE = {"clusters": ["ethernet_10g"], "simulated_ranks": [16]}
LINE = {"model": "linear", "a_ns": 1000, "b_ns_per_byte": 0.5}
# With these options a rank stops after the last check of its config, before it measures or connects.
ONLY_CHECK = ("--rank", 0, "--world-size", 2, "--launches", 2)
ALL_CHECKS_PASSED = "--launches starts the ranks anew"


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def ids(program):
    return [entry["id"] for entry in program.json("list", "strategies", "--format", "json")["strategies"]]


def simulated(program, config, *arguments):
    return program.json("simulate", config, "--format", "json", *arguments)


def test_one_config_serves_both_commands(program, make_config, ids, tmp_path):
    config = make_config(strategies="all", search="model", iterations={"block": 1, "max": 1}, **OF_SIMULATE)
    done = program.run("run", config, "--out", "run")
    assert done.returncode == 0, done.stderr
    assert done.stderr.count("only `mergewise simulate` reads: clusters, simulated_ranks") == 1
    cases = result_of(tmp_path / "run")["cases"]
    assert {(case["ranks"], case["status"], case["verified"]) for case in cases} == {(2, "ok", True)}
    assert [case["probes"] for case in cases] == [[]] * len(cases)
    measured = [case["strategy"] for case in cases]
    assert measured == [name for name in ids if name in measured]
    for name in set(ids) - {*measured, "fsdp"}:
        assert "cannot be replayed" in program.run("run", make_config("one", strategies=[name])).stderr
    assert "bytescheduler" not in measured
    assert [(case["strategy"], case["ranks"]) for case in simulated(program, config)["cases"]] == [
        (name, 16) for name in ids
    ]


def test_a_built_in_config_gets_no_note_on_keys_that_nobody_typed(program):
    for command in (["run", "--dry-run"], ["simulate"]):
        done = program.run(*command, "suite", "--model", "resnet18", "--strategy", "ddp")
        assert done.returncode == 0 and "ignoring the keys" not in done.stderr


def test_all_stands_beside_other_strategies(program, make_config, ids):
    config = make_config(strategies=[{"ddp": {"cap_bytes": 1000}}, "ALL", "wfbp"], **OF_SIMULATE)
    assert [case["strategy"] for case in simulated(program, config)["cases"]] == [
        "ddp",
        *(name for name in ids if name != "wfbp"),
        "wfbp",
    ]
    assert "already given" in program.run("simulate", make_config(strategies=["all", "all"], **OF_SIMULATE)).stderr


def test_all_leaves_out_what_a_profile_has_no_costs_for(program, make_config, tmp_path):
    (tmp_path / "p.json").write_text(
        json.dumps(
            {
                "schema": "mergewise/profile/1",
                "name": "p",
                "forward_ns": 1000,
                "ranks": 2,
                "all_reduce": LINE,
                "tensors": [{"name": "t", "bytes": 400, "backward_ns": 1000}],
            }
        )
    )
    config = make_config(workloads=[{"profile": "p.json"}], strategies="all", search="model")
    done = program.run("run", config, "--out", "run")
    assert done.returncode == 0, done.stderr
    assert "strategy 'dear' is left out: the profile has no cost of reduce_scatter" in done.stderr
    statuses = {case["strategy"]: case["status"] for case in simulated(program, config)["cases"]}
    assert (statuses["ddp"], statuses["dear"]) == ("ok", "skipped")


@pytest.mark.parametrize("command", ["run", "simulate"])
@pytest.mark.parametrize(
    ("wrong", "meant"),
    [({"simulated_rank": 2}, "simulated_ranks"), ({"bugdet": "1s"}, "budget"), ({"link": {"gbs": 1}}, "gbps")],
)
def test_a_misspelt_key_of_either_command_is_an_error(program, make_config, command, wrong, meant):
    done = program.run(command, make_config(**OF_SIMULATE, **wrong))
    assert done.returncode == 2 and f"did you mean '{meant}'" in done.stderr


def test_run_does_not_start_the_ranks_of_a_large_simulation(program, tmp_path):
    for ranks, said in [(2, ALL_CHECKS_PASSED), (64, "this is a config of `mergewise simulate`")]:
        (tmp_path / "s.yaml").write_text(
            json.dumps(
                {
                    "name": "s",
                    "workloads": [{"model": "resnet18", "batch": 1}],
                    "strategies": "all",
                    "clusters": ["ethernet_10g"],
                    "ranks": ranks,
                }
            )
        )
        assert said in program.run("run", "s.yaml", *ONLY_CHECK).stderr


def test_device_cuda_needs_a_gpu(program):
    done = program.run("run", "suite", "--device", "cuda", CUDA_VISIBLE_DEVICES="")
    assert done.returncode == 2 and "no GPU can be used" in done.stderr


def test_modeled_costs_are_marked_and_given_ones_go_first(program, make_config):
    config = make_config(
        strategies=["wfbp"],
        compressors=["none", "topk", "qsgd"],
        accelerators=["a100"],
        compressor_costs={"qsgd": {"compress": LINE, "decompress": LINE}},
        **OF_SIMULATE,
    )
    result = simulated(program, config)
    assert [
        (case.get("compression_modelled_on"), "compression_modelled" in case["flags"]) for case in result["cases"]
    ] == [(None, False), ("a100", True), (None, False)]
    assert result["profiles"][result["cases"][2]["profile"]]["compressors"]["qsgd"]["compress"] == LINE
    assert program.run("simulate", config).stdout.count("are modeled, not measured") == 1


def test_modeled_costs_follow_the_accelerator_the_ranks_and_the_gradients_type(program, make_config):
    def costs(dtype):
        result = simulated(
            program,
            make_config(
                workloads=[{"model": "resnet18", "batch": 1}],
                strategies=["single"],
                accelerators=["v100", "h100"],
                clusters=["ethernet_10g"],
                ranks=[2, 4],
                grad_dtype=dtype,
            ),
            "--compressor",
            "topk",
        )
        return {
            (case["compression_modelled_on"], case["ranks"]): result["profiles"][case["profile"]]["compressors"]["topk"]
            for case in result["cases"]
        }

    full, half = costs("fp32"), costs("bf16")
    (_, least), (small, before), (large, after), (most, longest) = full["h100", 2]["compress"]["points"]
    # 4 launches of 2 us and a wait of 19, or one and 9.5 up to 16384 elements. An element of 4 bytes moves 12.57 at
    # 70 % of 3350 GB/s, and takes 0.31 ps more.
    assert (small, large) == (4 * 16384, 4 * 16385)
    assert (least, after - before) == pytest.approx((11500, 15500), abs=0.1)
    assert (longest - 27000) / most == pytest.approx((12.57 / 2345 + 0.31e-3) / 4, rel=0.01)
    assert full["v100", 2]["compress"]["points"][-1][1] - 27000 > 3 * (longest - 27000)
    two, four = (full["h100", ranks]["decompress"]["points"] for ranks in (2, 4))
    assert all(size == same and fewer < more for (size, fewer), (same, more) in zip(two, four, strict=True))
    most, longest = half["h100", 2]["compress"]["points"][-1]
    assert (longest - 29000) / most == pytest.approx((18.57 / 2345 + 0.31e-3) / 2, rel=0.01)


def test_every_compressor_has_modeled_costs(program, make_config):
    config = make_config(strategies=["single"], compressors=["topk"], accelerators=["h100"], **OF_SIMULATE)
    cases = simulated(program, config, "--compressor", "all")["cases"]
    assert len(cases) == len(program.json("list", "compressors", "--format", "json")["compressors"]) - 1
    assert {(case["status"], case["compression_modelled_on"]) for case in cases} == {("ok", "h100")}


def test_the_suite_is_simulated_and_can_be_run(program, ids, tmp_path):
    done = program.run("simulate", "suite")
    assert done.returncode == 0, done.stderr
    cases = result_of(tmp_path / "out/suite")["cases"]
    assert [case["strategy"] for case in cases] == ids * 4 * 3 * 3
    assert [len({case[key] for case in cases}) for key in ("cluster", "compressor")] == [3, 3]
    assert {case.get("topology") for case in cases if (case["compressor"], case["status"]) == ("int8", "ok")} == {
        "hierarchical"
    }
    assert {case["status"] for case in cases if case["compressor"] == "none"} == {"ok"}
    for case in (case for case in cases if case["status"] != "ok"):
        assert ("two rounds" if case["strategy"] == "priority" else "uncompressed gradients only") in case["reason"]
    assert {case["compressor"] for case in cases if (case["strategy"], case["status"]) == ("priority", "ok")} == {
        "none",
        "topk",
    }
    assert "are modeled, not measured" in done.stdout
    assert max(map(len, done.stdout.splitlines())) <= 140
    assert ALL_CHECKS_PASSED in program.run("run", "suite", *ONLY_CHECK).stderr


@pytest.mark.parametrize("command", [["list"], ["describe", "bert_base"], ["simulate", "small.yaml"]])
def test_tables_fit_the_terminal(program, make_config, command):
    make_config(strategies=["ddp", "dear"], compressors=["topk"], accelerators=["v100"], **OF_SIMULATE)
    done = program.run(*command)
    assert done.returncode == 0, done.stderr
    assert max(map(len, done.stdout.splitlines())) <= 140
