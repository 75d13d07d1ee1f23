# SPDX-License-Identifier: Apache-2.0
"""Results to one HTML page: builds what the templates show, figures included."""

import json
from collections import Counter
from dataclasses import dataclass, field, replace

from mergewise_report import advice, advice_view, buckets, compression, conditions, doubts, exposure, fields, gpu, headlines, jobs, matrix_view, metrics, overlap, ranking_view, side_by_side, simulation, slow_hosts, strategy_descriptions, tables, units, untimed, words
from mergewise_report.cluster_view import cluster_tables
from mergewise_report.exposure import Table
from mergewise_report.figures import advised_step, bars, canvas, fit, labels, option_sweep, overlap_slowdown, overview, prediction, samples, strategy_steps, sweep_panels, time_against_memory, timeline
from mergewise_report.first_screen import FirstScreen, first_screen
from mergewise_report.job_sweeps import job_sweeps
from mergewise_report.option_sweeps import option_sweeps
from mergewise_report.prediction_error import Errors
from mergewise_report.ranking_chart import ranking_chart
from mergewise_report.rendering import render
from mergewise_report.results import Result
from mergewise_report.rival_tables import rival_tables
from mergewise_report.scaling_tables import scaling_jobs, scaling_tables
from mergewise_report.scaling_view import ScalingView, scaling_view
from mergewise_report.secret_variables import environment_without_secrets
from mergewise_report.step_matrix import predicts_a_run, step_matrix

# Beyond these a page would be too heavy to open; the page says what it left out.
MOST_ROWS_IN_A_FIGURE = 20
MOST_SECTIONS_WITH_FIGURES = 20
MOST_SIMULATED_SECTIONS = 24  # of more, only maps and curves are shown
MOST_SIMULATED_SECTIONS_WITH_FIGURES = 4  # drawing them takes far longer than simulating does
MOST_SETTINGS_WITH_TIMELINES = 24
MOST_OPTION_SWEEPS = 8
MOST_SCALING_TABLES = 9
MOST_PANELS, MOST_SIMULATED_PANELS = 12, 4  # for each swept value
_FIGURES = {
    "bars": (bars, canvas.WIDE),
    "timeline": (timeline, canvas.WIDE),
    "prediction": (prediction, canvas.HALF),
    "labels": (labels, canvas.HALF),
    "samples": (samples, canvas.WIDE),
}


@dataclass
class Figure:
    renditions: canvas.Drawing  # (wide | narrow, svg)
    legend: list  # (colour, label)
    is_cut: bool  # a bar or a whisker goes on beyond the axis
    batch: str | None = None  # of its one job, for an export


@dataclass
class SectionView:
    ident: str
    section: metrics.Section
    ranking: list
    unit: str
    reasons: list
    observation: str
    plans: list
    contradictions: list
    emulated: bool
    measured: bool
    probes: list
    accounts: list
    warnings: list  # those of all its cases
    figures: dict = field(default_factory=lambda: dict.fromkeys(_FIGURES))
    left_out: int = 0
    illustrated: bool = True
    arrivals: slow_hosts.HeatMap | None = None
    links: slow_hosts.LinkTable | None = None
    exposure: Table | None = None
    buckets: list = field(default_factory=list)
    doubts: list = field(default_factory=list)
    scope: str = ""
    has_throughput: bool = True  # Layers that only wait process no samples.


@dataclass
class SettingView:
    """The advice and the sections of one setting. Of several settings, the page shows one at a time."""

    ident: str
    title: str
    sections: list = field(default_factory=list)
    ranking: ranking_view.RankingView | None = None
    steps: Figure | None = None  # a measured step of each strategy
    costs: list = field(default_factory=list)  # of compression
    wires: list = field(default_factory=list)
    answers: list = field(default_factory=list)  # (advice.SettingAdvice or None, its timeline or None)
    memory: Figure | None = None  # time against memory, if sharded settings were compared


