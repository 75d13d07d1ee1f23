# SPDX-License-Identifier: Apache-2.0
"""Adds made-up advice to a sample result, in the format that the binary stores. It follows none of its rules."""

from typing import Any

Document = dict[str, Any]
CODE = 'model = DistributedDataParallel(model, bucket_cap_mb=5)\nmergewise.compress_gradients(model, "int8")'


def advised(document: Document, **changes: object) -> Document:
    """Advises the last case of each setting instead of its first. `changes` replace keys of every setting."""
    settings: dict[str, list[int]] = {}
    for index, case in enumerate(document["cases"]):
        title = f"{case['workload']['name']}, {case['ranks']} ranks, {case.get('cluster')} at {case.get('gbps')} Gbit/s"
        settings.setdefault(title, []).append(index)
    found = [_setting(title, cases) | changes for title, cases in settings.items()]
    return document | {"advice": {"headline": "Compression helps in every setting.", "settings": found}}


def _setting(title: str, cases: list[int]) -> Document:
    choices = [
        ("DDP's default", "none", 657.0, cases[0], ""),
        ("bucket_cap_mb=5", "none", 641.2, None, ""),
        ("fp16 hook", "fp16", 352.4, None, "lossy"),
        ("int8", "int8", 201.3, cases[-1], "lossy, advised"),
        ("int4", "int4", 195.5, None, "lossy"),
    ]
    rows = [
        {
            "candidate": index,
            "cells": [
                label,
                f"{ms} ms",
                f"{100 - 18900 / ms:.0f} %",
                f"{ms / 6.57 - 100:.1f} %" if index else "",
                remark,
            ],
        }
        for index, (label, _, ms, _, remark) in enumerate(choices)
    ]
    return {
        "title": title,
        "cases": cases,
        "outcome": "compress",
        "baseline": 0,
        "lossless": 1,
        "advised": 3,
        "assumptions": "Assumed: a batch of 1 (--batch) and a V100 (--gpu).",
        "candidates": [
            {"label": label, "compressor": compressor, "step_ns": 1e6 * ms, "fits": True, "case": case}
            for label, compressor, ms, case, _ in choices
        ],
        "header": ["setting", "step", "communication", "against default", ""],
        "rows": [*rows, {"candidate": None, "cells": ["no communication", "189.0 ms", "", "-71.2 %", "the limit"]}],
        "headline": "int8 saves 69.4 % of the step: 201.3 ms instead of 657.0 ms.",
        "notes": ["Without compression, `bucket_cap_mb=5` is the best setting.", "int4 is faster, but more lossy."],
        "doubt": "",
        "action": "Compress the gradients, and check your loss:",
        "code": CODE,
    }
