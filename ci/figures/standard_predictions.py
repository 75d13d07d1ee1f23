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


def predict(program: Path, result: Json) -> Json:
    """`result` is a launch of `standard`, which gives the models' tensors and layer times."""
    models = {case["workload"]["name"]: result["profiles"][case["profile"]] for case in result["cases"]}
    return {"by_ratio": _scores(program, models, RATIOS, USUAL_LATENCY_US),
            "by_latency": {str(latency): _scores(program, models, (1, 2), latency) for latency in LATENCIES_US}}


def _on_link(profile: Json, latency_us: float) -> Json:
    """A described cluster would add an optimizer and DDP's copies, which the replay does not have."""
    def cost(share: float) -> Json:
        return {"model": "linear", "a_ns": latency_us * 1e3, "b_ns_per_byte": share * 8 / GBPS}

    # Between two ranks, each half sends half of a bucket. An all-gather's cost counts only one rank's bytes.
    return {key: profile[key] for key in ("schema", "name", "ranks", "forward_ns", "tensors")} | {
        "all_reduce": cost(1), "reduce_scatter": cost(0.5), "all_gather": cost(1)}


def _scores(program: Path, models: dict[str, Json], ratios: Sequence[float], latency_us: float) -> list[Json]:
    shipped = (ROOT / "configs/standard.yaml").read_text(encoding="utf-8")
    (strategies,) = re.findall(r"(?m)^strategies:\n(?: .*\n)+", shipped)
    workloads = [{"profile": f"{number}.json", "comm_ratio": ratios} for number in range(len(models))]
    with tempfile.TemporaryDirectory() as name:
        for number, profile in enumerate(models.values()):
            Path(name, f"{number}.json").write_text(json.dumps(_on_link(profile, latency_us)))
        Path(name, "config.yaml").write_text(
            f"name: standard\nmin_backward: 100ms\nworkloads: {json.dumps(workloads)}\n{strategies}")
        printed = output_of(program, "simulate", Path(name, "config.yaml"), "--json", "--no-report", "--out", name)
    return [score for score in json.loads(printed)["verdict"]["scores"] if score["comm_ratio"] is not None]
