# SPDX-License-Identifier: Apache-2.0
"""Holds the verdict of a result: the order of the strategies, their ties and their changes against DDP's default.

The binary decides it, and pages and exports only lay it out. A `case` is an index into the result's cases.
docs/schema/result.schema.json defines the keys, and a stored verdict is checked against the types here.
"""

from dataclasses import dataclass
from enum import IntEnum
from functools import cached_property
from typing import Annotated

from msgspec import Meta

CAUSES = ("communication", "overlap", "compute")


def one_of(*words: str) -> Meta:
    return Meta(pattern=f"^({'|'.join(words)})$")


Name = Annotated[str, Meta(min_length=1)]
Fraction = Annotated[float, Meta(ge=-1)]  # No step takes less than no time.
Outcome = Annotated[str, one_of("winner", "tie", "inconclusive", "too_few_samples", "alone", "unranked")]


class Needs(IntEnum):
    """What a training needs to follow a plan. Each value asks for more than the one before."""

    DDP = 0
    OTHER_RUNTIME = 1  # It can clip by the global norm.
    NO_CLIPPING = 2

    @property
    def key(self) -> str:
        """The value as files have it."""
        return self.name.lower()

    @property
    def remark(self) -> str:
        return ("", "not for DDP", "not for DDP, no clipping")[self]


@dataclass(frozen=True)
class Change:
    """A step / its baseline's step - 1, so a negative value is faster. The 95 % interval may be missing."""

    value: Fraction
    low: float | None
    high: float | None
    verdict: Annotated[str, one_of("faster", "slower", "no_difference", "inconclusive", "too_few_samples")]


@dataclass(frozen=True)
class GainCause:
    cause: Annotated[str, one_of(*CAUSES)]
    saved_ns: float  # It is negative if this part works against the gain.


@dataclass(frozen=True)
class RankedCase:
    case: int
    label: Name  # It identifies the strategy across jobs, and is not to be parsed.
    place: int  # It counts from 1, and ties share it.
    leads: bool  # No other case is measurably faster.
    same_plan_as: int | None
    needs: Needs
    step_ns: float  # It is pooled if there are several launches, unlike the case's summary.
    low_ns: float | None
    high_ns: float | None
    change: Change | None  # against Ranking.baseline
    job_change: Change | None = None  # against Ranking.job_baseline, if that is another case
    causes: tuple[GainCause, ...] = ()  # of a measurable gain over Ranking.baseline, the largest first
    noisy: bool = False  # It leads only because its comparison with the fastest is inconclusive.
    versus: Change | None = None  # against Ranking.versus_baseline

    @property
    def plan(self) -> int:
        """The first case of the ranking that has this row's plan."""
        return self.case if self.same_plan_as is None else self.same_plan_as


@dataclass(frozen=True)
class Ranking:
    """The cases of one job and one compressor."""

    job: int
    compressor: Name
    cases: tuple[int, ...]  # It includes those without a row.
    outcome: Outcome
    baseline: int | None  # DDP's default with this compressor
    job_baseline: int | None  # DDP's default without compression, or else with the job's first compressor
    bound_ns: float | None
    bound_change: float | None
    rows: tuple[RankedCase, ...]  # The fastest comes first, and those that exceed the memory come last.
    leader: int | None = None  # A table names it as the fastest. Older results have none.
    machine_bound: tuple[int, ...] = ()  # Their steps are too long. Only one that beats all other cases has a row.
    versus_baseline: int | None = None  # the case of the strategy that --baseline names

    def change_in_job(self, row: RankedCase) -> Change | None:
        """Returns the change against the one baseline of all compressors of the job."""
        return row.change if self.job_baseline == self.baseline else row.job_change


@dataclass(frozen=True)
class ScoredStrategy:
    label: Name
    cases: tuple[int, ...]  # There is one for each of Score.rankings.
    place: int
    leads: bool
    needs: Needs
    change: Change | None  # It is None for the baseline.
    noisy: bool = False
    hidden: float | None = None  # This and the next two are means over the cases.
    compression_ns: float | None = None
    compute_slowdown: float | None = None
    slowdown_proven: bool = True


@dataclass(frozen=True)
class Score:
    """The geometric means of the changes over several jobs with one compressor."""

    compressor: Name
    comm_ratio: float | None  # It is None for the score over all jobs.
    rankings: tuple[int, ...]  # These are indices into Verdict.rankings.
    left_out_rankings: tuple[int, ...]
    left_out_strategies: tuple[Name, ...]
    outcome: Outcome
    bound_change: float | None
    rows: tuple[ScoredStrategy, ...]  # The best comes first.
    latency_ns: tuple[float, ...] | None = None  # It has the least and the greatest of the jobs, if they are known.


