# SPDX-License-Identifier: Apache-2.0
"""Tests that cases whose work changed with a release, and virtual times, are not compared with the others."""

import json
from pathlib import Path

import pytest
from samples import name, result, side

GPU = {"gpu": {"name": "H100"}}


def replay(noise, method, last_tensor, mode):
    document = json.loads(result({"ddp": noise}, GPU, profile="net"))
    return json.dumps(
        document
        | {
            "method": method,
            "config": {"compute": {"mode": mode}},
            "profiles": {"net": {"tensors": [{"name": last_tensor}]}},
        }
    )


@pytest.mark.parametrize(
    ("last_tensor", "mode", "verdict"),
    [
        ("transformer.wte.weight", "gemm", "not comparable"),
        ("transformer.wte.weight", "timed", "same"),
        ("conv1.weight", "gemm", "same"),
    ],
)
def test_the_loss_changed_only_the_real_work_of_language_models(mergewise, last_tensor, mode, verdict):
    side("a", lambda noise: replay(noise, 4, last_tensor, mode))
    side("b", lambda noise: replay(noise, 5, last_tensor, mode))
    assert mergewise("compare a b --format json").verdicts == {name("ddp"): verdict}


@pytest.mark.parametrize(("environment", "verdict"), [(GPU, "not comparable"), ({}, "same")])
def test_the_new_load_changed_only_the_points_beside_compute_on_gpus(mergewise, environment, verdict):
    def record(noise, **keys):
        points = [{"bytes": 1 << 20, "ns": 1e5 * noise}]
        calibrations = [
            {"collective": "all_reduce", "variant": variant, "points": points}
            for variant in ("isolated", "beside_compute")
        ]
        return json.dumps(
            {
                "schema": "mergewise/calibration/1",
                "ranks": 2,
                "environment": environment,
                "calibrations": calibrations,
                **keys,
            }
        )

    side("a", record)
    side("b", lambda noise: record(noise, method=5))
    verdicts = mergewise("compare a b --format json").verdicts
    assert {"beside_compute" in case: found for case, found in verdicts.items()} == {False: "same", True: verdict}


@pytest.mark.parametrize(("environment", "verdict"), [(GPU, "not comparable"), ({}, "same")])
def test_the_new_wait_changed_only_slowed_links_between_gpus(mergewise, environment, verdict):
    job = {"name": "net", "batch": 8, "slowed_link": {"factor": 2, "latency_ns": 0, "ns_per_byte": 1}}

    def record(noise, method):
        return json.dumps(json.loads(result({"ddp": noise}, environment, workload=job)) | {"method": method})

    side("a", lambda noise: record(noise, 6))
    side("b", lambda noise: record(noise, 7))
    assert mergewise("compare a b --format json").verdicts == {name("ddp"): verdict}


@pytest.mark.parametrize(
    ("environment", "nominal_gbps", "gbps", "max_ctas", "sweep", "verdict"),
    [
        (GPU, 4, 4, 0, "", "not comparable"),
        (GPU, 4, 120, 0, "", "not comparable"),
        (GPU, 400, 4, 0, "", "not comparable"),
        (GPU, 4, 4, 8, "max_ctas=0", "not comparable"),
        (GPU, 100, 100, 0, "", "slower"),
        (GPU, 4, 4, 8, "", "slower"),
        (GPU, 4, 4, 0, "max_ctas=4", "slower"),
        ({}, 4, 4, 0, "", "slower"),
    ],
)
def test_two_sms_changed_only_the_slow_link_of_one_gpu(
    mergewise, environment, nominal_gbps, gbps, max_ctas, sweep, verdict
):
    config = {"link": {"a_us": 500, "gbps": nominal_gbps}, "nccl": {"max_ctas": max_ctas}}

    def record(step, method):
        document = json.loads(
            result({"ddp": step}, environment, ranks=1, link={"a_us": 500, "gbps": gbps}, sweep=sweep)
        )
        return json.dumps(document | {"method": method, "config": config})

    side("a", lambda noise: record(noise, 8))
    side("b", lambda noise: record(1.3 * noise, 9))
    assert list(mergewise("compare a b --format json").verdicts.values()) == [verdict]


@pytest.mark.parametrize(
    ("environment", "priority", "changed"),
    [(GPU, "own", {"fsdp", "horovod"}), (GPU, "equal", set()), ({}, "own", set())],
)
def test_their_own_priority_changed_only_fsdp_and_horovod_on_gpus(mergewise, environment, priority, changed):
    strategies = ("ddp", "fsdp", "horovod", "megatron")

    def record(step, method, priority):
        document = json.loads(result(dict.fromkeys(strategies, step), environment))
        return json.dumps(document | {"method": method, "config": {"compute": {"priority": priority}}})

    side("a", lambda noise: record(noise, 8, "equal"))
    side("b", lambda noise: record(1.3 * noise, 9, priority))
    assert mergewise(f"compare a b --format json --match priority=equal:{priority}").verdicts == {
        name(strategy): "not comparable" if strategy in changed else "slower" for strategy in strategies
    }