@dataclass
class RunView:
    ident: str
    result: Result
    started: str
    banners: list
    sections: list
    calibrations: list
    costs: list
    environment: list
    config: str
    compressors: list = field(default_factory=list)  # (title, Figure) of each job that has several; only exported
    simulation: object = None
    sections_left_out: int = 0
    sweeps: list = field(default_factory=list)  # (id, overlap.Sweep, renditions)
    verdicts: list = field(default_factory=list)  # of the cases whose times are not shown
    advice_headline: str = ""  # It is "" where the only setting has it.
    gains_most: advice.SettingAdvice | None = None  # The page opens with its job.
    first_job: str = ""  # A simulated scaling study shows the job of this id first.
    overview: Figure | None = None  # Only an export has it.
    phrases: list = field(default_factory=list)  # (strategy, phrase); without them the rankings have the phrases
    maps: list = field(default_factory=list)  # advice_view.AdviceMap
    groups: dict = field(default_factory=dict)  # metrics.job_of() -> SettingView
    headline: headlines.Sentences = headlines.Sentences()
    matrices: list = field(default_factory=list)  # of matrix_view.Matrix
    step_matrix: matrix_view.Matrix | None = None
    clusters: list = field(default_factory=list)
    launches: str = ""
    panels: dict = field(default_factory=dict)  # swept value -> (drawings, how many are left out)
    conditions: str = ""
    option_sweeps: list = field(default_factory=list)
    scaling: ScalingView | None = None
    first_screen: FirstScreen | None = None  # of several jobs; a simulation of trainings begins with its advice
    scaling_tables: list = field(default_factory=list)
    rival_tables: list = field(default_factory=list)
    job_sweeps: list = field(default_factory=list)
    largest_job: list = field(default_factory=list)  # (title, Figure); only exported


def build(results, most_sections=MOST_SECTIONS_WITH_FIGURES, errors=None):
    """The whole page as text. Deterministic: the same results give the same bytes.

    `errors`: the errors of prediction (prediction_error.Errors) that simulated times may have.
    """
    left = most_sections
    runs = []
    for index, result in enumerate(results):
        own = min(left, MOST_SIMULATED_SECTIONS_WITH_FIGURES) if result.simulated else left
        run = _run(result, f"r{index + 1}", own, errors)
        left -= sum(view.illustrated for view in run.sections)
        runs.append(run)
    filters = {
        "duration": units.duration, "percent": units.percent, "size": units.size, "plural": units.plural,
        "change": units.change_text,
    }
    return canvas.with_figures(lambda: render(
        "page.html.j2", filters, runs=runs, most_rows=MOST_ROWS_IN_A_FIGURE, DASH=units.DASH,
        most_buckets=buckets.MAX_DRAWN, most_sweeps=MOST_OPTION_SWEEPS, side_by_side=side_by_side.table(results),
    ))


def run_view(result: Result, ident: str, errors: Errors | None = None) -> RunView:
    """What a page shows of the result, with figures for all of its sections."""
    return _run(result, ident, len(result.cases), errors, exported=True)


