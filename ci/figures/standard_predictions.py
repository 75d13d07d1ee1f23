# SPDX-License-Identifier: Apache-2.0
"""Predicts the scores of `standard` at other latencies, and of the strategies that it does not rank."""

import json
import tempfile
from collections.abc import Sequence
from pathlib import Path
from statistics import geometric_mean

from figure_runs import Json, output_of

LATENCIES_US = (20, 2000)
ROUND_SIZES = (1_000_000, 2_000_000, 5_000_000, 10_000_000, 20_000_000)


def _megatron(size: int | str, **options: object) -> Json:
    return {"megatron": {"distributed_optimizer": True, "bucket_size": size, **options}}


# Where a row has several entries, each job takes its best one.
NOT_RANKED: dict[str, list[Json | str]] = {
    "`megatron`, the best of five round sizes": [_megatron(size) for size in ROUND_SIZES],
    "`megatron`, its default size": [_megatron("auto")],
    "`megatron`, tuned, without its distributed optimizer": [_megatron("tuned", distributed_optimizer=False)],
    "`deepspeed`, tuned": [{"deepspeed": {"reduce_bucket_size": "tuned"}}],
    "`deepspeed`, its default size": ["deepspeed"],
    "`fsdp`, its defaults": ["fsdp"],
    "`horovod`, tuned, with its rule for CPUs": [{"horovod": {"cycle_ns": "tuned", "completion": "sync"}}],
    "`xla`": ["xla"],
    "`saturation`": ["saturation"],
    "`bytescheduler`": ["bytescheduler"],
}


def predict(program: Path) -> Json:
    config = _simulated(program, "standard")["config"]

    def scores(ratios: Sequence[float], latency_us: int) -> list[Json]:
        models = {job["model"]: job | {"comm_ratio": ratios} for job in config["workloads"]}
        changed = {
            "workloads": list(models.values()),
            "link": config["link"] | {"a_us": latency_us},
            "min_latency": f"{latency_us}us",
        }
        return [
            score
            for score in _simulated(program, config | changed)["verdict"]["scores"]
            if score["comm_ratio"] is not None
        ]

    return {
        "by_latency": {str(latency): scores((1, 2), latency) for latency in LATENCIES_US},
        "not_ranked": {name: _best_changes(program, config, entries) for name, entries in NOT_RANKED.items()},
    }


def _simulated(program: Path, config: Json | str) -> Json:
    with tempfile.TemporaryDirectory() as name:
        file = Path(name, "config.yaml")
        file.write_text(json.dumps(config))
        result: Json = json.loads(
            output_of(
                program, "simulate", config if isinstance(config, str) else file, "--json", "--no-report", "--out", name
            )
        )
    return result


def _best_changes(program: Path, config: Json, entries: Sequence[Json | str]) -> dict[str, float]:
    """Returns the change against DDP's default for each ratio, as a geometric mean over the models."""
    steps: dict[float, dict[str, list[float]]] = {}
    for entry in entries:
        cases = _simulated(program, config | {"strategies": ["ddp", entry]})["cases"]
        for ddp, case in zip(cases[::2], cases[1::2], strict=True):
            job = case["workload"]
            steps.setdefault(job["requested_comm_ratio"], {}).setdefault(job["name"], []).append(
                case["predicted_ns"] / ddp["predicted_ns"]
            )
    return {f"ratio {ratio:g}": geometric_mean(map(min, models.values())) - 1 for ratio, models in steps.items()}
