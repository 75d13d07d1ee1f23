# SPDX-License-Identifier: Apache-2.0
"""Collects the figures of a report, and gives each the title, legend and caption that it needs outside the page."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import cast

from mergewise_report import conditions
from mergewise_report.export.grids import grids
from mergewise_report.figures import canvas, heatmap, overview, panel_grid, sweep_panels
from mergewise_report.jobs import batches
from mergewise_report.maps import Map
from mergewise_report.page import Figure, RunView, SectionView
from mergewise_report.panels import Panel, Quantity
from mergewise_report.results import Calibration
from mergewise_report.simulation import FieldView, SimulationView
from mergewise_report.units import join_words

Legend = Sequence[tuple[str, str]]

# The keys are the last word of a drawing's id.
_CAPTIONS = {
    "bars": "Step time; percentages: against DDP's default.",
    "breakdown": "Step time; percentages: against DDP's default with the same compressor.",
    "changes": "Change of the step time.",
    "steps": "Step time; dotted: the predicted bound.",
    "timeline": "One step; shades alternate from bucket to bucket.",
    "step": "One step; communication below compute is hidden, and the rest is exposed.",
    "advice": "The advice, and the change of the step time that it brings.",
    "prediction": "Predicted / median − 1; shaded: within 10 %.",
    "labels": "Where the time of a step goes.",
    "samples": "Deviation from the median; grey: warm-up; shaded: its interval; triangles: beyond the axis.",
    "sweep": "Step time; dashed: the other strategies.",
    "efficiency": "The step of one rank divided by this step.",
    "speedup": "The ranks times the scaling efficiency.",
    "hidden": "The share of the communication that overlaps with compute.",
    "winners": "The fastest strategy, and its step against DDP's default.",
    "default": "Step of the best strategy against DDP's default, in percent.",
    "overview": "Change of the step time in percent; 2.5×: that many times as long; =: same plan; –: no time.",
    "behind": "Its step against DDP's default with the same compressor, in percent.",
}
_WITH_WHISKERS = {"bars", "breakdown", "changes", "steps", "sweep", "efficiency", "speedup", "hidden"}


@dataclass(frozen=True)
class StandaloneFigure:
    drawing: canvas.Drawing
    title: str
    legend: Legend = ()
    remark: str = ""
    batch: str | None = None  # It is "" if the drawing and the title name it, and None for those of all jobs.
    text_columns: int = 1  # It spans so many in a paper.
    is_measured: bool = False

    @property
    def subject(self) -> str:
        """What a figure without a caption must still say. Curves have it in their titles."""
        return "" if isinstance(self.drawing.data, Panel | panel_grid.PanelGrid) else self.batch or ""

    @property
    def caption(self) -> str:
        kind = self.drawing.ident.rpartition("-")[2]
        reading = _CAPTIONS.get(kind, "") + " Whiskers: 95 % intervals." * (self.is_measured and kind in _WITH_WHISKERS)
        if isinstance(self.drawing.data, Map):
            reading += " " + self.drawing.data.signs
        return " ".join(f"{', '.join(filter(None, (self.title, self.batch)))}. {reading} {self.remark}".split())


def standalone_figures(run: RunView, only_overviews: bool = False) -> list[StandaloneFigure]:
    """Returns all figures of a run. Their captions repeat the page's warnings, such as that times are simulated."""
    overviews = set(map(id, _overviews(run))) if only_overviews else None
    chosen = [own for own in _of_run(run) if overviews is None or id(own.drawing) in overviews]
    said, batch = cautions(run), batches(run.result.cases)
    return [
        replace(
            own,
            remark=f"{own.remark} {said}",
            batch=batch if own.batch is None else own.batch,
            is_measured=not run.result.simulated,
        )
        for own in (*_first_screen(run), *_grids(run), *chosen)
    ]


def cautions(run: RunView) -> str:
    """Returns what a caption must say: what was not real, and what speaks against the times. The page has the rest."""
    warnings = (banner.title.rstrip(":.") + "." for banner in run.banners if banner.kind != "caution")
    return " ".join([*warnings, conditions.brief(run.result)]).strip()


def _first_screen(run: RunView) -> Iterator[StandaloneFigure]:
    if not (first := run.first_screen):
        return
    if not first.curves:
        yield StandaloneFigure(first.bars, "Step time of each strategy", first.legend, first.reading, text_columns=2)
        return
    grid = panel_grid.PanelGrid(tuple(tuple(cast(Panel, own.data) for own in row) for row in first.curves.rows))
    yield StandaloneFigure(
        canvas.Drawing(panel_grid, grid, f"{run.ident}-main-efficiency", canvas.WIDE),
        "The main strategies by ranks",
        remark=first.curves.signs,
        text_columns=2,
    )


def _grids(run: RunView) -> Iterator[StandaloneFigure]:
    for name, grid in grids(run.job_sweeps):
        models = {panel.model for panel in grid.panels}
        yield StandaloneFigure(
            canvas.Drawing(panel_grid, grid, f"{run.ident}-{name}", canvas.WIDE if grid.columns > 1 else canvas.HALF),
            f"{join_words(sorted(models))} by ranks",
            remark=" ".join(panel_grid.signs(grid)),
            batch=batches(case for case in run.result.cases if case.workload.name in models),
            text_columns=min(grid.columns, 2),
        )