def _run(whole, ident, left, errors, exported=False):
    timed = untimed.timed_part(whole)
    result = overlap.unswept(timed)
    views = []
    found = _without_one_rank(metrics.sections(result))
    shown = found if not result.simulated or len(found) <= MOST_SIMULATED_SECTIONS else []
    illustrated = _one_of_each_model_first([section.rows[0].case.workload.name for section in shown])[: max(0, left)]
    for index, section in enumerate(shown):
        views.append(_section(section, f"{ident}s{index + 1}", index in illustrated))
        views[-1].doubts = doubts.uncertain_plans(section)
        views[-1].has_throughput = result.simulated or conditions.has_real_compute(result)
        views[-1].buckets = buckets.rows(section, result)
    settings = jobs.jobs(result)
    advised = advice_view.by_setting(whole)
    is_large = result.simulated and len(settings) > simulation.MOST_SETTINGS
    groups = {} if is_large else _groups(whole, advised, views, settings, ident)
    links = {job.number: groups[key].ident for job in settings if (key := metrics.job_of(job.cases[0])) in groups}
    matrices = list(matrix_view.matrices(whole, settings, links))
    named = set() if whole.verdict.clusters else {line.published for matrix in matrices for line in matrix.lines}
    mapped = [one for one in fields.fields(result) if is_large or one.has_two_axes] if result.simulated else []
    curves, figures = list(job_sweeps(result, errors)), scaling_tables(result)
    studied = scaling_jobs(result) if result.simulated and whole.advice and not advised else []
    scaling = scaling_view(result, curves, ident)
    is_for_a_training = whole.verdict.clusters or (advised and not predicts_a_run(whole))
    begins_with_advice = result.simulated and is_for_a_training and not scaling.opening
    chart = ranking_chart(whole, settings) if whole.verdict.has_several_jobs and not begins_with_advice else None
    return RunView(
        ident=ident,
        result=whole,
        started=tables.moment(result.started),
        banners=words.banners(whole),
        sweeps=list(_sweeps(timed, ident)),
        option_sweeps=[canvas.Drawing(option_sweep, one, f"{ident}w{number}-sweep", canvas.WIDE)
                       for number, one in enumerate(option_sweeps(result), 1)],
        verdicts=untimed.verdicts(whole),
        sections=views,
        calibrations=_calibrations(result, ident),
        costs=tables.given_costs(result),
        environment=tables.flatten(environment_without_secrets(result.environment)),
        config=json.dumps(result.config, indent=2, ensure_ascii=False),
        compressors=_compressors(settings, ident) if exported and not result.simulated else [],
        groups=groups,
        simulation=simulation.view(result, ident, errors, settings) if result.simulated else None,
        sections_left_out=len(found) - len(shown),
        advice_headline=_headline(whole, advised) if result.cases and not studied else "",
        first_job=links.get(max(studied, key=lambda job: job.cases[0].ranks).number, "") if studied else "",
        gains_most=next(iter(_by_saving(advised)), None),
        overview=_overview(settings, ident, result) if exported else None,
        headline=headlines.of_page(whole),
        clusters=cluster_tables(whole),
        step_matrix=step_matrix(whole, settings, links),
        matrices=matrices,
        launches=ranking_view.launches_note(whole),
        panels=_panels(curves, result.simulated, ident, exported),
        scaling=scaling,
        first_screen=chart and first_screen(whole, settings, chart, scaling.opening, ident),
        scaling_tables=figures if exported or len(figures) <= MOST_SCALING_TABLES else [],
        rival_tables=rival_tables(whole),
        job_sweeps=curves,
        largest_job=_largest_job(result, ident) if exported else [],
        conditions=conditions.line(whole),
        phrases=strategy_descriptions.explained(result, named) if whole.verdict.has_several_jobs or not views else [],
        maps=advice_view.advice_maps(mapped, advised, {key: one.ident for key, one in groups.items()}, ident),
    )


def _without_one_rank(sections):
    """One rank sends nothing, so beside other jobs it needs no ranking."""
    others = [section for section in sections if section.rows[0].case.ranks != 1 or section.rows[0].case.workload.requested_comm_ratio]
    return others or sections


def _by_saving(advised: dict) -> list[advice.SettingAdvice]:
    return sorted((one for own in advised.values() for one in own), key=lambda one: -one.saving)


def _headline(result: Result, advised: dict) -> str:
    if sum(map(len, advised.values())) == 1:
        return ""
    return (result.advice.headline or "There is no advice for these cases.") if result.advice else advice.MISSING


