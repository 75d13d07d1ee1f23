# SPDX-License-Identifier: Apache-2.0
"""Turns the measurements on emulated hosts into the tables of docs/results.md."""

import re
from statistics import median

from figure_runs import Json
from markdown_text import console, table, tables_in, wrapped
from mergewise_report import units

INT8_BYTES = 130 / 128  # Each block of 128 elements also carries a scale of two bytes.
HOOKS_HEAD = "step, ms (of the fp16 hook's)"
LOSSES_HEAD = "loss against dense (range of seeds)"


def _of_fp16(cluster: Json, row: str) -> str:
    return f"{median(cluster['rows'][row]['ms']) / median(cluster['rows']['fp16']['ms']):.2f}"


def _timed(head: str, clusters: Json) -> str:
    rows = [(key, row) for cluster in clusters.values() for key, row in cluster["rows"].items()]
    names = {key: row["name"] for key, row in rows}
    cells = [
        [
            name,
            *(
                f"{median(cluster['rows'][key]['ms']):.0f} ({_of_fp16(cluster, key)})" if key in cluster["rows"] else ""
                for cluster in clusters.values()
            ),
        ]
        for key, name in names.items()
    ]
    spreads = [(max(row["ms"]) - min(row["ms"])) / median(row["ms"]) for _, row in rows]
    return f"{table([head, *clusters], cells)}\n\nA cell's blocks differ by at most {units.percent(max(spreads))}."


def step_times(clusters: Json) -> str:
    shared = clusters["2 hosts of 4 ranks"]
    sent = {key: f"{row['sent_bytes'] / 1e6:.1f}{units.NBSP}MB" for key, row in shared["rows"].items()}
    text = (
        f"On 2 hosts of 4 ranks, a host sends {sent['int8']} in a step with `int8`, "
        f"including headers. The formula gives {INT8_BYTES * shared['elements'] / 1e6:.1f}{units.NBSP}MB. With "
        f"`topology=flat` it sends {sent['flat-int8']}, and with the fp16 hook {sent['fp16']}."
    )
    return _timed(HOOKS_HEAD, clusters) + "\n" + wrapped(text)


def _experiments(time_to_loss: Json) -> dict[str, list[dict[str, str]]]:
    titles = re.findall(r"^#### (.*)", time_to_loss["tables"], re.MULTILINE)
    names = [
        re.sub(r"^Perceptron on images", "images", re.sub(r"^Transformer on characters", "text", title))
        for title in titles
    ]
    return dict(zip(names, tables_in(time_to_loss["tables"]), strict=True))


def _change(row: dict[str, str]) -> str:
    return row["against dense (range of seeds)"]


def losses(time_to_loss: Json) -> str:
    experiments = _experiments(time_to_loss)
    by_variant = list(zip(*experiments.values(), strict=True))
    changes = [[rows[0]["variant"], *map(_change, rows)] for rows in by_variant[1:]]
    times = [
        [
            rows[0]["variant"],
            *(
                f"{row['time at 100 Mbit/s (a step)'].partition(' (')[0]} ({row['steps to the dense result']})"
                for row in rows
            ),
        ]
        for rows in by_variant
    ]
    return "\n\n".join(
        [table([LOSSES_HEAD, *experiments], changes), table(["time (steps) to the dense loss", *experiments], times)]
    )


def real_ddp(ddp: Json) -> str:
    return "\n\n".join(ddp[name].strip() for name in ("find_buckets", "tune"))


def diagnosed(predictions: Json) -> str:
    buckets, compressed = tables_in(predictions["diagnose"])
    rows = [
        [
            row["compute"],
            f"{row['proposed buckets']} buckets".replace("none buckets", "no change"),
            row["predicted and measured step, ms"],
            f"{row['predicted / default']}, {row['measured / default']}",
        ]
        for row in buckets
        if row["delayed rank"] == "none"
    ]
    rows += [
        [row["compute"], row["compressor"], f"{row['predicted, ms']}, {row['measured, ms']} ({row['error']})", ""]
        for row in compressed
    ]
    head = [
        "layer times",
        "advice",
        "predicted and measured step, ms",
        "predicted and measured step / DDP's default step",
    ]
    right = sum(row["delayed rank"] == row["named rank"] for row in buckets)
    return (
        table(head, rows)
        + "\n\n"
        + wrapped(
            f"The script also delays each rank in turn by 50{units.NBSP}ms a step. `diagnose` names the "
            f"delayed rank, or rightly none, in {right} of the {len(buckets)} recordings."
        )
    )


def replayed(predictions: Json) -> str:
    cases = predictions["replayed"]["cases"]
    errors = [case["prediction_error"] for case in cases]
    return wrapped(
        f"With `int8` and `int4` on 4 hosts at 200{units.NBSP}Mbit/s, the predicted iteration differs from "
        f"the replayed one by {units.percent(min(errors), signed=True)} to "
        f"{units.percent(max(errors), signed=True)} in {len(cases)} cases (`ci/figures/two_rounds.yaml`)."
    )


def comparison(record: Json) -> str:
    verdict = record["compare"][record["compare"].index("\nverdict ") :].partition("\n\n")[0]
    return console("mergewise compare base new", f"...{verdict}")
