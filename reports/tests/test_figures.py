# SPDX-License-Identifier: Apache-2.0
import dataclasses
import re
from xml.etree import ElementTree

import pytest
from matplotlib.figure import Figure
from matplotlib.markers import CARETUP

from mergewise_report import metrics
from mergewise_report.figures import bars, canvas, fit, labels, prediction, samples, scaling, sweep_panels, timeline
from mergewise_report.panels import Curve, Panel, Point, Quantity

pytestmark = pytest.mark.gated

MODULES = {
    "bars": bars,
    "labels": labels,
    "prediction": prediction,
    "samples": samples,
    "timeline": timeline,
}


@pytest.fixture
def rows(read, document):
    return metrics.sections(read(document))[0].timed


def drawn(module, data, size=canvas.WIDE):
    return str(canvas.render(lambda: module.draw(data, size), "x1", module.describe(data)))


@pytest.mark.parametrize("name", MODULES)
@pytest.mark.parametrize("size", [canvas.WIDE, canvas.HALF, canvas.NARROW])
def test_a_figure_is_well_formed_and_follows_the_theme(rows, name, size):
    svg = drawn(MODULES[name], rows, size)
    root = ElementTree.fromstring(svg)
    assert root.get("viewBox").startswith(f"0 0 {size.width} ")
    assert root.get("role") == "img" and len(root.get("aria-label")) > 40
    assert "var(--" in svg
    assert not re.search(r"#[0-9a-f]{6}", svg), "a colour that does not follow the theme"
    assert "font-family" not in svg and "<style" not in svg and "<metadata" not in svg


@pytest.mark.parametrize("name", MODULES)
def test_the_alternative_text_names_every_strategy(rows, name):
    text = MODULES[name].describe(rows)
    assert all(row.name in text for row in rows)


@pytest.mark.parametrize("name", MODULES)
def test_drawing_twice_gives_the_same_bytes(rows, name):
    assert drawn(MODULES[name], rows) == drawn(MODULES[name], rows)


def test_ids_and_what_refers_to_them_carry_the_figure_s_name():
    def draw():
        figure = Figure(figsize=(2, 2))
        ax = figure.add_axes((0, 0, 1, 1))
        ax.plot([0, 1, 2], [0, 5, 2], "o")  # markers are defined once and used by reference
        ax.set_xlim(0.5, 1.5)  # and lines are clipped
        return figure

    svg = str(canvas.render(draw, "here", "a plot"))
    ids = re.findall(r'\bid="([^"]+)"', svg)
    references = re.findall(r'href="#([^"]+)"|url\(#([^)]+)\)', svg)
    assert ids and all(i.startswith("here-") for i in ids) and len(ids) == len(set(ids))
    assert references and {a or b for a, b in references} <= set(ids)


def test_a_name_is_text_and_neither_markup_nor_a_formula(read, document):
    document["cases"][0]["strategy"] = "<b>$x^2$ & \\alpha_\u65e5"
    svg = drawn(bars, metrics.sections(read(document))[0].timed)
    assert "<b>" not in svg
    assert "<b>$x^2$ & \\alpha_\u65e5" in "".join(ElementTree.fromstring(svg).itertext())


def test_paths_are_compact_and_unchanged():
    assert (
        canvas.compact_path("M 10.004 20.5 L 30.25 20.5 L 30.25 40 L 10 40 z ")
        == "M10 20.5H30.25V40H10z"
    )
    assert canvas.compact_path("M 1 1 \nL 1 1 \n") == "M1 1V1"
    assert canvas.compact_path("M 0 0 L 5 5 z L 5 9") == "M0 0L5 5zL5 9"


def test_spans_too_narrow_to_see_are_joined_and_others_kept():
    fine = [[i * 1.0, i + 0.9, 0, 1] for i in range(100)]
    assert timeline.coalesce(fine, pixel=10.0) == [[0.0, 99.9, 0, 1]]
    assert timeline.coalesce(fine, pixel=0.1) == fine


def test_many_spans_stay_small(read, document):
    case = document["cases"][0]
    case["spans"] = [
        {"rank": 0, "lane": "communication", "activity": "transfer", "group": g, "begin_ns": 1e5 * g,
         "end_ns": 1e5 * g + 9e4}
        for g in range(20_000)
    ]  # fmt: skip
    assert len(drawn(timeline, metrics.sections(read(document))[0].timed)) < 100_000


def test_thinning_keeps_the_extremes():
    points = [(i, 0.0) for i in range(5000)]
    points[1234], points[4321] = (1234, 0.9), (4321, -0.9)
    kept = samples.thin(points)
    assert len(kept) <= samples.MOST_DOTS and kept == sorted(kept)
    assert (1234, 0.9) in kept and (4321, -0.9) in kept