def _groups(whole, advised, views, settings, ident):
    """A SettingView for each setting that has advice or sections, by its key."""
    scenarios = {metrics.job_of(one.cases[0]): one for one in settings}
    sections = {}
    for view in sorted(views, key=lambda view: (view.section.ranking.job, view.section.ranking.compressor != "none")):
        sections.setdefault(metrics.job_of(view.section.rows[0].case), []).append(view)
    groups, drawn = {}, set(map(id, _by_saving(advised)[:MOST_SETTINGS_WITH_TIMELINES]))
    for number, key in enumerate({**advised, **sections}, 1):
        named = scenarios.get(key) or (advised[key][0] if key in advised else sections[key][0].section)
        group = groups[key] = SettingView(f"{ident}g{number}", named.title, sections.get(key, []))
        if own := [view.section for view in group.sections]:
            group.ranking = ranking_view.ranking_view(own, whole)
            group.costs, group.wires = compression.cost_rows(own), compression.wire_rows(own)
        for index, one in enumerate(advised.get(key, [None]), 1):
            is_drawn = id(one) in drawn if one else number <= MOST_SETTINGS_WITH_TIMELINES
            measured = advice_view.strategy_steps(scenarios.get(key)) if is_drawn else []
            steps = measured or (advice_view.steps(whole, one, scenarios.get(key)) if is_drawn else [])
            drawing = canvas.Drawing(strategy_steps if measured else advised_step, steps, f"{group.ident}a{index}-step", canvas.WIDE)
            figure = Figure(drawing, advised_step.legend(steps), False) if steps else None
            group.steps = group.steps or (figure if measured else None)
            group.answers.append((one, None if measured else figure))
            if one and number <= MOST_SETTINGS_WITH_TIMELINES and time_against_memory.is_drawable(one):
                drawing = canvas.Drawing(time_against_memory, one, f"{group.ident}-memory", canvas.WIDE)
                group.memory = Figure(drawing, time_against_memory.legend(one), False)
    return groups


def _one_of_each_model_first(names):
    """The indexes of the names: the first of every model, then the second of every model, and so on."""
    seen = Counter()
    turns = [seen.update([name]) or seen[name] for name in names]
    return sorted(range(len(names)), key=turns.__getitem__)


def _panels(sweeps, simulated, ident, exported):
    """A page has the changes where it can, and its grid has the rest over the ranks. An export has every quantity."""
    by_axis = {}
    for sweep in sweeps:
        own = by_axis.setdefault(sweep.steps.axis, [])
        shown = [sweep.changes or (None if sweep.steps.axis == "ranks" else sweep.steps)]
        own += [(sweep.name, panel) for panel in
                ((sweep.speedup, sweep.efficiency, sweep.changes, sweep.steps) if exported else shown) if panel]
    found, most = {}, None if exported else MOST_SIMULATED_PANELS if simulated else MOST_PANELS
    for axis, panels in by_axis.items():
        kept = sorted(_one_of_each_model_first([panel.model for _, panel in panels])[:most])
        drawings = [canvas.Drawing(sweep_panels, panel, f"{ident}-{name}-{panel.quantity.value}", canvas.HALF)
                    for name, panel in map(panels.__getitem__, kept)]
        if drawings:
            found[axis] = drawings, len(panels) - len(kept)
    return found


def _largest_job(result, ident):
    """The breakdown and the measured timeline on the most ranks, on the network where the strategies differ most."""
    def difference(job):
        steps = [[row.step_ns for row in section.timed] for section in job.sections if section.timed]
        return max(units.ratio(max(own), min(own)) or 0 for own in steps)

    job = max(scaling_jobs(result), key=lambda job: (job.cases[0].ranks, difference(job)), default=None)
    if job is None:
        return []
    rows = [replace(row, name=strategy_descriptions.readable_name(row.name, row.case)
                    + f", {row.case.compressor}" * (row.case.compressor != "none"))
            for section in job.sections for row in section.timed[:MOST_ROWS_IN_A_FIGURE]]
    figures = [Figure(canvas.Drawing(bars, rows, f"{ident}-breakdown", canvas.WIDE), bars.legend(rows), bars.is_cut(rows))]
    if steps := advice_view.strategy_steps(job, strategy_descriptions.readable_name):
        figures.append(Figure(canvas.Drawing(strategy_steps, steps, f"{ident}-timeline", canvas.WIDE), advised_step.legend(steps), False))
    return [(metrics.title_of(replace(job.cases[0], compressor="none"), result.simulated), replace(figure, batch=jobs.batches(job.cases)))
            for figure in figures]


