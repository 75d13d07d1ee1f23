# SPDX-License-Identifier: Apache-2.0
"""Predicts the scores of `standard` at other ratios and latencies than the measured ones."""

import json
import re
import tempfile
from collections.abc import Sequence
from pathlib import Path

from figure_runs import Json, output_of
from tutorial_page import ROOT

RATIOS = (0.25, 0.35, 0.5, 0.7, 0.85, 1, 1.2, 1.5, 2, 2.8, 4)
LATENCIES_US = (20, 500, 2000)
USUAL_LATENCY_US = 500
GBPS = 4


def predict(program: Path) -> Json:
    return {"by_ratio": _scores(program, RATIOS, USUAL_LATENCY_US),
            "by_latency": {str(latency): _scores(program, (1, 2), latency) for latency in LATENCIES_US}}


def _scores(program: Path, ratios: Sequence[float], latency_us: float) -> list[Json]:
    """Returns the score of each ratio. The latency is that of one all-reduce, which sends twice between two ranks."""
    config = (ROOT / "configs/standard.yaml").read_text(encoding="utf-8")
    config = re.sub(r"comm_ratio: \[.*?\]", f"comm_ratio: {list(ratios)}", config)
    config = re.sub(r"(?m)^(ranks|min_latency): .*", "", config) + "ranks: [2]\nclusters: [link.yaml]\n"
    link = {"schema": "mergewise/cluster/1", "name": "link", "transport": "tcp",
            "network": {"alpha_us": latency_us / 2, "gbps": GBPS}}
    with tempfile.TemporaryDirectory() as name:
        Path(name, "link.yaml").write_text(json.dumps(link))
        Path(name, "config.yaml").write_text(config, encoding="utf-8")
        printed = output_of(program, "simulate", Path(name, "config.yaml"), "--json", "--no-report", "--out", name)
    return [score for score in json.loads(printed)["verdict"]["scores"] if score["comm_ratio"] is not None]
