# SPDX-License-Identifier: Apache-2.0
"""Makes the tables that compare the papers, from the launches of `papers_real`."""

from pathlib import Path

from figure_runs import Json
from markdown_text import table, wrapped
from mergewise_report import units
from mergewise_report.rows import CaseRow, slowdown_remark
from stored_launches import Study, pooled_verdict

STUDY = Study(config="papers_real")
COMPRESSORS = {"none": "Uncompressed", "topk": "Top-k of 1 %"}
MODELS = {
    "resnet50": "ResNet-50",
    "inception_v3": "Inception-v3",
    "densenet121": "DenseNet-121",
    "bert_base": "BERT-base",
}
STRATEGIES = {
    "mg_wfbp": "MG-WFBP",
    "omgs": "OMGS-SGD",
    "mergecomp": "MergeComp",
    "tuned": "DDP, tuned",
    "robust": "our `robust`",
    "wfbp": "bucket per tensor",
    "single": "one bucket",
}
FRONT_ROWS = ("ddp", "mg_wfbp", "omgs", "mergecomp", "tuned", "robust")
WARNINGS = {
    "oversubscribed": "The ranks had more threads than cores, which can cost strategies with many buckets extra time.",
    "sending_is_compute": "In some jobs, sending was mostly work for the cores, so overlap could gain little.",
    "plan_sensitive": "Noise in the calibration can change the buckets, so another launch may measure other ones.",
}
SAMPLE_REPORT = "docs/sample-ranking.html"


def rows_by_model(verdict: Json, cases: list[Json], compressor: str) -> dict[str, dict[str, Json]]:
    """Returns the rows of each model's ranking by strategy. Each also has the figures of its case."""
    return {
        cases[ranking["baseline"]]["workload"]["name"].split()[0]: {
            cases[row["case"]]["strategy"]: verdict["rows"][row["case"]] | row for row in ranking["rows"]
        }
        for ranking in verdict["rankings"]
        if ranking["compressor"].startswith(compressor)
    }


def _signed(change: float) -> str:
    return f"{points:+}" if (points := round(100 * change)) else "0"


def _hidden(row: Json) -> str:
    figures = CaseRow(compute_slowdown=row["compute_slowdown"], slowdown_proven=row["slowdown_proven"])
    slower = "\\*" if slowdown_remark(row["hidden"], figures) else ""
    return f"({100 * row['hidden']:.0f}{slower}{'?' if row['hidden_uncertain'] else ''})"


def _bold_if_leading(text: str, row: Json) -> str:
    return f"**{text}**" if row["leads"] else text


def _step(row: Json) -> str:
    return _bold_if_leading(f"{row['step_ns'] / 1e6:.0f} ms", row)


def _change(row: Json) -> str:
    change = row["change"]
    return f"{_bold_if_leading(_signed(change['value']), row)} [{_signed(change['low'])},{_signed(change['high'])}]"


def steps_table(program: Path, results: list[Json]) -> str:
    """Pools the launches into a table of strategies by models."""
    verdict, rows = pooled_verdict(program, results), []
    for compressor, title in COMPRESSORS.items():
        by_model = rows_by_model(verdict, results[0]["cases"], compressor)
        jobs = [by_model[model] for model in MODELS]
        defaults = [job["ddp"] for job in jobs]
        rows.append([f"{title}: DDP", *(f"{_step(row)} {_hidden(row)}" for row in defaults)])
        rows += [
            [name, *(f"{_change(job[strategy])} {_hidden(job[strategy])}" for job in jobs)]
            for strategy, name in STRATEGIES.items()
            if strategy in jobs[0]
        ]
        alone = (f"*{_signed(row['compute_alone_ns'] / row['step_ns'] - 1)}*" for row in defaults)
        rows.append(["*no communication*", *alone])
    return table(["change [interval] (hidden), in %", *MODELS.values()], rows)


def scores_table(program: Path, results: list[Json]) -> str:
    """Pools the launches into the README's table, and says under which conditions it holds."""
    verdict = pooled_verdict(program, results)
    scores = [{row["label"]: row for row in own["rows"]} for own in verdict["scores"] if own["comm_ratio"] is None]

    def cells(row: Json | None) -> list[str]:
        if row is None:
            return ["", ""]
        hidden = f"{100 * row['hidden']:.0f} %"
        if not (change := row["change"]):
            return ["baseline", hidden]
        return [f"{_signed(change['value'])} % ({_signed(change['low'])} to {_signed(change['high'])})", hidden]

    names = {"ddp": "DDP's default", **STRATEGIES}
    head = ["Strategy", *(cell for title in COMPRESSORS.values() for cell in (title, "Hidden"))]
    rows = [[names[label], *(cell for own in scores for cell in cells(own.get(label)))] for label in FRONT_ROWS]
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
