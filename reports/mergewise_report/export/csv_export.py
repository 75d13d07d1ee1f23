# SPDX-License-Identifier: Apache-2.0
"""Formats results as tidy CSV, with one row per case or per sample. A cell is empty if the page shows no number."""

import csv
import io
import json
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from mergewise_report import metrics, untimed
from mergewise_report.results import Case, Result
from mergewise_report.rows import ESTIMATE_COLUMNS, options_text, typed
from mergewise_report.sent_bytes import all_reduce_bytes
from mergewise_report.verdict import CAUSES, Change, Needs, Verdict

Row = dict[str, Any]

_IDENTITY_COLUMNS = (
    "file",
    "run",
    "case",
    "workload",
    "batch",
    "accelerator",
    "cluster",
    "network_gbps",
    "ranks",
    "compressor",
    "strategy",
    "label",
    "options",
    "sweep",
    "simulated",
    "status",
    "flags",
)
_CASE_COLUMNS = (
    "reason",
    "verified",
    "groups",
    "gradient_bytes",
    "sent_bytes",
    "dense_sent_bytes",
    "samples",
    "median_ns",
    "low_ns",
    "high_ns",
    "confidence_fraction",
    "mean_ns",
    "min_ns",
    "p95_ns",
    "p99_ns",
    "compute_alone_ns",
    "communication_cost_ns",
    "tax_ns",
    "hidden_fraction",
    "predicted_ns",
    "optimal_ns",
    "gap_fraction",
    "prediction_error_fraction",
    "grad_dtype",
    "network_latency_us",
    "exposed_ns",
    "hidden_ns",
    "requested_comm_ratio",
    "comm_ratio",
    "bound_ns",
    "updates_by_bucket",
    "compression_ns",
)
_CHANGE_COLUMNS = ("change_fraction", "change_low_fraction", "change_high_fraction", "change_verdict")
_VERDICT_COLUMNS = (
    "job",
    "launches",
    "place",
    "leads",
    "for_ddp",
    "same_plan_as",
    "step_ns",
    "step_low_ns",
    "step_high_ns",
    "baseline_case",
    *_CHANGE_COLUMNS,
    "job_baseline_case",
    *(f"job_{column}" for column in _CHANGE_COLUMNS),
    *(f"saved_by_{cause}_ns" for cause in CAUSES),
    "needs",
    "tuned",
    "link_slowed_by",
    "time_scale",
    "distrust",
    "swept",
    "compute_slowdown_fraction",
    "beyond_label",
    "hidden_low_fraction",
    "hidden_high_fraction",
    "running_ranks",
    *(column for columns in ESTIMATE_COLUMNS.values() for column in columns),
    "versus_case",
    "corrected_to_compute_alone_ns",
    "network_measured_ranks",
)
_SCORE_COLUMNS = (
    "file",
    "run",
    "simulated",
    "launches",
    "compressor",
    "requested_comm_ratio",
    "strategy",
    "label",
    "place",
    "leads",
    "for_ddp",
    *_CHANGE_COLUMNS,
    "bound_change_fraction",
    "jobs",
    "left_out_jobs",
    "left_out_strategies",
    "needs",
    "hidden_fraction",
    "compression_ns",
    "compute_slowdown_fraction",
)
# A spreadsheet takes these for a formula, a number or a date.
_MISREAD_BY_SPREADSHEETS = re.compile(r"\s*[=+\-@]|[\t\r\n]|\.?\d[\d.,:/eE+%-]*$")


def files(results: Sequence[Result]) -> dict[str, Callable[[Sequence[Result]], str]]:
    """Returns the name of each table that these results have, with the function that makes its text."""
    return (
        {"cases.csv": cases, "samples.csv": samples}
        | ({"scores.csv": scores} if any(result.verdict.scores for result in results) else {})
        | ({"launches.csv": launches} if any(result.launches for result in results) else {})
    )


def cases(results: Sequence[Result]) -> str:
    rows = []
    for result in results:
        ranked = _ranked(result.verdict)
        for row in (row for section in metrics.sections(result) for row in section.with_times):
            low_ns, high_ns = row.interval or (None, None)
            ranked[row.case.index] |= {"step_ns": row.step_ns, "step_low_ns": low_ns, "step_high_ns": high_ns}
        for identity, case in _identified([result]):
            times = (_simulated if result.simulated else _measured)(case)
            if result.launches and times:
                times |= _pooled(ranked[case.index], [launch.cases[case.index] for launch in result.launches])
            rows.append(identity | _facts(case) | _predicted(case) | times | ranked[case.index])
    return _csv_text((*_IDENTITY_COLUMNS, *_CASE_COLUMNS, *_VERDICT_COLUMNS), rows, results)