def test_a_sample_beyond_the_axis_is_marked(read, document):
    document["cases"][0]["samples_ns"][3] *= 40
    rows = metrics.sections(read(document))[0].timed
    assert "--bad" in drawn(samples, rows)


def test_a_failed_case_is_in_no_figure_of_measurements(read, document):
    document["cases"][0]["status"] = "failed"
    rows = metrics.sections(read(document))[0].rows
    for module in (prediction, samples):
        assert all(r.case.status == "ok" for r in module.drawable(rows))


def test_residuals_are_line_over_point(read, document):
    calibration = read(document).calibrations[0]
    point, rest = fit.residuals(calibration)[0]
    line = calibration.fit.a_ns + calibration.fit.b_ns_per_byte * point.bytes
    assert rest == pytest.approx(line / point.ns - 1)


def test_points_that_fall_are_drawn_at_their_geometric_mean():
    assert fit.rising([100, 900, 100, 1000, 800]) == pytest.approx([100, 300, 300, 894.42719, 894.42719])
    assert fit.rising([1, 2, 3]) == pytest.approx([1, 2, 3])


@pytest.mark.parametrize("used_line", [True, False])
@pytest.mark.parametrize("count", [1, 2, 9])
def test_a_calibration_of_any_size_can_be_drawn(read, document, used_line, count):
    given = document["calibrations"][0]
    given.update(points=given["points"][:count], used_line=used_line)
    assert "var(--mark)" in drawn(fit, read(document).calibrations[0], canvas.HALF)


def test_a_calibration_without_a_fit_shows_its_points(read, document):
    document["calibrations"][0]["fit"] = None
    calibration = read(document).calibrations[0]
    assert fit.residuals(calibration) == []
    assert "<svg" in drawn(fit, calibration, canvas.HALF)


def test_the_axis_ends_at_the_longest_time_of_comparable_ones():
    assert canvas.axis_end([100, 120, 240]) == 240
    assert canvas.axis_end([100]) == 100
    assert canvas.axis_end([]) == 1.0
    assert canvas.axis_end([0, 0]) == 1.0


def test_a_time_far_beyond_the_others_is_cut_and_marked(read, document):
    assert canvas.axis_end([100, 120, 140, 900]) == 175
    document["cases"] = document["cases"][1:]
    whole = metrics.sections(read(document))[0].timed
    assert not any(module.is_cut(whole) for module in (bars, labels, timeline))
    far = document["cases"][0]
    far["summary"]["median_ns"] *= 9
    far["spans"][-1]["end_ns"] *= 9
    far["breakdown"]["labels_ns"]["idle"] = 9e9
    cut = metrics.sections(read(document))[0].timed
    assert all(module.is_cut(cut) for module in (bars, labels, timeline))
    for module in (bars, labels, timeline):
        width = float(re.search(r'viewBox="0 0 (\d+)', drawn(module, cut))[1])
        longest = max(float(x) for x in re.findall(r"[HL]([\d.]+)", drawn(module, cut)))
        assert longest <= width


def test_legends_name_only_what_can_be_seen(read, document):
    rows = metrics.sections(read(document))[0].timed
    assert [text for _, text in bars.legend(rows)] == [
        "compute alone", "exposed communication", "other: idle, recomputed or noise"]
    assert "pack, unpack" not in [text for _, text in timeline.legend(rows)]
    assert "idle" not in [text for _, text in labels.legend(rows)]


def test_the_timeline_s_legend_names_an_optimizer_only_if_a_step_has_one(rows):
    forward = next(span for span in rows[0].case.spans if span.activity == "forward")
    update = dataclasses.replace(forward, activity="update")
    assert timeline.activities([([forward], forward.end_ns)]) == [("forward", "forward")]
    assert timeline.activities([([forward, update], forward.end_ns)]) == [("forward", "forward, optimizer")]


def test_a_transfer_of_int8_is_drawn_as_its_rounds(read, document):
    def colours():
        rows = metrics.sections(read(document))[0].timed
        labels = " ".join(text for _, text in timeline.legend(rows))
        return ["var(--update)" in drawn(timeline, rows), "second round" in labels, "within the host" in labels]

    assert not any(colours())
    names = ("host_scatter", "encode", "all_to_all", "reduce", "all_gather", "host_gather")
    for span in (span for case in document["cases"] for span in case["spans"] if span["activity"] == "transfer"):
        begin, part = span["begin_ns"], (span["end_ns"] - span["begin_ns"]) / len(names)
        span["stages"] = [{"name": name, "begin_ns": begin + i * part, "end_ns": begin + (i + 1) * part}
                          for i, name in enumerate(names)]
    assert all(colours())


def curve(name, values, spread=0):
    return Curve(name, name, tuple(Point(2 ** (i + 1), y, band=(y - spread, y + spread) if spread else None) for i, y in enumerate(values)))


