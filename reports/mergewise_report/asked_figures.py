# SPDX-License-Identifier: Apache-2.0
"""Asks the mergewise binary for the parts of a verdict that a result does not store.

These are the changes against a chosen baseline, and the scaling figures and leaders of an older result.
"""

import subprocess
from dataclasses import replace
from pathlib import Path

from mergewise_torch.binary import find_binary

from mergewise_report.document import Node, ResultError, parse
from mergewise_report.result_types import Result
from mergewise_report.rows import CaseRow, Estimate
from mergewise_report.scaling_tables import scaling_jobs
from mergewise_report.shown_verdict import as_shown
from mergewise_report.stored_verdict import rows_from, verdict_from
from mergewise_report.verdict import Verdict

_TIMEOUT_S = 120.0


def with_figures(result: Result, baseline: str = "") -> Result:
    """Raises ResultError only for a baseline. A report can do without the other figures, and then says so."""
    could_have_scaling = not all(case.workload.requested_comm_ratio for case in result.cases)
    lacks_scaling = could_have_scaling and not any(c.row.efficiency or c.row.samples_per_s for c in result.cases)
    is_older = any(ranking.rows and ranking.leader is None for ranking in result.verdict.rankings)
    needs_leaders = is_older and (any(case.is_on_named_network for case in result.cases) or bool(scaling_jobs(result)))
    if not (baseline or lacks_scaling or needs_leaders):
        return result
    try:
        printed = _printed_verdict(result, baseline)
        rows = rows_from(printed, [result.cases], result.simulated)
        verdict = as_shown(verdict_from(printed, result.cases, result.simulated), result.cases)
    except ResultError:
        if baseline:
            raise
        return replace(result, lacks_scaling=lacks_scaling)
    if not (baseline or needs_leaders):
        rows = tuple(_with_scaling(case.row, row) for case, row in zip(result.cases, rows, strict=True))
        verdict = result.verdict
    versus = _changes_against_baseline(verdict)
    cases = tuple(
        replace(case, row=replace(row, versus=versus.get(case.index)))
        for case, row in zip(result.cases, rows, strict=True)
    )
    named = next((own.versus_baseline for own in verdict.rankings if own.versus_baseline is not None), None)
    return replace(result, cases=cases, verdict=verdict, baseline=baseline if named is None else rows[named].label)


def _printed_verdict(result: Result, baseline: str) -> Node:
    binary, file = find_binary(), Path(result.file).resolve()
    if binary is None:
        raise ResultError("--baseline needs the `mergewise` binary: install it, or leave out --baseline")
    if not file.is_file():
        raise ResultError(f"{result.file}: --baseline needs a file, but this is a pipe; save the result first")
    words = [binary, "report", str(file), "--format", "verdict", *[f"--baseline={baseline}"] * bool(baseline)]
    try:
        done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, timeout=_TIMEOUT_S, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ResultError(f"{result.file}: --baseline got no answer from {binary}: {error}") from None
    if done.returncode:
        said = " ".join(done.stderr.decode(errors="replace").split()).removeprefix("mergewise: ")
        raise ResultError(f"{result.file}: {said or f'{binary} ended with {done.returncode}'}")
    printed: Node = parse(done.stdout.decode(errors="replace"), result.file)
    return printed


def _with_scaling(row: CaseRow, asked: CaseRow) -> CaseRow:
    return replace(row, efficiency=asked.efficiency, speedup=asked.speedup, samples_per_s=asked.samples_per_s)


def _changes_against_baseline(verdict: Verdict) -> dict[int, Estimate]:
    changes = {}
    for ranking in verdict.rankings:
        for row in ranking.rows:
            if row.case == ranking.versus_baseline:
                changes[row.case] = Estimate(0.0, None, None)
            elif row.versus:
                changes[row.case] = Estimate(row.versus.value, row.versus.low, row.versus.high)
    return changes
