# SPDX-License-Identifier: Apache-2.0
"""Lays out several jobs: for each compressor, a table of strategies by jobs, sorted by their scores."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby

from mergewise_report import headlines, strategy_descriptions, words
from mergewise_report.jobs import Job, as_columns
from mergewise_report.lists import listed
from mergewise_report.metrics import Row, Section
from mergewise_report.ranking_view import shade_of
from mergewise_report.results import Case, Result
from mergewise_report.rows import ratio_text, slowdown_remark
from mergewise_report.units import DASH, NBSP, change_range, change_text, duration, plural
from mergewise_report.verdict import Change, Needs, Score, ScoredStrategy

MAX_JOBS = 100  # Of more jobs, the table has only the scores.


@dataclass(frozen=True)
class Cell:
    text: str = DASH
    shade: str = ""
    leads: bool = False
    is_unsure: bool = False
    tip: str = ""
    remark: str = ""
    beside: str = ""  # A second figure, which must not be read without the first.


@dataclass(frozen=True)
class Line:
    name: str
    place: str
    tag: str
    scores: list[Cell]
    cells: list[Cell]
    is_bound: bool = False  # It is no strategy, but something to read the strategies against.
    heading: str = ""  # It stands above this line, for the lines up to the next heading.
    published: str = ""  # the name that its paper gives the strategy


@dataclass(frozen=True)
class Matrix:
    title: str
    against: str  # It is "" if no job has DDP's default. The cells then have steps.
    scores: list[str]
    models: list[tuple[str, int]]  # Each has its number of columns.
    columns: list[tuple[str, str]]  # Each has a heading, and the id of its job on the page or "".
    lines: list[Line]
    notes: list[str]

    @property
    def legend(self) -> list[tuple[str, str]]:
        shades = {cell.shade[:4] for line in self.lines for cell in (*line.scores, *line.cells)}
        entries = ("gain2", "faster"), ("loss2", "slower"), ("caution", "undecided: too noisy")
        return [entry for entry in entries if entry[0][:4] in shades]

    @property
    def has_unsure(self) -> bool:
        return any(cell.is_unsure for line in self.lines for cell in (*line.scores, *line.cells))


def matrices(result: Result, jobs: Sequence[Job], links: Mapping[int, str]) -> list[Matrix]:
    """`links` has the id on the page for the number of a job."""
    if not result.verdict.has_several_jobs:
        return []
    return [_matrix(result, headline.compressor, jobs, links) for headline in result.verdict.headlines]


def _matrix(result: Result, compressor: str, jobs: Sequence[Job], links: Mapping[int, str]) -> Matrix:
    own = [
        (job, section)
        for job in as_columns(jobs)
        for section in job.sections
        if section.ranking.compressor == compressor and section.ranking.rows
    ]
    by_label = [
        {row.entry.label if row.entry else row.case.row.label: row for row in reversed(section.with_times)}
        for _, section in own
    ]
    shown = own if len(own) <= MAX_JOBS else []
    scores = [score for score in result.verdict.scores if score.compressor == compressor]
    scores = [score for score in scores if score.comm_ratio is None or len(score.rankings) > 1]
    examples = {
        label: row for rows in by_label for label, row in sorted(rows.items(), key=lambda item: item[1].case.index)
    }
    overall = {row.label: row for score in scores if score.comm_ratio is None for row in score.rows}
    places = [row.place for row in overall.values()]
    figures = [name for name in ("hidden", "compression") if any(_figure(row, name).tip for row in overall.values())]
    lines = []
    for label in {**overall, **examples}:
        place = overall[label].place if label in overall else None
        needs = max((row.entry.needs for rows in by_label if (row := rows.get(label)) and row.entry), default=Needs.DDP)
        example = examples[label].case
        lines.append(
            Line(
                examples[label].name,
                "" if place is None else f"{'=' * (places.count(place) > 1)}{place}",
                line_tag(example, needs),
                [*(_score(score, label) for score in scores), *(_figure(overall.get(label), name) for name in figures)],
                [job_cell(section, rows.get(label)) for (_, section), rows in zip(shown, by_label, strict=False)],
                published=strategy_descriptions.published_name(example),
            )
        )
    if any(section.ranking.bound_change is not None for _, section in own):
        lines.append(
            Line(
                f"bound of {own[0][1].rows[0].case.bounded_messages}",
                "",
                "predicted" + ", and sharded plans can beat it" * any(_has_sharded_plan(section) for _, section in own),
                [*(Cell(number(score.bound_change)) for score in scores), *(Cell("") for _ in figures)],
                [Cell(number(section.ranking.bound_change)) for _, section in shown],
                is_bound=True,
            )
        )
    based = next((section.ranking for _, section in own if section.ranking.baseline is not None), None)
    return Matrix(
        words.scope(compressor),
        headlines.baseline_name(result, based) if based else "",
        [*map(_heading, scores), *figures],
        [(name, len(list(same))) for name, same in groupby(job.heading for job, _ in shown)],
        [(job.detail, links.get(section.ranking.job, "")) for job, section in shown],
        lines if scores or shown else [],
        [
            *_conditions(result, scores, figures),
            *options_notes(row.case for row in examples.values()),
            *_left_out(result, scores, jobs),
            *_missed_ratios(result, own),
        ],
    )


def _has_sharded_plan(section: Section) -> bool:
    return any(row.case.gathered_dtype for row in section.timed)


def line_tag(case: Case, needs: Needs) -> str:
    """Says what a strategy's name leaves out. `needs` is the most that its plans in the table need."""
    tags = (
        "tuned" * (bool(case.row.tuned) and case.strategy != "tuned"),
        "further options" * bool(case.row.switches_text),
        case.needs_remark(needs),
    )
    return ", ".join(filter(None, tags))