def launches(results: Sequence[Result]) -> str:
    return cases([launch for result in results for launch in result.launches])


def samples(results: Sequence[Result]) -> str:
    rows = (
        identity | {"sample": index, "iteration_ns": ns}
        for identity, case in _identified([launch for result in results for launch in result.launches or (result,)])
        if metrics.is_timed(case)
        for index, ns in enumerate(case.samples_ns)
    )
    return _csv_text(
        (
            *_IDENTITY_COLUMNS,
            "sample",
            "iteration_ns",
            "network_latency_us",
            "requested_comm_ratio",
            "link_slowed_by",
            "time_scale",
            "running_ranks",
        ),
        rows,
        results,
    )


def scores(results: Sequence[Result]) -> str:
    return _csv_text(
        _SCORE_COLUMNS,
        (
            {
                "file": result.file,
                "run": result.name,
                "simulated": result.simulated,
                "launches": result.verdict.launches,
                "compressor": score.compressor,
                "requested_comm_ratio": score.comm_ratio,
                "bound_change_fraction": score.bound_change,
                "jobs": len(score.rankings),
                "left_out_jobs": len(score.left_out_rankings),
                "left_out_strategies": ", ".join(score.left_out_strategies),
                "strategy": result.cases[row.cases[0]].strategy,
                "label": result.cases[row.cases[0]].row.label,
                **_take(row, "place", "leads"),
                **_needs(row.needs),
                **_change(row.change, row.change is None),
                "hidden_fraction": row.hidden,
                "compute_slowdown_fraction": row.compute_slowdown,
                "compression_ns": row.compression_ns,
            }
            for result in results
            for score in result.verdict.scores
            for row in score.rows
        ),
    )


def _ranked(verdict: Verdict) -> dict[int, Row]:
    found: dict[int, Row] = {}
    for ranking in verdict.rankings:
        found |= {index: {"job": ranking.job, "launches": verdict.launches} for index in ranking.cases}
        for row in ranking.rows:
            in_job = _change(ranking.change_in_job(row), row.case == ranking.job_baseline)
            found[row.case] |= {
                "baseline_case": ranking.baseline,
                "job_baseline_case": ranking.job_baseline,
                "versus_case": ranking.versus_baseline,
                **_take(row, "place", "leads", "same_plan_as"),
                **_change(row.change, row.case == ranking.baseline),
                **{f"job_{column}": value for column, value in in_job.items()},
                **{f"saved_by_{cause.cause}_ns": cause.saved_ns for cause in row.causes},
            }
    return found


def _change(change: Change | None, is_baseline: bool) -> Row:
    if change is None:
        return {"change_fraction": 0, "change_verdict": "baseline"} if is_baseline else {}
    return dict(zip(_CHANGE_COLUMNS, (change.value, change.low, change.high, change.verdict), strict=True))


def _pooled(ranked: Row, in_launches: Sequence[Case]) -> Row:
    """A script that plots `median_ns` gets the pooled step. The other statistics of a launch are in launches.csv."""
    return {
        "median_ns": ranked.get("step_ns"),
        "low_ns": ranked.get("step_low_ns"),
        "high_ns": ranked.get("step_high_ns"),
        "confidence_fraction": None if ranked.get("step_low_ns") is None else 0.95,
        "samples": sum(len(case.samples_ns) for case in in_launches),
        **dict.fromkeys(("mean_ns", "min_ns", "p95_ns", "p99_ns")),
    }


def _identified(results: Sequence[Result]) -> Iterator[tuple[Row, Case]]:
    for result in results:
        for index, case in enumerate(result.cases):
            link = None if case.is_on_named_network else case.link  # It would describe the all-reduce there.
            yield (
                {
                    "file": result.file,
                    "run": result.name,
                    "case": index,
                    "simulated": result.simulated,
                    "workload": case.workload.name,
                    "batch": case.workload.batch,
                    "label": case.row.label,
                    "network_gbps": link.gbps if link else case.gbps,
                    "flags": " ".join(case.flags),
                    "network_latency_us": link.a_us if link else case.latency_us,
                    "requested_comm_ratio": case.workload.requested_comm_ratio,
                    "options": json.dumps(case.options, ensure_ascii=False),
                    **_take(case, "accelerator", "cluster", "ranks", "compressor", "strategy", "sweep", "status"),
                    "running_ranks": case.running_ranks,
                    **_take(case.row, "link_slowed_by", "time_scale"),
                    "swept values": case.row.swept,
                },
                case,
            )


