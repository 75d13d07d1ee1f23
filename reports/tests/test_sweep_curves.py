# SPDX-License-Identifier: Apache-2.0
"""Tests that every swept value gets curves, on the page and for a paper."""

import pytest
from mergewise_report import page
from mergewise_report.export.standalone_figures import standalone_figures
from mergewise_report.figures import canvas, sweep_panels
from mergewise_report.job_sweeps import job_sweeps
from mergewise_report.option_sweeps import option_sweeps
from test_rankings import SIMULATED, case, document_of

WORK = SIMULATED["cases"][0]["workload"]
SWEPT = {
    "comm_ratio": lambda x: {"workload": WORK | {"requested_comm_ratio": x, "times_from": f"scaled to {x}"}},
    "batch": lambda x: {"workload": WORK | {"batch": x}},
    "ranks": lambda x: {"ranks": x},
    "bandwidth": lambda x: {"gbps": x},
    "latency": lambda x: {"latency_us": x, "cluster": f"named anew for {x}"},
}


def swept(axis, strategies=("ddp", "tuned")):
    cases = [
        case(name, ms, **SWEPT[axis](x), bound_ns=40e6)
        for x in (4, 2)
        for name, ms in zip(strategies, (100, 100 - 10 * x), strict=True)
    ]
    return document_of(*cases, config={"hardware": {"network_latency_us": [4, 2]}} if axis == "latency" else {})


@pytest.mark.parametrize("axis", SWEPT)
def test_a_value_that_differs_between_jobs_has_a_named_curve_for_each_strategy(read, undrawn, axis):
    result = read(swept(axis))
    (sweep,) = job_sweeps(result)
    assert {curve.name: [(point.x, round(point.y, 6)) for point in curve.points] for curve in sweep.changes.curves} == {
        "DDP (tuned)": [(2, -0.2), (4, -0.4)],
        "DDP's default": [(2, 0), (4, 0)],
        "all-reduce bound": [(2, -0.6), (4, -0.6)],
    }
    drawn = {text.get_text() for text in sweep_panels.draw(sweep.changes, canvas.HALF).axes[0].texts}
    assert drawn >= {"DDP (tuned)", "DDP's default", "all-reduce bound"}
    assert sweep.changes.title in drawn and sweep.changes.title.startswith("resnet50, batch ") == (axis != "batch")
    assert f"The strategies by {axis}" in undrawn(swept(axis))
    for_paper = standalone_figures(page.run_view(result, "r1"), True)
    kinds = {figure.drawing.ident.rpartition("-")[2] for figure in for_paper}
    assert kinds >= {"changes", "steps"}


def test_without_the_default_the_curves_are_steps(read):
    (sweep,) = job_sweeps(read(swept("batch", ("wfbp", "tuned"))))
    assert sweep.changes is None and [point.y for point in sweep.steps.curves[0].points] == [80e6, 60e6]


def test_one_number_of_ranks_is_no_curve(read):
    assert list(job_sweeps(read(document_of(case("ddp", 100), case("wfbp", 90))))) == []


def test_jobs_with_a_ratio_have_no_curve_by_ranks(read):
    cases = [case("ddp", 100, ranks=ranks, **SWEPT["comm_ratio"](ratio)) for ranks in (2, 4) for ratio in (1, 2)]
    assert [sweep.steps.axis for sweep in job_sweeps(read(document_of(*cases)))] == ["comm_ratio"] * 2


def test_two_clusters_are_no_sweep(read):
    cases = [case("ddp", 100, cluster=name, gbps=x, latency_us=x) for name, x in (("a", 1), ("b", 2))]
    assert list(job_sweeps(read(document_of(*cases)))) == []


def test_an_option_of_a_compressor_gives_a_curve_for_each_strategy(read):
    steps = {"none": 300, "topk": 100, "topk density=0.1": 200}
    cases = [
        case(name, ms + more, compressor=compressor)
        for compressor, ms in steps.items()
        for name, more in (("ddp", 0), ("wfbp", 9))
    ]
    config = {"compressors": ["none", {"topk": {"density": 0.001}}, {"topk": {"density": 0.1}}]}
    (sweep,) = option_sweeps(read(document_of(*cases, config=config)))
    assert [(point.value, point.ns) for point in sweep.curves["wfbp with topk"]] == [(0.001, 109e6), (0.1, 209e6)]
    assert (sweep.option, sweep.others) == ("density", {"DDP's default": 300e6, "wfbp": 309e6})
