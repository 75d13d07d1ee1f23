# SPDX-License-Identifier: Apache-2.0
"""Measures and lays out the standard ranking, and lays out its predictions."""

from collections.abc import Sequence
from pathlib import Path
from statistics import median

import standard_predictions
import stored_launches
from figure_runs import PROGRAM, Json
from markdown_text import table, wrapped
from mergewise_report import units

STUDY = stored_launches.Study(config="standard", flags=("--comm-ratio", "1,2"))
BASELINE = "DDP's default"
LATENCY_ROWS = ("deferred_gather", "optimal", "mg_wfbp", "wfbp")


def measure(out: Path, record: Json) -> None:
    stored_launches.measure(STUDY, out, record)
    record["predicted"] = standard_predictions.predict(PROGRAM)


def signed(fraction: float) -> str:
    return f"{round(100 * fraction, 1) + 0.0:+.1f}"


def _change(row: Json, with_interval: bool = False) -> str:
    if (change := row["change"]) is None:
        return "baseline"
    return f"{signed(change['value'])} %" + (
        f" ({signed(change['low'])} to {signed(change['high'])})" if with_interval else ""
    )


def _name(row: Json) -> str:
    return f"`{row['label']}`" if row["change"] else BASELINE


def _head(score: Json) -> str:
    return f"ratio {score['comm_ratio']:g}"


def _strategies(scores: Sequence[Json]) -> list[list[Json]]:
    """Returns each strategy's row of every score. The strategy with the best sum of changes comes first."""
    rows = [
        [next(row for row in score["rows"] if row["label"] == first["label"]) for score in scores]
        for first in scores[0]["rows"]
    ]
    return sorted(rows, key=lambda own: sum(row["change"]["value"] for row in own if row["change"]))


def _percents(changes: dict[str, float]) -> list[str]:
    return [f"{signed(change)} %" for change in changes.values()]


def not_ranked(record: Json) -> str:
    changes = record["predicted"]["not_ranked"]
    return table(
        ["not ranked, predicted", *next(iter(changes.values()))],
        ([name, *_percents(own)] for name, own in changes.items()),
    )


def scores_table(program: Path, results: list[Json]) -> str:
    verdict = stored_launches.pooled_verdict(program, results)
    scores = [score for score in verdict["scores"] if score["comm_ratio"] is not None]
    errors = [abs(case["prediction_error"]) for result in results for case in result["cases"]]

    def cells(row: Json) -> tuple[str, str]:
        return _change(row, with_interval=True), f"{100 * row['hidden']:.0f} %"

    head = ["strategy", *(cell for score in scores for cell in (_head(score), "hidden"))]
    bound = [cell for score in scores for cell in (f"{signed(score['bound_change'])} %", "")]
    rows = [[_name(own[0]), *(cell for row in own for cell in cells(row))] for own in _strategies(scores)]
    return f"{table(head, [['the bound of fp32 all-reduces, predicted', *bound], *rows])}\n\n" + wrapped(
        f"The median error of the predictions is {units.percent(median(errors))}, and the largest is "
        f"{units.percent(max(errors))}."
    )


def by_latency(record: Json) -> str:
    columns = {
        f"{_head(score)}, {latency} µs": score
        for latency, scores in record["predicted"]["by_latency"].items()
        for score in scores
    }
    heads = sorted(columns, key=lambda head: columns[head]["comm_ratio"])
    return table(
        ["predicted score", *heads],
        (
            [_name(own[0]), *map(_change, own)]
            for own in _strategies([columns[head] for head in heads])
            if own[0]["label"] in LATENCY_ROWS
        ),
    )
