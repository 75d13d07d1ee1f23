# SPDX-License-Identifier: Apache-2.0
"""The light plot of a page draws what matplotlib's Axes would."""

import re
from functools import partial
from xml.etree import ElementTree

import matplotlib
import pytest
import sample_results
from mergewise_report import metrics
from mergewise_report.figures import bars, canvas, labels, prediction, samples, timeline


def marks_of(svg):
    """Returns each text, marker and stretch of a path with its colours, and then with its coordinates."""
    marks = []
    for element in ElementTree.fromstring(svg).iter():
        colours = sorted(re.findall(r"(?:fill|stroke): ?var\(--[\w-]+\)", element.get("style", "")))
        if element.tag in ("text", "use"):
            marks.append(((element.tag, element.text or "", *colours), [float(element.get(axis)) for axis in "xy"]))
        elif element.tag == "path" and not element.get("id"):
            for stretch in element.get("d").split("M")[1:]:
                marks.append((("path", *colours), [float(number) for number in re.findall(r"-?[\d.]+", stretch)]))
    return sorted(marks)


@pytest.mark.parametrize("size", [canvas.WIDE, canvas.NARROW], ids=["wide", "narrow"])
@pytest.mark.parametrize("module", [bars, labels, prediction, samples, timeline], ids=lambda module: module.__name__)
def test_a_figure_has_the_same_marks_as_on_real_axes(read, module, size):
    draw = partial(module.draw, metrics.sections(read(sample_results.compressed()))[0].timed, size)
    with matplotlib.rc_context(canvas._SETTINGS):
        on_axes = draw()
    assert on_axes.axes
    light, real = (marks_of(canvas.render(make, "figure", "")) for make in (draw, lambda: on_axes))
    assert light and [kind for kind, _ in light] == [kind for kind, _ in real]
    for (kind, place), (_, expected) in zip(light, real, strict=True):
        assert place == pytest.approx(expected, abs=1.5 if kind[0] == "text" else 0.02), kind
