# SPDX-License-Identifier: Apache-2.0
"""Groups the ranked sections of a result by their job, and names each job by what tells it from the others."""

from collections.abc import Hashable, Iterable, Sequence
from dataclasses import dataclass, replace

from mergewise_report import metrics
from mergewise_report.results import Case, Result
from mergewise_report.rows import ratio_text
from mergewise_report.units import NBSP

_FITTING_COLUMNS = 6


@dataclass(frozen=True)
class Job:
    """One model on one cluster with one number of ranks."""

    model: str
    place: str  # The cluster, bandwidth, GPU and ranks, as far as they differ between jobs. It may be "".
    detail: str  # It tells the job from the others of its model, and may be "".
    sections: tuple[metrics.Section, ...]  # There is one for each compressor.
    asked: str  # This is `detail` with the requested ratio, even if the job missed it.
    names_batch: bool = False  # `model` has it.
    ranks_in_heading: bool = False  # `detail` and `asked` then lack them.

    @property
    def number(self) -> int:
        return self.sections[0].ranking.job

    @property
    def name(self) -> str:
        return self.sections[0].rows[0].case.workload.name

    @property
    def heading(self) -> str:
        """It stands above the columns of a table that share it."""
        return f"{self.name}, {_ranks(self.cases[0])}" if self.ranks_in_heading else self.name

    @property
    def title(self) -> str:
        return ", ".join(filter(None, (self.model, self.place)))

    @property
    def cases(self) -> list[Case]:
        return sorted((row.case for section in self.sections for row in section.rows), key=lambda case: case.index)

    @property
    def timed(self) -> list[metrics.Row]:
        return [row for section in self.sections for row in section.timed]

    @property
    def plain(self) -> metrics.Section:
        """The section without compression, or else the first."""
        return self.sections[0]

    @property
    def default(self) -> metrics.Row | None:
        return next((row for row in self.timed if row.case.index == self.plain.ranking.job_baseline), None)


def jobs(result: Result) -> list[Job]:
    """Returns the jobs that have at least one timed case, in the order of the file."""
    grouped: dict[int, list[metrics.Section]] = {}
    for section in metrics.sections(result):
        grouped.setdefault(section.ranking.job, []).append(section)
    firsts = [sections[0].rows[0].case for sections in grouped.values()]
    found = []
    for sections, case, (batch, number), place in zip(
        grouped.values(), firsts, _variants(firsts), _places(firsts), strict=True
    ):
        requested, missed = case.workload.requested_comm_ratio, case.row.missed_ratio
        asked = f"ratio {requested:g}" if requested else ""
        ratio = f"ratio {ratio_text(missed)}" if missed else asked
        found.append(
            Job(
                f"{', '.join(filter(None, (_name(case), batch)))} {number}".rstrip(),
                place,
                ", ".join(filter(None, (ratio, batch, number, place))),
                tuple(sorted(sections, key=lambda section: section.ranking.compressor != "none")),
                ", ".join(filter(None, (asked, batch, number, place))),
                names_batch=bool(batch),
            )
        )
    return [job for job in found if job.timed]


def as_columns(found: Sequence[Job]) -> list[Job]:
    """A wide table begins with the most ranks, which must not be the part that the reader has to scroll to."""
    if len(found) <= _FITTING_COLUMNS or len({job.cases[0].ranks for job in found}) < 2:
        return list(found)

    def without_ranks(text: str, job: Job) -> str:
        return text.removesuffix(_ranks(job.cases[0])).removesuffix(", ")

    return [
        replace(job, detail=without_ranks(job.detail, job), asked=without_ranks(job.asked, job), ranks_in_heading=True)
        for job in sorted(found, key=lambda job: -(job.cases[0].ranks or 1))
    ]


def _variants(cases: Sequence[Case]) -> list[tuple[str, str]]:
    """Returns the batch size and the number that tell each case's model from others of its name, or ""."""
    batches: dict[str, set[str]] = {}
    origins: dict[Hashable, dict[Hashable, int]] = {}
    for case in cases:
        batches.setdefault(_name(case), set()).add(_batch(case))
        own = origins.setdefault((_name(case), _batch(case), case.accelerator), {})
        own.setdefault((case.workload.times, case.workload.times_from), len(own) + 1)
    names = []
    for case in cases:
        own = origins[_name(case), _batch(case), case.accelerator]
        names.append(
            (
                _batch(case) if len(batches[_name(case)]) > 1 else "",
                f"#{own[case.workload.times, case.workload.times_from]}" if len(own) > 1 else "",
            )
        )
    return names


def _places(cases: Sequence[Case]) -> list[str]:
    rates = {(case.cluster, case.gbps) for case in cases}
    is_swept = len(rates) > len({case.cluster for case in cases})
    has_latencies = len({(case.cluster, case.gbps, case.latency_us) for case in cases}) > len(rates)
    network = (metrics.network_name, _rate) if is_swept else (_name_and_rate,)
    candidates = (*network, *[_latency] * has_latencies, _gpu, _ranks)
    parts = [part for part in candidates if len({part(case) for case in cases}) > 1]
    return [", ".join(filter(None, (part(case) for part in parts))) for case in cases]


def _name_and_rate(case: Case) -> str:
    """A flag can give a named network any rate, so its name never stands without one."""
    return ", ".join(filter(None, (metrics.network_name(case), _rate(case) * (not case.one_node))))


def batches(cases: Iterable[Case]) -> str:
    """Returns "batch 64", or "batch 64 for resnet50; 8 to 32 for gpt2" if the models differ in it, or ""."""
    by_model: dict[str, set[int]] = {}
    for case in cases:
        if case.workload.batch:
            by_model.setdefault(case.workload.name, set()).add(case.workload.batch)
    models: dict[str, list[str]] = {}
    for model, own in by_model.items():
        models.setdefault(" to ".join(dict.fromkeys(f"{size:,}" for size in (min(own), max(own)))), []).append(model)
    parts = [size + f" for {', '.join(names)}" * (len(models) > 1) for size, names in models.items()]
    return f"batch {'; '.join(parts)}" if parts else ""


def _gpu(case: Case) -> str:
    return case.accelerator


def _name(case: Case) -> str:
    return case.workload.title


def _batch(case: Case) -> str:
    return f"batch {case.workload.batch:,}" if case.workload.batch else ""


def _latency(case: Case) -> str:
    return "" if case.latency_us is None else f"{case.latency_us:g}{NBSP}µs"


def _rate(case: Case) -> str:
    return f"{case.gbps:g}{NBSP}Gbit/s" if case.gbps else ""


def _ranks(case: Case) -> str:
    return case.ranks_text if case.ranks else ""
