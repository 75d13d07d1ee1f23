# SPDX-License-Identifier: Apache-2.0
"""Asks the mergewise binary for the figures that a result does not store.

These are the changes against a chosen baseline, and the efficiency, speed-up and throughput of an older result.
"""

import csv
import io
import subprocess
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from mergewise_torch.binary import find_binary

from mergewise_report.document import ResultError
from mergewise_report.result_types import Case, Result
from mergewise_report.rows import ESTIMATE_COLUMNS, Estimate

_TIMEOUT_S = 120.0


def with_figures(result: Result, baseline: str = "") -> Result:
    """Raises ResultError only for a baseline. A report can do without the other figures, and then says so."""
    could_have_scaling = not all(case.workload.requested_comm_ratio for case in result.cases)
    lacks_scaling = could_have_scaling and not any(c.row.efficiency or c.row.samples_per_s for c in result.cases)
    names = ["efficiency", "speedup", "samples_per_s"] * lacks_scaling + ["versus"] * bool(baseline)
    if not names:
        return result
    try:
        rows = _printed_rows(result, baseline)
    except ResultError:
        if baseline:
            raise
        return replace(result, lacks_scaling=True)
    cases = tuple(_completed(case, rows.get(str(case.index), {}), names) for case in result.cases)
    return replace(result, cases=cases, baseline=baseline)


def _printed_rows(result: Result, baseline: str) -> dict[str, dict[str, str]]:
    binary, file = find_binary(), Path(result.file).resolve()
    if binary is None:
        raise ResultError("--baseline needs the `mergewise` binary: install it, or leave out --baseline")
    if not file.is_file():
        raise ResultError(f"{result.file}: --baseline needs a file, but this is a pipe; save the result first")
    words = [binary, "report", str(file), "--format", "csv", *[f"--baseline={baseline}"] * bool(baseline)]
    try:
        done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, timeout=_TIMEOUT_S, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ResultError(f"{result.file}: --baseline got no answer from {binary}: {error}") from None
    if done.returncode:
        said = " ".join(done.stderr.decode(errors="replace").split()).removeprefix("mergewise: ")
        raise ResultError(f"{result.file}: {said or f'{binary} ended with {done.returncode}'}")
    return {row.get("case", ""): row for row in csv.DictReader(io.StringIO(done.stdout.decode(errors="replace")))}


def _completed(case: Case, cells: Mapping[str, str], names: list[str]) -> Case:
    found = {name: _estimate(cells, name) if name in names else getattr(case.row, name) for name in ESTIMATE_COLUMNS}
    return replace(case, row=replace(case.row, **found))  # type: ignore[arg-type]


def _estimate(cells: Mapping[str, str], name: str) -> Estimate | None:
    value, low, high = (float(cells[column]) if cells.get(column) else None for column in ESTIMATE_COLUMNS[name])
    return None if value is None and low is None else Estimate(value, low, high)