@pytest.mark.parametrize(
    ("strategies", "verdicts"), [(["wfbp"], ["not comparable"]), (["ddp", "wfbp"], ["same", "same"])]
)
def test_a_corrected_prediction_is_no_slower_step(mergewise, strategies, verdicts):
    job = {"name": "net", "batch": 8, "bytes": 1000, "requested_comm_ratio": 1}

    def record(noise, method, excess):
        document = json.loads(result(dict.fromkeys(strategies, noise), GPU, workload=job, profile="net"))
        for case in document["cases"]:
            case["predicted_ns"] = 1e6 * (excess if case["strategy"] == "wfbp" else 1)
        profiles = {"net": {"all_reduce": {"b_ns_per_byte": 500 * noise}}}
        return json.dumps(document | {"method": method, "config": {"compute": {"mode": "gemm"}}, "profiles": profiles})

    side("a", lambda noise: record(noise, 8, 1.4))
    side("b", lambda noise: record(noise, 9, 1))
    assert list(mergewise("compare a b --format json").verdicts.values()) == verdicts


@pytest.mark.parametrize(
    ("strategy", "verdict"), [("deepspeed", "not comparable"), ("mergecomp", "not comparable"), ("xla", "slower")]
)
def test_the_plans_that_a_release_corrected_are_not_compared(mergewise, strategy, verdict):
    def record(step, method, groups):
        plan = {"groups": groups, "group_bytes": [], "hash": ""}
        return json.dumps(json.loads(result({strategy: step}, plan=plan)) | {"method": method})

    side("a", lambda noise: record(noise, 6, [2]))
    side("b", lambda noise: record(1.3 * noise, 7, [1, 2]))
    assert mergewise("compare a b --format json").verdicts == {name(strategy): verdict}


def test_virtual_times_are_not_compared_with_real_ones(mergewise):
    side("a", lambda noise: result({"ddp": noise}, GPU))
    side("b", lambda noise: result({"ddp": noise}, {"gpu": GPU["gpu"] | {"virtual_clock": True}}))
    assert mergewise("compare a b --format json").verdicts == {name("ddp"): "not comparable"}


@pytest.mark.parametrize("virtual_first", [False, True])
@pytest.mark.parametrize("factor", [1, 2])
def test_a_history_does_not_mix_virtual_times_with_real_ones(mergewise, virtual_first, factor):
    for night in range(18):
        is_later = night >= 9
        gpu = GPU["gpu"] | {"virtual_clock": is_later != virtual_first}
        step = (1 + night % 3 / 100) * (factor if is_later else 1)
        Path("night.json").write_text(result({"ddp": step}, {"gpu": gpu}))
        assert mergewise(f"history add night.json --label n{night}").code == 0
        if night == 8:
            assert mergewise("history baseline --latest").code == mergewise("history check").code == 0
        if night in (9, 17):
            done = mergewise("history check --format json")
            (case,) = done.cases.values()
            assert (done.code, case["verdict"]) == (3, "not comparable") and "virtual" in case["why_not_comparable"]
    assert [len(case["entries"]) for case in json.loads(mergewise("history show ddp --json").out)["cases"]] == [9, 9]


def with_ratio(method, waits, steps):
    """`waits` are those of the slowed link, for each collective and for each byte."""
    link = waits and {"factor": 2, "latency_ns": waits[0], "ns_per_byte": waits[1]}
    job = {"name": "net", "batch": 8, "bytes": 1000, "requested_comm_ratio": 1, "slowed_link": link}
    document = json.loads(result(steps, workload=job, profile="net", predicted_ns=1e6))
    return json.dumps(document | {"method": method, "profiles": {"net": {"all_reduce": {"b_ns_per_byte": 5000}}}})


@pytest.mark.parametrize(
    ("methods", "before", "after", "verdict"),
    [
        ((10, 12), None, (470, 0), "not comparable"),
        ((11, 12), None, (470, 0.01), "not comparable"),
        ((12, 10), (470, 0), None, "not comparable"),
        ((10, 12), (470, 1), (470, 1), "slower"),
        ((10, 12), None, None, "slower"),
        ((12, 12), (470, 0.01), (470, 0), "slower"),
        ((12, 12), None, (470, 0), "slower"),
    ],
    ids=str,
)
def test_min_latency_changed_only_the_links_that_needed_no_slowing(mergewise, methods, before, after, verdict):
    side("a", lambda noise: with_ratio(methods[0], before, {"ddp": noise, "wfbp": noise}), 9, 0.001)
    side("b", lambda noise: with_ratio(methods[1], after, {"ddp": noise, "wfbp": 1.3 * noise}), 4, 0.001)
    for file in sorted(Path().glob("[ab]/*")):
        assert mergewise("history add", file, "--label", file.parent.name + file.name).code == 0
    mergewise("history baseline a8")
    for command in ("compare a b --json", "history check --json"):
        done = mergewise(command)
        assert done.verdicts["wfbp on net, comm_ratio 1, 4 ranks"] == verdict
        assert done.code == (1 if verdict == "slower" else 3)


