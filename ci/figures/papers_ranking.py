# SPDX-License-Identifier: Apache-2.0
"""Makes the table that compares the papers, from the launches of `papers_real`."""

from pathlib import Path

from figure_runs import Json
from markdown_text import table, wrapped
from mergewise_report import units
from stored_launches import Study, pooled_verdict

STUDY = Study(config="papers_real")
COMPRESSORS = {"none": "Uncompressed", "topk": "Top-k of 1 %"}
STRATEGIES = {
    "ddp": "DDP's default",
    "mg_wfbp": "MG-WFBP",
    "omgs": "OMGS-SGD",
    "mergecomp": "MergeComp",
    "mergecomp (extended)": "MergeComp, with up to 8 buckets",
    "tuned": "DDP, tuned",
    "robust": "our `robust`",
    "wfbp": "bucket per tensor",
    "single": "one bucket",
}
WARNINGS = {
    "oversubscribed": "The ranks had more threads than cores, which can cost strategies with many buckets extra time.",
    "sending_is_compute": "In some jobs, sending was mostly work for the cores, so overlap could gain little.",
    "plan_sensitive": "Noise in the calibration can change the buckets, so another launch may measure other ones.",
}
SAMPLE_REPORT = "docs/sample-ranking.html"


def _signed(change: float) -> str:
    return f"{points:+}" if (points := round(100 * change)) else "0"


def scores_table(program: Path, results: list[Json]) -> str:
    """Pools the launches into a table of scores, and says under which conditions it holds."""
    verdict = pooled_verdict(program, results)
    scores = [{row["label"]: row for row in own["rows"]} for own in verdict["scores"] if own["comm_ratio"] is None]

    def cells(row: Json | None) -> list[str]:
        if row is None:
            return ["", ""]
        hidden = f"{100 * row['hidden']:.0f} %"
        if not (change := row["change"]):
            return ["baseline", hidden]
        return [f"{_signed(change['value'])} % ({_signed(change['low'])} to {_signed(change['high'])})", hidden]

    head = ["Strategy", *(cell for title in COMPRESSORS.values() for cell in (title, "Hidden"))]
    labels = sorted({label for own in scores for label in own}, key=list(STRATEGIES).index)
    rows = [[STRATEGIES[label], *(cell for own in scores for cell in cells(own.get(label)))] for label in labels]
    return f"{table(head, rows)}\n\n{wrapped(_conditions(verdict, results))}"


def _conditions(verdict: Json, results: list[Json]) -> str:
    cases = [case for result in results for case in result["cases"]]

    def rates(compressor: str, per_gbit: int) -> str:
        own = [per_gbit * case["workload"]["link_gbps"] for case in cases if case["compressor"].startswith(compressor)]
        return f"{units.number(min(own), 2)} to {units.number(max(own), 2)}{units.NBSP}"

    (batch,) = {case["workload"]["batch"] for case in cases}
    latency_ms = max(case["collective_latency_ns"] for case in cases) / 1e6
    ratios = [ratio for row in verdict["rows"] for ratio in row["raw_comm_ratios"]]
    slowdown = max(row["compute_slowdown"] for row in verdict["rows"] if row["hidden"] and row["slowdown_proven"])
    flags = {flag for case in cases for flag in case["flags"]}
    return (
        f"The batch is {batch}. The link is slowed to {latency_ms:.1f}{units.NBSP}ms per collective, and to "
        f"{rates('none', 1)}Gbit/s, or {rates('topk', 1000)}Mbit/s with top-k. Sending then takes {min(ratios):.1f} to "
        f"{max(ratios):.1f} times as long as the backward pass. Sending uses the same cores, so compute is up to "
        f"{100 * slowdown:.0f}{units.NBSP}% slower, which raises the hidden shares."
        + "".join(f" {meaning}" for flag, meaning in WARNINGS.items() if flag in flags)
    )
