# SPDX-License-Identifier: Apache-2.0
"""Measures the strategies on the four models of the suite, and makes their table."""

import json
from pathlib import Path
from statistics import median

from figure_runs import DISTURBED, PROGRAM, Json, output_of
from markdown_text import table, wrapped
from mergewise_report import units

STRATEGIES = {"mg_wfbp": "MG-WFBP", "omgs": "OMGS-SGD", "mergecomp": "MergeComp", "optimal": "optimal"}
COMPRESSORS = {"none": "", "topk": ", top-k"}


def measure(out: Path, record: Json) -> None:
    output_of(PROGRAM, "run", "ci/figures/four_models.yaml", "--no-report", "--out", out / "four_models")
    record["cases"] = json.loads((out / "four_models/result.json").read_text())["cases"]


def _cell(case: Json, baseline: Json) -> str:
    step, default = (one["summary"]["median_ns"] for one in (case, baseline))
    text = f"{step / 1e6:.0f} ms" if case is baseline else units.percent(step / default - 1, signed=True)
    return f"{text} (disturbed)" if DISTURBED.intersection(case["flags"]) else str(text)


def strategies(record: Json) -> str:
    jobs: dict[str, Json] = {}
    for case in sorted(record["cases"], key=lambda case: case["compressor"]):
        name = f"`{case['workload']['name'].split()[0]}`{COMPRESSORS[case['compressor']]}"
        jobs.setdefault(name, {})[case["strategy"]] = case
    return table(["job", "DDP's default", *STRATEGIES.values()],
                 ([name, *(_cell(cases[one], cases["ddp"]) for one in ("ddp", *STRATEGIES))]
                  for name, cases in jobs.items()))


def with_errors(record: Json) -> str:
    margins, errors = [], []
    for compressor in COMPRESSORS:
        cases = [case for case in record["cases"] if case["compressor"] == compressor]
        margins.append(units.percent(max((one["high_ns"] - one["low_ns"]) / 2 / one["median_ns"]
                                         for one in (case["summary"] for case in cases))))
        errors.append(units.percent(median(abs(case["prediction_error"]) for case in cases)))
    return f"{strategies(record)}\n\n" + wrapped(
        f"The widest 95{units.NBSP}% interval is ±{margins[0]} without compression, and ±{margins[1]} with top-k. The "
        f"median errors of the predictions are {errors[0]} and {errors[1]}.")