@dataclass(frozen=True)
class ChangeRange:
    """The changes of a strategy in the single jobs."""

    least: Fraction
    greatest: Fraction
    worst_loss: int | None  # the case, if any is clearly slower


@dataclass(frozen=True)
class Headline:
    compressor: Name
    outcome: Outcome
    by: Annotated[str, one_of("job", "score", "jobs_led")]
    jobs: int
    jobs_led: int
    leaders: tuple[int, ...]  # The first is the one to name.
    change: Change | None  # of the first leader
    for_ddp: int | None  # It is the fastest case that DDP can follow, if it cannot follow the first leader.
    for_ddp_change: Change | None
    for_clipping: int | None = None  # It is the fastest case that can clip, if the first leader cannot.
    for_clipping_change: Change | None = None
    for_fp32: int | None = None  # It is the fastest case without 16-bit weights, if the first leader has them.
    for_fp32_change: Change | None = None
    machine_bound: tuple[int, ...] = ()  # They may be faster than the leaders of their jobs.

    @property
    def is_left_open(self) -> bool:
        """Whether the machine-bound cases leave nothing that it could claim."""
        return bool(self.machine_bound) and self.outcome == "inconclusive" and not self.jobs_led


@dataclass(frozen=True)
class RivalChange:
    """Compares the strategy that --baseline names with one rival, in the jobs that have both."""

    own: int
    rival: int
    jobs: int
    faster_jobs: int  # In so many, that strategy is faster, and the rival slower.
    slower_jobs: int
    bound_jobs: int  # They have a machine-bound step, and the next two leave them out.
    rival_mean: Change | None  # the rival's step against that strategy's
    rival_range: ChangeRange | None
    distrusted: bool


@dataclass(frozen=True)
class JobSetting:
    """The best single bucket size of DDP in one job."""

    baseline: int
    best: int | None  # It is None if no other size was compared.
    bucket_cap_mb: tuple[float, ...]  # Launches may have tuned different sizes.
    change: Change | None
    advised: bool


@dataclass(frozen=True)
class Answer:
    """What a result of several jobs says first. Older results lack it."""

    sentences: tuple[Name, ...] = ()
    settings: tuple[JobSetting, ...] = ()


@dataclass(frozen=True)
class ChangePair:
    """A predicted change against DDP's default, with and without the assumed slowdown of compute."""

    with_slowdown: Fraction
    without_slowdown: Fraction


@dataclass(frozen=True)
class ClusterEntry:
    label: Name
    kind: Annotated[str, one_of("placed", "needs_mixed_precision", "lossy")]
    place: int | None
    needs: Needs
    cases: tuple[int, ...]  # This and the changes have one item for each of ClusterRanking.baselines.
    changes: tuple[ChangePair, ...]
    score: ChangePair


@dataclass(frozen=True)
class EntryGroup:
    """Rows that send the same bytes."""

    heading: str
    rows: tuple[int, ...]  # They are indices into ClusterRanking.rows.


@dataclass(frozen=True)
class ClusterRanking:
    """The predicted ranking of a config's strategies on one cluster."""

    title: Name
    baselines: tuple[int, ...]  # DDP's default in each scored job
    rows: tuple[ClusterEntry, ...]
    conclusion: tuple[Name, ...]
    notes: tuple[Name, ...]
    groups: tuple[EntryGroup, ...]  # Each row is in one of them.
    baseline_name: str = ""  # Older results lack this and the assumptions.
    assumed: str = ""


@dataclass(frozen=True)
class Verdict:
    basis: Annotated[str, one_of("measured", "predicted", "launches")]
    launches: int
    rankings: tuple[Ranking, ...]  # Each case belongs to exactly one.
    scores: tuple[Score, ...]
    headlines: tuple[Headline, ...]
    clusters: tuple[ClusterRanking, ...] = ()
    skipped_jobs: tuple[int, ...] = ()  # They cannot reach their ratios.
    conditions: tuple[str, ...] = ()  # Whatever shows its figures also shows these sentences.
    rivals: tuple[RivalChange, ...] = ()  # No file stores them.
    answer: Answer = Answer()

    @cached_property
    def has_several_jobs(self) -> bool:
        """A skipped job has no figures, so a single job beside it is shown like a single job alone."""
        return len({ranking.job for ranking in self.rankings}.difference(self.skipped_jobs)) > 1

    @cached_property
    def machine_bound(self) -> frozenset[int]:
        return frozenset(index for ranking in self.rankings for index in ranking.machine_bound)

    def shown_baseline(self, ranking: Ranking) -> int | None:
        return ranking.baseline if self.has_several_jobs else ranking.job_baseline

    def shown_change(self, ranking: Ranking, row: RankedCase) -> Change | None:
        """Returns the change that outputs show. All compressors of a single job share one baseline."""
        return row.change if self.has_several_jobs else ranking.change_in_job(row)