def across(mergewise, old, new, count=4):
    """Returns the outputs of `compare` and `history check`."""
    side("a", old, 9, 0.001)
    side("b", new, count, 0.001)
    for file in sorted(Path().glob("[ab]/*")):
        assert mergewise("history add", file, "--label", file.parent.name + file.name).code == 0
    mergewise("history baseline a8")
    return [mergewise("compare a b --json"), mergewise("history check --json")]


def of_method(method, step, environment=None, mode="timed", strategy="ddp", **keys):
    document = json.loads(result({strategy: step}, environment, **keys))
    return json.dumps(document | {"method": method, "config": {"compute": {"mode": mode}}})


LINK = {"link": {"a_us": 50, "gbps": 1}}


@pytest.mark.parametrize(
    ("method", "job", "verdict"),
    [
        (13, {"environment": GPU, "mode": "gemm"}, "not comparable"),
        (13, {"environment": GPU}, "slower"),
        (13, {"mode": "gemm"}, "slower"),
        (13, LINK, "slower"),
        (14, LINK, "not comparable"),
        (14, LINK | {"environment": GPU}, "not comparable"),
        (14, {"environment": GPU, "mode": "gemm"}, "slower"),
    ],
    ids=str,
)
def test_tiles_changed_real_layers_on_gpus_and_own_clocks_emulated_links(mergewise, method, job, verdict):
    for done in across(
        mergewise,
        lambda noise: of_method(method - 1, noise, **job),
        lambda noise: of_method(method, 1.3 * noise, **job),
    ):
        assert done.verdicts == {name("ddp"): verdict}


@pytest.mark.parametrize(("link", "verdict"), [(LINK, "not comparable"), ({}, "slower")])
def test_own_clocks_changed_only_the_calibrations_of_emulated_links(mergewise, link, verdict):
    def record(time, method):
        curve = {"collective": "all_reduce", "variant": "isolated", "points": [{"bytes": 1024, "ns": 1e5 * time}]}
        document = {"schema": "mergewise/calibration/1", "ranks": 2, "environment": {}, "calibrations": [curve]}
        return json.dumps(document | link | {"method": method})

    for done in across(mergewise, lambda noise: record(noise, 13), lambda noise: record(1.3 * noise, 14)):
        assert list(done.verdicts.values()) == [verdict]


@pytest.mark.parametrize(
    ("probes", "groups", "verdict"),
    [([{"ends": [2]}], [1, 2], "not comparable"), ([{"ends": [2]}], [2], "slower"), ([], [1, 2], "slower")],
)
def test_a_shorter_search_excuses_only_another_plan_of_a_timed_search(mergewise, probes, groups, verdict):
    def record(method, step, groups):
        return of_method(method, step, strategy="tuned", probes=probes, plan={"groups": groups})

    for done in across(mergewise, lambda noise: record(12, noise, [2]), lambda noise: record(13, 1.3 * noise, groups)):
        assert done.verdicts == {name("tuned"): verdict}


@pytest.mark.parametrize(
    ("methods", "factor", "count", "verdicts"),
    [
        ((12, 13), 0.7, 4, [None, None]),
        ((12, 13), 0.7, 9, [None, "same"]),
        ((13, 12), 1.4, 4, [None, None]),
        ((12, 13), 1.4, 4, ["slower", "slower"]),
        ((12, 13), 1.4, 9, ["slower", "slower"]),
        ((13, 14), 0.7, 4, ["faster", "faster"]),
    ],
    ids=str,
)
def test_more_recorded_steps_are_no_faster_network_and_hide_no_slower_one(mergewise, methods, factor, count, verdicts):
    def record(method, noise, factor):
        return of_method(method, noise, plan={"groups": [2]}, collectives_ns=1e4 * factor * noise)

    found = across(
        mergewise, lambda noise: record(methods[0], noise, 1), lambda noise: record(methods[1], noise, factor), count
    )
    for done, verdict in zip(found, verdicts, strict=True):
        step = done.cases[name("ddp")]
        assert step["verdict"] == "same" and (step["collectives"] or {}).get("verdict") == verdict
        assert done.code == (verdict == "slower")


@pytest.mark.parametrize(("method", "verdict"), [(13, "same"), (14, "slower")])
def test_a_cost_of_overlap_that_is_measured_in_another_way_is_no_loss(mergewise, method, verdict):
    def record(noise, method, slowdown_ns):
        batch = 8 + round(1e4 * abs(noise - 1)) + method
        job = {"name": "net", "batch": batch, "bytes": 1000, "requested_comm_ratio": 1}
        keys = {"workload": job, "profile": "net", "predicted_ns": 1e6, "predicted_parts": {"slowdown_ns": slowdown_ns}}
        document = json.loads(result({"ddp": noise, "wfbp": noise}, **keys))
        profiles = {"net": {"all_reduce": {"b_ns_per_byte": 500 * noise}}}
        return json.dumps(document | {"method": method, "config": {"compute": {"mode": "gemm"}}, "profiles": profiles})

    for done in across(mergewise, lambda noise: record(noise, method - 1, 0), lambda noise: record(noise, method, 2e5)):
        assert done.verdicts["wfbp on net, comm_ratio 1, 4 ranks"] == verdict
