# SPDX-License-Identifier: Apache-2.0
"""Draws the README's picture of `standard`: the predicted scores by the ratio, with the measured ones on them."""

import sys
from collections.abc import Sequence

import standard_scores
from figure_runs import Json
from matplotlib.figure import Figure
from matplotlib.ticker import NullLocator
from mergewise_report import strategy_styles
from mergewise_report.export.figure_export import render_file
from mergewise_report.export.standalone_figures import StandaloneFigure
from mergewise_report.figures import canvas, sweep_panels
from mergewise_report.job_sweeps import BOUND, Curve, Panel, Point

PICTURE = "docs/images/standard.svg"
SIZE = canvas.Size(820)
TICKS = (0.25, 0.5, 1, 2, 4)
TITLES = {True: "Plans that DDP can follow", False: "Plans that need another runtime"}
# These two are so much slower that the other curves would become one line.
LEFT_OUT = ("wfbp", "single")


def _curves(scores: Sequence[Json], for_ddp: bool) -> tuple[Curve, ...]:
    # At low ratios, a strategy may return DDP's buckets. The highest ratio shows what it needs in general.
    curves = [Curve(BOUND, "", tuple(Point(score["comm_ratio"], score["bound_change"]) for score in scores))]
    for last in scores[-1]["rows"]:
        label, is_baseline = last["label"], last["change"] is None
        if label in LEFT_OUT or not (is_baseline or last["for_ddp"] == for_ddp):
            continue
        changes = [next(row["change"] for row in score["rows"] if row["label"] == label) for score in scores]
        points = (
            Point(score["comm_ratio"], change["value"] if change else 0)
            for score, change in zip(scores, changes, strict=True)
        )
        curves.append(Curve(label, standard_scores.strategy_of(last), tuple(points), is_baseline))
    return tuple(curves)


def draw(record: Json, size: canvas.Size) -> Figure:
    panels = [
        Panel(title, "", "comm_ratio", True, _curves(record["predicted"]["by_ratio"], for_ddp))
        for for_ddp, title in TITLES.items()
    ]
    figure: Figure = sweep_panels.draw(panels, size)
    for ax, panel in zip(figure.axes, panels, strict=False):
        for line in ax.lines:
            line.set_marker("")
        ax.set_xscale("log")
        ax.xaxis.set_minor_locator(NullLocator())
        ax.set_xlim(TICKS[0], TICKS[-1])
        ax.set_xticks(TICKS, [f"{tick:g}" for tick in TICKS])
        styles = strategy_styles.of({curve.name: curve.strategy for curve in panel.curves})
        for score in standard_scores.by_ratio(record["standard"]):
            for row in score["rows"]:
                if row["change"] and row["label"] in styles:
                    ax.plot(
                        score["comm_ratio"],
                        1 + row["change"]["value"],
                        "o",
                        markersize=6,
                        clip_on=False,
                        color=canvas.series(styles[row["label"]]),
                        markeredgecolor=canvas.ink("ink"),
                        markeredgewidth=0.6,
                        scalex=False,
                        scaley=False,
                    )
    return figure


def svg(record: Json) -> str:
    """The white background keeps the picture legible on a dark page."""
    remark = (
        "Curves are predicted for 4 Gbit/s and 500 µs, and dots are measured. Both are geometric means of the "
        f"four models. {' and '.join(LEFT_OUT)} are not drawn."
    )
    drawing = canvas.Drawing(sys.modules[__name__], record, "ratios", SIZE)
    return render_file(StandaloneFigure(drawing, "The scores of the config standard", remark=remark), "svg")[0].decode()
