# SPDX-License-Identifier: Apache-2.0
"""Measures the three papers' own jobs, and sets each speed-up next to the authors' figure."""

from pathlib import Path
from typing import NamedTuple

import stored_launches
from figure_runs import Json, check_undisturbed
from markdown_text import table, wrapped

# Each key is the name of a config and of the paper's strategy.
JOBS = {"mg_wfbp": "MG-WFBP", "omgs": "OMGS-SGD", "mergecomp": "MergeComp"}
STUDIES = tuple(stored_launches.Study(config=paper, launches=1) for paper in JOBS)


class Comparison(NamedTuple):
    paper: str
    compressor: str
    baseline: str  # This names the strategy and the compressor to compare with.
    title: str
    published: float | None


# configs/papers has the sources of these figures.
COMPARISONS = (
    Comparison("mg_wfbp", "none", "wfbp none", "WFBP", 1210.88 / 1006.4),
    Comparison("mg_wfbp", "none", "single none", "one bucket", 1210.88 / 889.28),
    Comparison("omgs", "topk", "single topk", "top-k in one bucket", 666.1 / 507.1),
    Comparison("omgs", "topk", "wfbp topk", "layer-wise top-k", None),
    Comparison("mergecomp", "dgc", "wfbp dgc", "layer-wise DGC, 2 GPUs", 89.5 / 29.2),
    Comparison("mergecomp", "ef_signsgd", "wfbp ef_signsgd", "layer-wise EF-SignSGD, 2 GPUs", 83.2 / 40.8),
    Comparison("mergecomp", "topk", "wfbp topk", "layer-wise top-k, 2 GPUs", 19.3 / 18.4),
    Comparison("mergecomp", "dgc", "wfbp none", "uncompressed, 2 GPUs", 89.5 / 47.7),
)


def measure(out: Path, record: Json) -> None:
    for study in STUDIES:
        stored_launches.measure(study, out, record)
        for result in stored_launches.measured(study, out):
            check_undisturbed(result)


def _speed_ups(result: Json, row: Comparison, strategy: str) -> tuple[float, float]:
    """Returns the measured speed-up and the predicted one."""
    cases = {f"{case['strategy']} {(case['compression'] or {}).get('id', 'none')}": case for case in result["cases"]}
    baseline, own = cases[row.baseline], cases[f"{strategy} {row.compressor}"]
    measured = baseline["summary"]["median_ns"] / own["summary"]["median_ns"]
    return measured, baseline["predicted_ns"] / own["predicted_ns"]


def all_speed_ups(results: list[Json]) -> str:
    """Takes one result for each of STUDIES."""
    by_paper = dict(zip(JOBS, results, strict=True))
    rows, errors = [], []
    for row in COMPARISONS:
        rows.append([JOBS[row.paper], row.title, f"{row.published:.2f}" if row.published else "unknown"])
        for strategy in (row.paper, "ddp", "robust"):
            measured, predicted = _speed_ups(by_paper[row.paper], row, strategy)
            rows[-1].append(f"{measured:.2f} ({predicted:.2f})")
            errors.append(abs(measured / predicted - 1))
    head = ["paper", "baseline", "the authors' figure", "the paper's strategy", "DDP's default buckets", "`robust`"]
    return f"{table(head, rows)}\n\n" + wrapped(
        f"A measured speed-up differs from its prediction by at most {100 * max(errors):.1f} %."
    )
