# SPDX-License-Identifier: Apache-2.0
"""Ranks the cases of a result that stores no verdict, by the binary's rules. Nothing else in Python ranks cases."""

from collections.abc import Hashable, Sequence
from statistics import fmean

from mergewise_report import metrics
from mergewise_report.older_builds.changes import Judge, by_plan, pooled, same_plan
from mergewise_report.older_builds.headlines import headline
from mergewise_report.older_builds.scores import placed, scores
from mergewise_report.result_types import Case
from mergewise_report.verdict import Change, GainCause, Needs, RankedCase, Ranking, Verdict


def derived_verdict(judge: Judge) -> Verdict:
    jobs: dict[Hashable, dict[str, list[Case]]] = {}
    for case in judge.cases:
        jobs.setdefault(metrics.job_of(case), {}).setdefault(case.compressor, []).append(case)
    rankings = sorted(
        (ranking for number, job in enumerate(jobs.values()) for ranking in _job(number, job, judge)),
        key=lambda ranking: ranking.cases[0],
    )
    compressors = sorted(dict.fromkeys(ranking.compressor for ranking in rankings if ranking.rows), key="none".__ne__)
    scored = tuple(score for compressor in compressors for score in scores(rankings, compressor, judge))
    return Verdict(
        judge.basis,
        len(judge.launches),
        tuple(rankings),
        scored,
        tuple(headline(rankings, scored, compressor, judge) for compressor in compressors),
    )


def _job(number: int, groups: dict[str, list[Case]], judge: Judge) -> list[Ranking]:
    baselines = {compressor: _baseline(cases, judge) for compressor, cases in groups.items()}
    job_baseline = baselines.get("none") or next(filter(None, baselines.values()), None)
    return [_ranking(number, cases, baselines[compressor], job_baseline, judge) for compressor, cases in groups.items()]


def _baseline(cases: Sequence[Case], judge: Judge) -> Case | None:
    """`recommend` measures a plan once, and skips ddp if an earlier strategy made its plan."""
    timed = list(filter(judge.has_step, cases))
    skipped = [case for case in cases if case.is_default and case.status == "skipped"]
    return next((case for case in timed if case.is_default), None) or next(
        (case for case in timed for ddp in skipped if same_plan(ddp, case)), None
    )


def _ranking(number: int, cases: list[Case], baseline: Case | None, job_baseline: Case | None, judge: Judge) -> Ranking:
    plans = by_plan(sorted(filter(judge.has_step, cases), key=judge.step), judge.same_plan)
    # The lowest of several medians of one plan would be luck, so the middle one stands for them.
    plans.sort(key=lambda twins: (not twins[0].fits, judge.step(twins[(len(twins) - 1) // 2])))
    ordered = [(case, twins[0]) for twins in plans for case in twins]

    def ordering(later: int, earlier: int) -> str:
        own, other = ordered[later][1], ordered[earlier][1]
        return judge.change(own, other).verdict if own.fits == other.fits else "slower"

    outcome, places = placed(len(ordered), ordering)
    if ordered and any(case.status == "partial" and case.summary is None for case in cases):
        outcome = "too_few_samples"
    rows = []
    for (case, first), (place, leads, noisy) in zip(ordered, places, strict=True):
        change = judge.change(case, baseline) if baseline and baseline is not case else None
        low_ns, high_ns = judge.interval(case) or (None, None)
        rows.append(
            RankedCase(
                case.index,
                case.row.label,
                place,
                leads,
                None if case is first else first.index,
                case.row.needs or Needs.DDP,
                judge.step(case),
                low_ns,
                high_ns,
                change,
                judge.change(case, job_baseline) if job_baseline and job_baseline is not baseline else None,
                _causes(case, baseline, change, judge) if baseline and change and change.verdict == "faster" else (),
                noisy,
            )
        )
    return Ranking(
        number,
        cases[0].compressor,
        tuple(case.index for case in cases),
        outcome,
        baseline.index if baseline else None,
        job_baseline.index if job_baseline else None,
        next(filter(None, (_bound(case, judge) for case, _ in ordered if not case.gathered_dtype)), None),
        _bound_change(baseline, judge) if baseline else None,
        tuple(rows),
    )


def _bound(case: Case, judge: Judge) -> float | None:
    bounds = [own.bound_ns or 0 for own in judge.in_launches(case)]
    return pooled(bounds) if all(bounds) and case.ranks != 1 else None


def _bound_change(baseline: Case, judge: Judge) -> float | None:
    """A measurement has costs that the bound leaves out, so the bound is compared with a prediction."""
    bound, predictions = _bound(baseline, judge), [own.predicted_ns or 0 for own in judge.in_launches(baseline)]
    return bound / pooled(predictions) - 1 if bound and all(predictions) else None


def _causes(case: Case, baseline: Case, change: Change, judge: Judge) -> tuple[GainCause, ...]:
    parts = [
        found
        for own, base in zip(judge.in_launches(case), judge.in_launches(baseline), strict=True)
        if (found := (_predicted_parts if judge.simulated else _measured_parts)(own, base))
    ]
    if len(parts) < len(judge.launches):
        return ()
    communication, overlap, compute, noise = map(fmean, zip(*parts, strict=True))
    least = max(noise, judge.step(baseline) * max(((change.high or 0) - (change.low or 0)) / 2, -change.value / 10))
    causes = (GainCause("communication", communication), GainCause("overlap", overlap), GainCause("compute", compute))
    return tuple(sorted((cause for cause in causes if abs(cause.saved_ns) > least), key=lambda cause: -cause.saved_ns))


def _predicted_parts(case: Case, baseline: Case) -> tuple[float, ...]:
    if not (before := baseline.predicted_parts) or not (after := case.predicted_parts):
        return ()
    communication, exposed = before.busy_ns - after.busy_ns, before.exposed_ns - after.exposed_ns
    return communication, exposed - communication, (baseline.predicted_ns or 0) - (case.predicted_ns or 0) - exposed, 0


def _measured_parts(case: Case, baseline: Case) -> tuple[float, ...]:
    if not (before := baseline.breakdown) or not (after := case.breakdown):
        return ()
    saved = metrics.time_of(baseline) - metrics.time_of(case)
    communication = (before.busy_ns or 0) - (after.busy_ns or 0)
    # The parts come from a few recorded steps, and miss the medians' difference. The noisiest part gets the rest.
    noise = saved - ((before.iteration_ns or 0) - (after.iteration_ns or 0))
    has_steady_compute = case.tax_ns is None and case.compressor == "none"
    overlap = (after.hidden_ns or 0) - (before.hidden_ns or 0) + noise * has_steady_compute
    return communication, overlap, saved - communication - overlap, abs(noise)
