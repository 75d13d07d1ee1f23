# SPDX-License-Identifier: Apache-2.0
"""Turns the measurements on emulated hosts into the tables of docs/results.md."""

import re
from statistics import median

from figure_runs import Json
from markdown_text import table, tables_in, wrapped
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
    return table([LOSSES_HEAD, *experiments], changes)


def real_ddp(ddp: Json) -> str:
    found, tuned = (tables_in(ddp[name])[0][0] for name in ("find_buckets", "tune"))
    rows = [
        [name, row["hosts"], row["default, ms"], row[f"{word}, ms"], row["buckets"], row[f"{word} / default"]]
        for name, word, row in (("`find_buckets`", "found", found), ("`tune`", "tuned", tuned))
    ]
    predicted, replayed = (
        max(map(int, re.findall(r"[-+](\d+)\s%", found[column]))) for column in ("predicted, ms", "replayed, ms")
    )
    remarks = wrapped(
        f"The predictions of `find_buckets` were within {predicted} % of the real steps, and the replay within "
        f"{replayed} %. `tune` searched for {tuned['steps']} steps, and the training waited for "
        f"{tuned['search overhead']} of that time."
    )
    head = ["function", "hosts", "default, ms", "chosen, ms", "buckets", "chosen / default"]
    return f"{table(head, rows)}\n\n{remarks}"


def diagnosed(predictions: Json) -> str:
    buckets, compressed = tables_in(predictions["diagnose"])
    cells = [row["predicted and measured step, ms"] for row in buckets if row["delayed rank"] == "none"]
    cells += [row["error"] for row in compressed]
    errors = [float(re.findall(r"[-+][\d.]+", cell)[-1]) for cell in cells]
    right = sum(row["delayed rank"] == row["named rank"] for row in buckets)
    return wrapped(
        f"In {len(errors)} cases, the predicted step differs from the measured one by {min(errors):+.1f} % to "
        f"{max(errors):+.1f} %. The script also delays each rank in turn by 50{units.NBSP}ms a step. `diagnose` names "
        f"the delayed rank, or rightly none, in {right} of the {len(buckets)} recordings."
    )
