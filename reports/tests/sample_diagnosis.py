# SPDX-License-Identifier: Apache-2.0
"""Sample diagnoses without a trace or a run: python sample_diagnosis.py traces|result -o FILE"""

import argparse
import json
from pathlib import Path
from typing import Any

import sample_results

Json = dict[str, Any]
MS = 1e6


def _sending(ready: float, start: float, transfer: float, end: float) -> Json:
    return {
        "bytes": 25_000_000,
        "ready_ns": ready * MS,
        "start_ns": start * MS,
        "transfer_start_ns": transfer * MS,
        "end_ns": end * MS,
    }


def _step(rank: int, delay: float) -> Json:
    marks = [("late_rank", 32 + delay, 35), ("last_transfer", 35, 36)]
    return {
        "rank": rank,
        "start_ns": 0,
        "end_ns": 45 * MS,
        "compute": [[0, (32 + delay) * MS], [36 * MS, 45 * MS]],
        "buckets": [_sending(15 + delay, 15 + delay, 18, 19), _sending(32 + delay, 32 + delay, 35, 36)],
        "other": [{"name": "broadcast", "start_ns": 1 * MS, "end_ns": 2 * MS}],
        "causes": [
            {"cause": cause, "start_ns": start * MS, "end_ns": end * MS} for cause, start, end in marks if end > start
        ],
    }


def traces(ranks: int = 4) -> Json:
    """A run whose last rank is 3 ms late."""
    late = ranks - 1
    bucket = {"bytes": 25_000_000, "ready_ns": 18 * MS, "queued_ns": 16_000, "waiting_ns": 0, "transfer_ns": 1 * MS}
    return {
        "schema": "mergewise/diagnosis/1",
        "step_ns": 45 * MS,
        "cost_ns": 0.4 * MS,
        "late_rank": late,
        "reference_rank": late,
        "bucket_cap_mb_list": None,
        "predicted_step_ns": None,
        "summary": f"A step takes 45.0 ms (median of 3 steps, {ranks} ranks).",
        "causes": [
            {
                "cause": "late_rank",
                "ns": 3 * MS,
                "text": f"Rank {late} is late: the others wait 3.00 ms for it (6.7 % of the step).",
            },
            {"cause": "buckets", "ns": 0.4 * MS, "text": "Waiting for buckets costs 400 us (0.9 % of the step)."},
        ],
        "advice": [f"Buckets will not help. Look at the data loader of rank {late}."],
        "unsure": [],
        "notes": [],
        "buckets": [bucket, bucket | {"ready_ns": 35 * MS}],
        "ranks": [
            {
                "rank": rank,
                "step_ns": 45 * MS,
                "busy_ns": 8 * MS,
                "exposed_ns": 4 * MS,
                "idle_ns": None,
                "late_wait_ns": 0,
            }
            for rank in range(ranks)
        ],
        "by_step": [
            {
                "step": 1000 + step,
                "ns": 45 * MS,
                "compute_ns": ranks * [38 * MS],
                "data_loader_ns": late * [0] + [3 * MS],
                "idle_ns": late * [1 * MS] + [4 * MS],
                "late_wait_ns": late * [3 * MS] + [0],
            }
            for step in range(30)
        ],
        "cluster": "ours",
        "bandwidths": [
            {
                "collective": "all_reduce",
                "buckets": True,
                "ranks": ranks,
                "bytes": 50_000_000,
                "transfer_ns": 2 * MS,
                "busbw_gb_per_s": 37.5,
                "cluster_busbw_gb_per_s": 150.0,
                "cluster_basis": "measured",
            }
        ],
        "timeline": {"ranks": [_step(rank, 3 if rank == late else 0) for rank in range(ranks)]},
    }


def result() -> Json:
    """The quickstart, in whose cases all time after the backward pass is the last transfer."""
    document: Json = sample_results.make_result()
    for case in document["cases"]:
        end = max(span["end_ns"] for span in case["spans"])
        begin = max(span["end_ns"] for span in case["spans"] if span["activity"] == "backward")
        case["diagnosis"] = {
            "measured": True,
            "step_ns": end,
            "exposed_ns": end - begin,
            "causes_ns": {"packing": 0, "last_transfer": end - begin},
            "groups": [{"group": 0, "exposed_ns": end - begin, "cause": "last_transfer"}],
            "text": "",
            "alternative": None,
            "marks": [{"cause": "last_transfer", "begin_ns": begin, "end_ns": end}],
            "remedy": {"text": "`wte.weight` is 31 % of all bytes and ready last; merging cannot hide it."},
        }
    return document


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kind", choices=["traces", "result"])
    parser.add_argument("-o", required=True, type=Path)
    options = parser.parse_args()
    options.o.write_text(json.dumps(traces() if options.kind == "traces" else result()))
