# SPDX-License-Identifier: Apache-2.0
"""Collects the chart of several jobs: a block for each compressor, a panel for each job, a bar for each strategy."""

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import geometric_mean

from mergewise_report import jobs
from mergewise_report.figures import bars
from mergewise_report.metrics import Row, Section
from mergewise_report.results import Case, Result
from mergewise_report.strategy_descriptions import PAPERS, readable_name
from mergewise_report.units import DASH, NBSP, duration
from mergewise_report.verdict import Needs

MOST_PANELS = 72  # Beyond these a page would be too heavy to open.
_MOST_STRATEGIES = 20
_PLAIN_NAMES = {
    "tuned": "DDP, tuned",
    "wfbp": "one bucket per tensor",
    "robust": "robust (ours)",
    "mergecomp (extended)": "MergeComp (our extension)",
}


@dataclass(frozen=True)
class Bar:
    """Its lengths are shares of the step of DDP's default, or without that of the panel's longest step."""

    text: str  # its change, or the step of the baseline
    step: float = 0  # It is 0 without a time.
    compute: float = 0  # It is 0 if compute alone is unknown.
    interval: tuple[float, float] | None = None
    hidden: str = ""
    verdict: str = ""  # It is "faster" or "slower" if that is proven.


@dataclass(frozen=True)
class JobPanel:
    title: str
    detail: str
    bars: tuple[Bar, ...]  # There is one for each name of its block.
    has_baseline: bool


@dataclass(frozen=True)
class Block:
    title: str
    names: tuple[str, ...]
    papers: frozenset[str]  # These names are bold.
    panels: tuple[JobPanel, ...]


@dataclass(frozen=True)
class RankingChart:
    blocks: tuple[Block, ...]
    simulated: bool
    left_out: str  # a sentence, or ""

    @property
    def bars(self) -> list[Bar]:
        return [bar for block in self.blocks for panel in block.panels for bar in panel.bars]


def ranking_chart(result: Result, found: Sequence[jobs.Job]) -> RankingChart | None:
    """Returns None if no job was ranked. One rank sends nothing, so it has no panel."""
    by_compressor: dict[str, list[tuple[jobs.Job, Section]]] = {}
    for job in sorted(found, key=lambda job: job.plain.ranking.compressor != "none"):
        for section in job.sections:
            is_alone = job.cases[0].ranks == 1 and not job.cases[0].workload.requested_comm_ratio
            is_ranked = section.ranking.rows or section.ranking.machine_bound
            if is_ranked and any(row.step_ns for row in section.rows) and not is_alone:
                by_compressor.setdefault(section.ranking.compressor, []).append((job, section))
    if not by_compressor:
        return None
    most = max(1, MOST_PANELS // len(by_compressor))
    blocks = tuple(_block(own[:most], result, len(by_compressor) > 1) for own in by_compressor.values())
    is_cut = any(len(own) > most or len(_labels(own)) > _MOST_STRATEGIES for own in by_compressor.values())
    return RankingChart(blocks, result.simulated, "Some jobs or strategies are left out, which the CSV has." * is_cut)


def _is_paper(case: Case) -> bool:
    return case.strategy in PAPERS and not case.row.replaces_built_in and not case.row.label.endswith("(extended)")


def _labels(own: Sequence[tuple[jobs.Job, Section]]) -> dict[str, Case]:
    """Returns a case of each label: DDP's default, the tuned DDP, the papers, and then the others by their speed."""
    examples: dict[str, Case] = {}
    shares: dict[str, list[float]] = {}
    for _, section in own:
        timed = [(row, row.step_ns) for row in section.rows if row.step_ns]
        for row, step_ns in timed:
            known = examples.setdefault(row.case.row.label, row.case)
            if (row.case.row.needs or Needs.DDP) > (known.row.needs or Needs.DDP):
                examples[row.case.row.label] = row.case
            shares.setdefault(row.case.row.label, []).append(step_ns / min(step for _, step in timed))

    def place(label: str) -> tuple[bool, bool, int, float]:
        case = examples[label]
        paper = PAPERS.index(case.strategy) if case.strategy in PAPERS else len(PAPERS)
        return (
            not case.is_default,
            case.strategy != "tuned",
            paper,
            geometric_mean(shares[label]) * (not _is_paper(case)),
        )

    return {label: examples[label] for label in sorted(examples, key=place)}


def _name(case: Case) -> str:
    name = _PLAIN_NAMES.get(case.name) or readable_name(case.name, case)
    return name + ", not DDP" * (case.row.needs not in (None, Needs.DDP))


def _block(own: Sequence[tuple[jobs.Job, Section]], result: Result, has_others: bool) -> Block:
    examples = dict(list(_labels(own).items())[:_MOST_STRATEGIES])
    first = own[0][1].rows[0].case
    title = "Uncompressed" * has_others if first.compressor == "none" else f"With {first.compressor}, which is lossy"
    has_own_link = has_others and first.compressor != "none" and first.workload.ratio_of == first.compressor
    has_details = len({job.asked for job, _ in own}) > 1
    return Block(
        title + ", on a slower link" * has_own_link,
        tuple(map(_name, examples.values())),
        frozenset(_name(case) for case in examples.values() if _is_paper(case)),
        tuple(_panel(job.name, job.asked * has_details, section, list(examples), result) for job, section in own),
    )


def _panel(title: str, detail: str, section: Section, labels: Sequence[str], result: Result) -> JobPanel:
    rows = {row.case.row.label: row for row in reversed(section.rows)}
    baseline = next((row for row in section.rows if row.case.index == section.ranking.baseline), None)
    unit_ns = (baseline and baseline.step_ns) or max((row.step_ns or 0 for row in section.rows), default=0) or 1
    found = tuple(_bar(rows[label], unit_ns, result) if label in rows else Bar(DASH) for label in labels)
    return JobPanel(title, detail, found, baseline is not None)


def _bar(row: Row, unit_ns: float, result: Result) -> Bar:
    case, change = row.case, row.change
    if not case.fits:
        return Bar("too large")
    if not row.step_ns:
        return Bar(case.status if case.status in ("failed", "skipped") else DASH)
    ends = row.interval and (row.interval[0] / unit_ns, row.interval[1] / unit_ns)
    text = duration(row.step_ns, 4 if row.step_ns >= 1e9 else 3)
    if change:
        ends = None if change.low is None or change.high is None else (1 + change.low, 1 + change.high)
        percent = round(100 * change.value)
        text = f"{percent:+,}{NBSP}%".replace("-", "\u2212") if percent else f"0{NBSP}%"
    elif row.step_ns == unit_ns and case.is_default:
        ends = None
    return Bar(
        text="≤" * (case.index in result.verdict.machine_bound) + text,
        step=row.step_ns / unit_ns,
        compute=bars.parts(row)[0][1] / unit_ns,
        interval=ends,
        hidden="" if case.row.hidden is None else f"{100 * case.row.hidden:.0f}{NBSP}%",
        verdict=change.verdict if change and change.verdict in ("faster", "slower") else "",
    )