def _facts(case: Case) -> Row:
    ranks, row = case.ranks, case.row
    return {
        "groups": next(iter(row.buckets), None),
        "gradient_bytes": case.workload.bytes,
        "grad_dtype": case.workload.grad_dtype,
        "dense_sent_bytes": all_reduce_bytes(case.workload.bytes, ranks) if ranks and case.workload.bytes else None,
        "comm_ratio": row.comm_ratio,
        "corrected_to_compute_alone_ns": row.compute_alone_ns if row.corrected else None,
        "network_measured_ranks": " ".join(map(str, case.measured_ranks)),
        "tuned": row.tuned_text,
        "swept": row.swept_text,
        "compute_slowdown_fraction": row.compute_slowdown,
        "beyond_label": options_text(row.beyond_label),
        "distrust": " ".join(row.distrust),
        "hidden_fraction": row.hidden,
        "hidden_low_fraction": row.hidden_low,
        "hidden_high_fraction": row.hidden_high,
        **{
            column: value
            for name, columns in ESTIMATE_COLUMNS.items()
            if (estimate := getattr(row, name))
            for column, value in zip(columns, (estimate.value, estimate.low, estimate.high), strict=True)
        },
        "updates_by_bucket": row.needs == Needs.NO_CLIPPING,
        **({} if row.needs is None else _needs(row.needs)),
        **_take(case, "reason", "verified", "sent_bytes"),
        **_take(case.compression, "dense_sent_bytes"),
    }


def _predicted(case: Case) -> Row:
    if untimed.is_untimed(case):
        return {}
    return {"gap_fraction": case.gap, **_take(case, "predicted_ns", "optimal_ns", "bound_ns", "compute_alone_ns")}


def _simulated(case: Case) -> Row:
    if (parts := case.predicted_parts) is None:
        return {}
    return {
        "exposed_ns": parts.exposed_ns,
        "hidden_ns": max(parts.busy_ns - parts.exposed_ns, 0),
        "compression_ns": case.compression_ns,
    }


def _measured(case: Case) -> Row:
    summary = case.summary
    if summary is None or not metrics.is_timed(case):
        return {}
    interval = {"confidence_fraction": summary.confidence, **_take(summary, "low_ns", "high_ns")}
    return {
        "samples": summary.count,
        "compression_ns": case.breakdown.labels_ns.get("pack") if case.breakdown and case.compression else None,
        "prediction_error_fraction": case.prediction_error,
        **_take(summary, "median_ns", "mean_ns", "min_ns", "p95_ns", "p99_ns"),
        **_take(case, "communication_cost_ns", "tax_ns"),
        **_take(case.breakdown, "exposed_ns", "hidden_ns"),
        **(interval if metrics.has_interval(summary) else {}),
    }


def _needs(needs: Needs) -> Row:
    return {"needs": needs.key, "for_ddp": needs == Needs.DDP}


def _take(record: object, *names: str) -> Row:
    return {} if record is None else {name: getattr(record, name) for name in names}


def _csv_text(columns: Sequence[str], rows: Iterable[Row], swept_in: Sequence[Result] = ()) -> str:
    """Each option that the results sweep over numbers gets a further column, so that it can be plotted."""
    swept = sorted(
        {
            name
            for result in swept_in
            for case in result.cases
            for name, value in case.row.swept.items()
            if not isinstance(value, str)
        }
    )
    text = io.StringIO()
    writer = csv.writer(text)
    writer.writerow([*columns, *map(_cell, swept)])
    for row in rows:
        values = row.get("swept values", {})
        writer.writerow([*map(_cell, map(row.get, columns)), *map(_swept, map(values.get, swept))])
    return text.getvalue()


def _swept(value: object) -> object:
    return typed(value) if isinstance(value, float) else _cell(value)


def _cell(value: object) -> object:
    if not isinstance(value, str):
        return value
    # Where the comma is the decimal mark, a spreadsheet begins a new cell after each semicolon.
    text = re.sub(r"(?<=[;\t\r\n])(?=[=+\-@])", "'", value)
    return "'" + text if _MISREAD_BY_SPREADSHEETS.match(text) else text
