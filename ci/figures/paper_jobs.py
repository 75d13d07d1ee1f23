# SPDX-License-Identifier: Apache-2.0
"""Measures the three papers' own jobs, and sets each speed-up next to the authors' figure."""

import json
import time
from pathlib import Path
from typing import NamedTuple

from figure_runs import PROGRAM, Json, check_undisturbed, output_of
from markdown_text import table, wrapped

# Each key is the name of a config and of the paper's strategy.
JOBS = {"mg_wfbp": "MG-WFBP", "omgs": "OMGS-SGD", "mergecomp": "MergeComp"}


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
    Comparison("mergecomp", "dgc", "wfbp dgc", "layer-wise DGC", 89.5 / 29.2),
    Comparison("mergecomp", "ef_signsgd", "wfbp ef_signsgd", "layer-wise EF-SignSGD", 83.2 / 40.8),
    Comparison("mergecomp", "topk", "wfbp topk", "layer-wise top-k", 19.3 / 18.4),
    Comparison("mergecomp", "dgc", "wfbp none", "FP32, against merged DGC", 89.5 / 47.7),
)


def measure(out: Path, record: Json) -> None:
    for paper in JOBS:
        begin = time.monotonic()
        result = json.loads(output_of(PROGRAM, "run", paper, "--json", "--no-report", "--out", out / "papers" / paper))
        check_undisturbed(result)
        record[paper] = {
            "seconds": time.monotonic() - begin,
            "steps": {
                f"{case['strategy']} {(case['compression'] or {}).get('id', 'none')}": {
                    "measured": case["summary"]["median_ns"],
                    "predicted": case["predicted_ns"],
                }
                for case in result["cases"]
            },
        }


def _speed_up(record: Json, row: Comparison, strategy: str, kind: str = "measured") -> float:
    steps = record[row.paper]["steps"]
    return float(steps[row.baseline][kind] / steps[f"{strategy} {row.compressor}"][kind])


def all_speed_ups(record: Json) -> str:
    rows, errors = [], []
    for row in COMPARISONS:
        rows.append([JOBS[row.paper], row.title, f"{row.published:.2f}" if row.published else "unknown"])
        for strategy in (row.paper, "ddp", "robust"):
            measured, predicted = (_speed_up(record, row, strategy, kind) for kind in ("measured", "predicted"))
            rows[-1].append(f"{measured:.2f} ({predicted:.2f})")
            errors.append(abs(measured / predicted - 1))
    head = ["paper", "baseline", "the authors' figure", "the paper's strategy", "DDP's default buckets", "`robust`"]
    return f"{table(head, rows)}\n\n" + wrapped(
        f"A measured speed-up differs from its prediction by at most {100 * max(errors):.1f} %. The longest run took "
        f"{max(record[paper]['seconds'] for paper in JOBS):.0f} s."
    )