def _overviews(run: RunView) -> list[canvas.Drawing]:
    """Returns the sweeps, and the most condensed comparison of the strategies that the run has."""
    levels = (
        [run.overview],
        [figure for _, figure in run.compressors],
        [view.figures["bars"] for view in run.sections],
    )
    has_tables_instead = run.scaling_tables and any(case.is_on_named_network for case in run.result.cases)
    best = [] if has_tables_instead else next(filter(any, levels), [])
    drawings = [drawing for own, _ in run.panels.values() for drawing in own]
    from_one_rank = {
        drawing.data.full_title
        for drawing in drawings
        if drawing.data.quantity is Quantity.SPEEDUP and min(point.x for point in drawing.data.points) == 1
    }

    def repeats_the_speedup(panel: Panel) -> bool:
        return (panel.axis, panel.quantity) == ("ranks", Quantity.STEP) and panel.full_title in from_one_rank

    return [
        *(figure.renditions for figure in best if figure),
        *run.option_sweeps,
        *(drawing for drawing in drawings if not repeats_the_speedup(drawing.data)),
        *(figure.renditions for _, figure in run.largest_job),
        *(drawing for _, _, drawing in run.sweeps),
    ]


def _of_run(run: RunView) -> Iterator[StandaloneFigure]:
    if run.overview and isinstance(chart := run.overview.renditions.data, overview.Overview):
        remark = f"{chart.left_out} more jobs are left out, which cases.csv has." if chart.left_out else ""
        if run.result.verdict.has_several_jobs and len(run.result.verdict.headlines) > 1:
            remark += " Each row's baseline has the same compressor."
        yield _of_figure(run.overview, f"Every strategy against {chart.against}", remark)
    for curve in run.option_sweeps:
        yield StandaloneFigure(curve, curve.data.title)
    for drawings, _ in run.panels.values():
        yield from (_of_panel(drawing, drawing.data) for drawing in drawings)
    yield from (_of_figure(figure, title) for title, figure in run.largest_job)
    for group in run.groups.values():
        batch = batches(view.section.rows[0].case for view in group.sections) or None
        for figure in filter(None, (group.steps, *(figure for _, figure in group.answers), group.memory)):
            yield replace(_of_figure(figure, group.title), batch=batch)
    for advice_map in run.maps:
        yield from _map(advice_map.map, f"{advice_map.ident}-advice", advice_map.title, advice_map.legend)
    for view in run.sections:
        yield from _of_section(view)
    for title, figure in run.compressors:
        yield _of_figure(figure, f"Compression: {title}")
    for _, sweep, drawing in run.sweeps:
        if drawing:
            yield StandaloneFigure(drawing, f"What overlap costs: {sweep.title}")
    for profiles, calibration, _, drawing in run.calibrations:
        if drawing:
            yield _of_calibration(calibration, drawing, profiles)
    if isinstance(run.simulation, SimulationView):
        for view in run.simulation.fields:
            yield from _maps(view)


def _of_section(view: SectionView) -> Iterator[StandaloneFigure]:
    remark = f"{view.left_out} more strategies are left out." if view.left_out else ""
    figures = (_of_figure(figure, view.section.title, remark) for figure in view.figures.values() if figure)
    return (replace(figure, batch=batches([view.section.rows[0].case])) for figure in figures)


def _of_figure(figure: Figure, title: str, remark: str = "") -> StandaloneFigure:
    cut = " A break in a bar or an arrowhead means that it continues beyond the axis." if figure.is_cut else ""
    return StandaloneFigure(figure.renditions, title, figure.legend, remark + cut, figure.batch)


def _of_calibration(calibration: Calibration, drawing: canvas.Drawing, profiles: list[str]) -> StandaloneFigure:
    legend = [("mark", "measured"), ("predicted", "fitted line")] if calibration.fit else []
    return StandaloneFigure(drawing, _joined(calibration.collective, calibration.variant, profiles[0]), legend)


def _of_panel(drawing: canvas.Drawing, panel: Panel) -> StandaloneFigure:
    remarks = {
        f"The baseline is {panel.against}{' with the same compressor' * panel.shares_compressor}.": panel.quantity
        is Quantity.CHANGE,
        "Shaded: the prediction errors of measured cases.": any(point.band for point in panel.points),
        "Red crosses: it does not fit into the GPU's memory.": not all(point.fits for point in panel.points),
    }
    said = [*(text for text, applies in remarks.items() if applies), *sweep_panels.signs(panel)]
    return StandaloneFigure(drawing, f"{panel.full_title} by {panel.axis}", remark=" ".join(said), batch="")


def _maps(view: FieldView) -> Iterator[StandaloneFigure]:
    where = _joined(view.field.title, view.field.where)
    for index, maps in enumerate(view.maps, 1):
        ident, title = f"{view.ident}m{index}", _joined(where, maps.title)
        yield from _map(maps.default, f"{ident}-default", title)
        yield from _map(maps.winners, f"{ident}-winners", title)
        for number, name, own_map in maps.strategies:
            yield from _map(own_map, f"{ident}s{number}-behind", _joined(name, title))


def _map(grid: object, ident: str, title: str, legend: Legend = ()) -> Iterator[StandaloneFigure]:
    if isinstance(grid, Map):
        yield StandaloneFigure(canvas.Drawing(heatmap, grid, ident, canvas.HALF), title, legend)


def _joined(*parts: str) -> str:
    return ", ".join(filter(None, parts))