def _overview(settings, ident, result):
    """A single ranking needs no overview, and measured compressors of one setting have a figure of their own."""
    if not (len(settings) > 1 or (result.simulated and settings and len(settings[0].sections) > 1)):
        return None
    chart = overview.overview(settings, result.verdict)
    return chart and Figure(
        canvas.Drawing(overview, chart, f"{ident}-overview", canvas.WIDE), overview.legend(chart, result.simulated), False
    )


def _compressors(settings, ident):
    found = []
    for number, job in enumerate((job for job in settings if len(job.sections) > 1), 1):
        rows = [replace(row, name=row.full_name) for section in job.sections for row in section.timed[:MOST_ROWS_IN_A_FIGURE]]
        case = rows[0].case
        title = metrics.title_of(replace(case, compressor="none"), False)
        drawing = canvas.Drawing(bars, rows, f"{ident}c{number}-bars", canvas.WIDE)
        found.append((title, Figure(drawing, bars.legend(rows), bars.is_cut(rows), jobs.batches([case]))))
    return found


def _sweeps(result, ident):
    for index, sweep in enumerate(overlap.sweeps(result)):
        own = f"{ident}o{index + 1}"
        drawn = overlap_slowdown.drawable(sweep) and index < MOST_SECTIONS_WITH_FIGURES
        yield own, sweep, canvas.Drawing(overlap_slowdown, sweep, f"{own}-bars", canvas.WIDE) if drawn else None


def _section(section, ident, illustrated):
    unit = tables.unit_of(section)
    view = SectionView(
        ident=ident,
        section=section,
        ranking=tables.ranking(section, unit),
        unit=unit[0],
        reasons=words.reasons(section),
        observation=words.observation(section),
        plans=tables.plans(section),
        contradictions=[
            (row.name, text) for row in section.rows for text in metrics.contradictions(row.case)
        ],
        emulated=any("link_emulated" in r.case.flags or r.case.link for r in section.rows),
        measured=any(r.case.spans for r in section.timed),
        probes=tables.probes(section),
        accounts=gpu.accounts(section),
        warnings=[words.flag_words(flag) for flag in words.common_flags(section)],
        illustrated=illustrated,
        arrivals=slow_hosts.heat_map(section) if illustrated else None,
        links=slow_hosts.link_table(section),
        exposure=exposure.table(section),
        scope=words.scope(section.rows[0].case.compressor),
    )
    if illustrated:
        view.left_out = max(0, len(section.timed) - MOST_ROWS_IN_A_FIGURE)
        view.figures = {name: _figure(name, section, ident) for name in _FIGURES}
    return view


def _figure(name, section, ident):
    """A figure of the section, or None where it has nothing to show."""
    module, size = _FIGURES[name]
    rows = module.drawable(_rows_of(name, section))
    if not rows:
        return None
    return Figure(
        renditions=canvas.Drawing(module, rows, f"{ident}-{name}", size),
        legend=module.legend(rows) if hasattr(module, "legend") else [],
        is_cut=hasattr(module, "is_cut") and module.is_cut(rows),
    )


def _rows_of(name, section):
    """The timed rows; the timeline shows predictions where no row is timed."""
    timed = [] if section.simulated and name not in ("bars", "timeline") else section.timed
    if name == "timeline" and not timed:
        timed = [r for r in section.rows if r.case.status != "failed"]
    return timed[:MOST_ROWS_IN_A_FIGURE]


def _calibrations(result, ident):
    """Calibrations with their figures; the same one under several profiles is shown once."""
    by_content = {}
    for calibration in result.calibrations:
        key = (calibration.collective, calibration.variant, calibration.points, calibration.fit)
        by_content.setdefault(key, []).append(calibration)
    views = []
    for index, same in enumerate(by_content.values()):
        calibration = same[0]
        figure = None
        if fit.drawable(calibration) and index < MOST_SECTIONS_WITH_FIGURES:
            figure = canvas.Drawing(fit, calibration, f"{ident}-fit{index + 1}", canvas.HALF)
        profiles = [c.profile or units.DASH for c in same]
        views.append((profiles, calibration, tables.fit_facts(calibration), figure))
    return views