def chart(*curves, quantity=Quantity.STEP):
    return Panel("model", "model", "ranks", quantity, curves)


@pytest.mark.parametrize("quantity", Quantity)
@pytest.mark.parametrize("size", [canvas.HALF, canvas.NARROW])
def test_curves_are_well_formed_and_follow_the_theme(quantity, size):
    ideal = Curve("ideal", "", (Point(2, 1), Point(8, 1)))
    data = chart(curve("wfbp", (0.9, 0.8, 0.5), 0.1), curve("single", (0.9, 0.85, 0.7)), ideal, quantity=quantity)
    svg = drawn(sweep_panels, data, size)
    assert ElementTree.fromstring(svg).get("role") == "img"
    assert "var(--s0)" in svg and "var(--s1)" in svg and ">ideal<" in svg
    assert not re.search(r"#[0-9a-f]{6}", svg)
    assert svg == drawn(sweep_panels, data, size)
    assert "wfbp" in sweep_panels.describe(data) and "single" in sweep_panels.describe(data)


def test_a_band_is_drawn_only_where_the_error_is_known():
    times = (100e6, 110e6, 120e6)
    assert "opacity" in drawn(sweep_panels, chart(curve("wfbp", times, 20e6)), canvas.HALF)
    assert "opacity" not in drawn(sweep_panels, chart(curve("wfbp", times)), canvas.HALF)


@pytest.mark.parametrize("quantity", Quantity)
def test_a_whisker_is_whole_or_has_an_arrowhead(quantity):
    panel = chart(Curve("wfbp", "wfbp", (Point(2, 0.9, (0.2, 30)), Point(4, 0.8))), quantity=quantity)
    ax = sweep_panels.draw(panel, canvas.HALF).axes[0]
    (whisker,) = [line.get_ydata() for line in ax.lines if list(line.get_xdata()) == [2, 2]]
    low, high = (end - (quantity is Quantity.CHANGE) for end in whisker)
    is_cut = quantity in (Quantity.EFFICIENCY, Quantity.SPEEDUP, Quantity.HIDDEN)
    assert low == pytest.approx(0.2) and (high < 30) == is_cut
    assert ax.get_ylim()[0] <= whisker[0] and whisker[1] <= ax.get_ylim()[1]
    assert any(line.get_marker() == CARETUP for line in ax.lines) == is_cut
    assert ("An arrowhead continues beyond the axis." in sweep_panels.signs(panel)) == is_cut


def test_points_that_ran_were_stood_for_or_were_machine_bound_look_different():
    points = (Point(2, 0.9), Point(4, 0.8, stand_ins=2), Point(8, 0.7, is_machine_bound=True, stand_ins=2))
    panel = chart(Curve("wfbp", "wfbp", points), curve("ddp", (0.5, 0.4)), quantity=Quantity.EFFICIENCY)
    marks = [line for line in sweep_panels.draw(panel, canvas.HALF).axes[0].lines if line.get_linestyle() == "None"]
    looks = [(line.get_marker(), line.get_fillstyle(), line.get_markerfacecolor()) for line in marks]
    own, ground = canvas.series(0), canvas.ink("panel")
    assert looks == [("o", "full", canvas.series(2)), ("v", "full", own), ("v", "left", own), ("v", "full", ground)]
    assert sweep_panels.signs(panel) == [
        "Half filled: 2 processes stood for the ranks.", "Hollow: machine-bound, so a lower bound."]


@pytest.mark.parametrize(
    ("wanted", "expected"),
    [
        ([50, 100], [50, 100]),
        ([50, 50], [43, 57]),
        ([50, 50, 58], [38.67, 52.67, 66.67]),
        ([0, 0], [0, 14]),
        ([200, 200], [193, 207]),
    ],
)
def test_names_of_curves_that_end_together_move_apart(wanted, expected):
    assert scaling.spread(wanted, 14, 200) == pytest.approx(expected, abs=0.01)


@pytest.mark.parametrize(("low", "high"), [(3, 3000), (0.9, 1.1), (150, 990000), (7, 8e9)])
def test_ticks_of_a_logarithmic_axis_enclose_the_values_and_are_few(low, high):
    ticks = scaling.log_ticks(low, high)
    assert ticks[0] <= low and ticks[-1] >= high and 2 <= len(ticks) <= 12


@pytest.mark.parametrize(("low", "high"), [(0, 3000), (177, 183), (0.62, 1.0), (90, 100)])
def test_ticks_of_a_linear_axis_enclose_the_values_and_are_few(low, high):
    ticks = scaling.linear_ticks(low, high)
    assert ticks[0] <= low and ticks[-1] >= high and 2 <= len(ticks) <= 8