def options_notes(cases: Iterable[Case]) -> list[str]:
    """Spells out the options that the tags of a table only mention."""
    return list(dict.fromkeys(f"{case.name} has {case.row.switches_text}." for case in cases if case.row.switches_text))


def _heading(score: Score) -> str:
    count = plural(len(score.rankings) + len(score.left_out_rankings), "job").replace(" ", NBSP)
    count = f"{len(score.rankings)}{NBSP}of {count}" if score.left_out_rankings else count
    if score.comm_ratio is None:
        return count if score.left_out_rankings else "all jobs"
    return f"ratio{NBSP}{score.comm_ratio:g} ({count})"


def _figure(row: ScoredStrategy | None, name: str) -> Cell:
    if row and name == "hidden" and row.hidden is not None:
        return Cell(
            f"{100 * row.hidden:.0f}{NBSP}%",
            remark=slowdown_remark(row.hidden, row),
            tip="the mean share of the communication that compute hides",
        )
    if row and name == "compression" and row.compression_ns is not None:
        return Cell(duration(row.compression_ns), tip="the mean time of compression and decompression in a step")
    return Cell()


def _conditions(result: Result, scores: Sequence[Score], figures: Sequence[str]) -> list[str]:
    latency = " to ".join(dict.fromkeys(duration(time, 2) for score in scores[:1] for time in score.latency_ns or ()))
    notes = {
        "“Hidden” is the mean share of the communication that runs under compute.": "hidden" in figures,
        "Slower compute hides more, so a slowdown of over 2 % stands next to it.": any(
            slowdown_remark(row.hidden, row) for score in scores[:1] for row in score.rows
        ),
        "Slow compression hides much too, so its mean time stands next to it.": "compression" in figures,
        f"A collective has a latency of {latency}.": latency,
        "The intervals of one launch leave out the variation between launches.": scores
        and result.verdict.basis == "measured",
    }
    return [note for note, applies in notes.items() if applies]


def number(change: float | None) -> str:
    return change_text(change).removesuffix(f"{NBSP}%")


def changed_cell(change: Change, leads: bool, is_unsure: bool = False, step: str = "") -> Cell:
    interval = change_range(change.low, change.high)
    tip = ", ".join(filter(None, (step, change_text(change.value), interval and f"95 % interval {interval}")))
    return Cell(number(change.value), shade_of(change), leads, is_unsure, tip)


def _score(score: Score, label: str) -> Cell:
    row = next((row for row in score.rows if row.label == label), None)
    if row is None:
        return Cell()
    leads = row.leads and not row.noisy and score.outcome not in ("too_few_samples", "alone")
    return changed_cell(row.change, leads, row.noisy) if row.change else Cell("0", leads=leads, is_unsure=row.noisy)


def job_cell(section: Section, row: Row | None) -> Cell:
    """Returns the change of a case against DDP's default, or else its step."""
    if row is None or row.step_ns is None:
        return Cell()
    if row.entry is None:  # It has one rank, or is machine-bound.
        return Cell(duration(row.step_ns).replace(NBSP, " "), is_unsure="machine_bound" in row.case.flags)
    if not row.case.fits:
        return Cell("too large")
    leads = row.entry.leads and not row.entry.noisy and section.ranking.outcome not in ("too_few_samples", "alone")
    is_unsure = bool(row.case.distrust) or row.entry.noisy
    if row.change:
        return changed_cell(row.change, leads, is_unsure, duration(row.step_ns, 4))
    # The unit may wrap, so that long steps do not push the table off the screen.
    return Cell(duration(row.step_ns).replace(NBSP, " "), "", leads, is_unsure)


def _left_out(result: Result, scores: Sequence[Score], jobs: Sequence[Job]) -> list[str]:
    titles = {job.number: job.title for job in jobs}
    notes = []
    for score in scores[:1]:
        rankings = [result.verdict.rankings[index] for index in score.left_out_rankings]
        names = [titles.get(ranking.job) or result.cases[ranking.cases[0]].workload.title for ranking in rankings]
        if names:
            notes.append(f"The score leaves out {listed(names, 4, '; ')}, where not every strategy has a usable time.")
        if score.left_out_strategies:
            notes.append(
                f"The score leaves out {listed(score.left_out_strategies, 6, ' and ')}, for lack of any usable time."
            )
    return notes


def _missed_ratios(result: Result, own: Sequence[tuple[Job, Section]]) -> list[str]:
    missed = [
        (f"{job.title} ({'a launch has' if result.launches else 'it has'} {ratio_text(ratio)})", section.ranking)
        for job, section in own
        if (ratio := section.rows[0].case.row.missed_ratio)
    ]
    if not missed:
        return []
    # An earlier build has scored such jobs like any other.
    scored = [
        result.verdict.rankings[index]
        for score in result.verdict.scores
        if score.comm_ratio
        for index in score.rankings
    ]
    verb = "includes" if any(ranking in scored for _, ranking in missed) else "leaves out"
    names = listed([name for name, _ in missed], 4, "; ")
    return [f"The score of a ratio {verb} the jobs that miss it by over a tenth: {names}."]
