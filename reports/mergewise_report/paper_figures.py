# SPDX-License-Identifier: Apache-2.0
"""Redraws the papers' figures from the tables of `mergewise reproduce`. A figure without a table is omitted."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from statistics import median

from mergewise_report import panels as curves
from mergewise_report.figures import canvas, paper_bars, sweep_panels
from mergewise_report.figures.paper_bars import Bars
from mergewise_report.papers import Paper, Table

Value = str | float | None
_THEIRS, _OURS = "other", "mark"
_METHODS = {"wfbp": "WFBP", "single": "SyncEASGD", "mg_wfbp": "MG-WFBP"}
_ALGORITHMS = {
    "double_tree_published": "theirs: double binary trees",
    "ring": "theirs: ring",
    "best": "ours: best feasible",
}


@dataclass(frozen=True)
class Panel:
    title: str
    drawing: canvas.Drawing


@dataclass(frozen=True)
class PaperFigure:
    title: str
    caption: str
    panels: list[Panel]
    legend: list[tuple[str, str]] = field(default_factory=list)
    columns: int = 2


def figures(paper: Paper, ident: str) -> list[PaperFigure]:
    makers: Sequence[Callable[[Paper, str], Iterator[PaperFigure]]] = (_scaling, _throughputs, _omgs, _mergecomp)
    return [
        figure for index, make in enumerate(makers) for figure in make(paper, f"{ident}f{index + 1}") if figure.panels
    ]


def _rows(paper: Paper, *names: str) -> list[list[Value]]:
    """Returns the named columns of the first table that has all of them."""
    table = _table(paper, *names)
    if table is None:
        return []
    known = [column.name for column in table.columns]
    return [[row[known.index(name)] for name in names] for row in table.values]


def _table(paper: Paper, *names: str) -> Table | None:
    return next((table for table in paper.tables if set(names) <= {column.name for column in table.columns}), None)


def _number(value: Value) -> float | None:
    return None if value is None or isinstance(value, str) else value


def _panel(title: str, chart: Bars, ident: str) -> Panel:
    return Panel(title, canvas.Drawing(paper_bars, chart, ident, canvas.HALF))


def _scaling(paper: Paper, ident: str) -> Iterator[PaperFigure]:
    found: dict[tuple[str, str], dict[float, list[list[float]]]] = {}
    for cluster, algorithm, *cells in _rows(
        paper, "cluster", "algorithm", "GPUs", "compute", *_METHODS.values(), "optimal"
    ):
        numbers = [number for number in map(_number, cells) if number and number > 0]
        if len(numbers) == len(cells):
            gpus, compute, *times = numbers
            panel = found.setdefault((str(cluster), str(algorithm)), {})
            panel.setdefault(gpus, []).append([compute / time for time in times])
    clusters, order = list(dict.fromkeys(key[0] for key in found)), [*_ALGORITHMS]
    panels: list[Panel] = []
    for cluster, algorithm in sorted(found, key=lambda k: (clusters.index(k[0]), [*order, k[1]].index(k[1]))):
        steps = [(gpus, models) for gpus, models in sorted(found[cluster, algorithm].items()) if gpus >= 1]
        lines = tuple(
            curves.Curve(
                name, strategy, tuple(curves.Point(gpus, median(one[at] for one in own)) for gpus, own in steps)
            )
            for at, (strategy, name) in enumerate([*_METHODS.items(), ("", "optimal")])
        )
        if len(steps) > 1:
            chart = curves.Panel("", "", "ranks", curves.Quantity.EFFICIENCY, lines)
            drawing = canvas.Drawing(sweep_panels, chart, f"{ident}p{len(panels) + 1}", canvas.NARROW)
            panels.append(Panel(f"{cluster}, {_ALGORITHMS.get(algorithm, algorithm)}", drawing))
    counts = sorted({int(gpus) for panel in found.values() for gpus in panel}) or [0]
    yield PaperFigure(
        f"Scaling efficiency from {counts[0]} to {counts[-1]} GPUs",
        "Compute alone / iteration time, as the median over the models. Every curve is our prediction, because we do "
        "not have the numbers behind the paper's curves. The panels differ in the cost of an all-reduce: the paper's "
        "formulas stand next to the best algorithm that a link allows. WFBP is one all-reduce per tensor, SyncEASGD is "
        "one bucket, and MG-WFBP is the paper's rule. The dotted line is the best contiguous buckets.",
        panels,
        columns=3,
    )


def _throughputs(paper: Paper, ident: str) -> Iterator[PaperFigure]:
    plans = [name for name in ("authors' plan", "fitted plan") if _table(paper, "published", name)]
    labels = {
        "authors' plan": (_OURS, "ours, with the authors' plan"),
        "fitted plan": ("compute-2" if len(plans) > 1 else _OURS, "ours, with a plan from the fitted costs"),
    }
    series = [(_THEIRS, "theirs, measured"), *(labels[name] for name in plans)]
    found: dict[str, list[tuple[str, list[float | None]]]] = {}
    for model, link, gpus, *rates in _rows(paper, "network", "interconnect", "GPUs", "published", *plans):
        row = (f"{_number(gpus) or 0:g} GPUs", [_number(rate) for rate in rates])
        found.setdefault(", ".join(str(part) for part in (model, link) if part), []).append(row)
    predicted = {title: rows for title, rows in found.items() if any(any(rates[1:]) for _, rates in rows)}
    yield PaperFigure(
        "Throughput of MG-WFBP, in samples per second",
        "The all-reduce cost is fitted to the paper's other two methods, so these bars are a real test. "
        "– has no prediction, and the table of the fit gives the reason.",
        [
            _panel(title, Bars("samples/s", series, rows), f"{ident}p{index + 1}")
            for index, (title, rows) in enumerate(predicted.items())
        ],
        series,
    )


def _omgs(paper: Paper, ident: str) -> Iterator[PaperFigure]:
    steps = _rows(paper, "network", "all at once", "theirs: OMGS-SGD", "ours: OMGS-SGD")
    legend = [("forward", "one bucket, an input"), (_THEIRS, "OMGS-SGD, theirs"), (_OURS, "OMGS-SGD, ours")]
    yield PaperFigure(
        "The step in the authors' own jobs",
        "The costs are fitted to the step with one bucket.",
        [
            _panel(str(model), Bars("ms", legend, [("step", list(map(_number, times)))]), f"{ident}j{index}")
            for index, (model, *times) in enumerate(steps)
        ],
        legend,
    )
    columns = ("less than layer-wise", "less than at once")
    rows = _rows(paper, "device", "all-gather", "network", *columns)
    kinds = list(dict.fromkeys((device, costs) for device, costs, *_ in rows))
    colours = ("mark", "compute-2", "transfer", "transfer-2", "pack", "pack-2")
    series = [(colours[index % len(colours)], f"ours: {gpu}, {costs}") for index, (gpu, costs) in enumerate(kinds)]
    titles = ("Against top-k for each layer", "Against top-k for all gradients at once")
    panels = []
    for index, title in enumerate(titles if rows else ()):
        savings = {(model, device, costs): _number(saved[index]) for device, costs, model, *saved in rows}
        bars = [
            (str(model), [savings.get((model, *kind)) for kind in kinds])
            for model in dict.fromkeys(row[2] for row in rows)
        ]
        panels.append(_panel(title, Bars("%", series, bars), f"{ident}p{index}"))
    yield PaperFigure(
        "Iteration time that OMGS-SGD saves",
        "Each bar is our prediction for one type of GPU and one set of the authors' all-gather costs. "
        "These are not the jobs that the authors measured.",
        panels,
        series,
    )


def _mergecomp(paper: Paper, ident: str) -> Iterator[PaperFigure]:
    published = {"published: layer by layer": "Compressing each layer", "published: merged": "Compressing two buckets"}
    table = _table(paper, "compressor", *published)
    if table is None:
        return
    names = [column.name for column in table.columns]
    series = [(_THEIRS, "theirs, read off a figure"), (_OURS, "ours")]
    panels = []
    for index, (column, title) in enumerate(published.items()):
        at = names.index(column)  # Our number stands in the next column.
        rows = [
            (str(row[names.index("compressor")]), [_number(value) for value in row[at : at + 2]])
            for row in table.values
            if row[at] is not None and at + 1 < len(row)
        ]
        if rows:
            panels.append(_panel(title, Bars("%", series, rows), f"{ident}p{index}"))
    yield PaperFigure(
        table.title,
        " ".join(
            [
                "The scaling factor is compute alone / iteration time, so longer bars are better.",
                "none is no compression.",
                *table.notes,
            ]
        ),
        panels,
        series,
    )
