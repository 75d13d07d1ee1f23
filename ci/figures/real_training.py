# SPDX-License-Identifier: Apache-2.0
"""Measures how much of the replay's gain a real training keeps, under the best cap and under `priority`."""

import json
from pathlib import Path
from statistics import median

from cluster_runs import on_hosts
from figure_runs import PROGRAM, TORCH_PYTHON, Json, RunRejected, output_of
from markdown_text import table

MODELS = ("resnet50", "densenet121")
CAPS_MIB = (1, 4, 12)
RATIO = 1.5
_TCP_PAYLOAD = 0.94  # of a link's rate


def _ratio(times: Json) -> float:
    return float(median(times["all_reduce"]) / median(times["backward"]))


def _changes(times: Json, setting: str) -> list[float]:
    return [own / ddp - 1 for own, ddp in zip(times[setting], times["ddp"], strict=True)]


def _measure_model(directory: Path, model: str) -> Json:
    directory.mkdir(parents=True, exist_ok=True)
    exported, profile, plan = (directory / name for name in ("model.yaml", "profile.json", "plan.json"))
    # Both ranks export at once, because the cores are slower when both are busy.
    on_hosts("ci/cluster.sh", 2, "1gbit", "--", "sh", "-c", '"$@" -o "$0$RANK.yaml"', directory / "rank", PROGRAM,
             "export", "--model", f"torchvision.models:{model}", "--batch", 2, "--threads", 1,
             MERGEWISE_PYTHON=TORCH_PYTHON)
    (directory / "rank0.yaml").replace(exported)
    workload = json.loads(output_of(PROGRAM, "simulate", "--model", exported, "--cluster", "ethernet_1g", "--ranks", 2,
                                    "--json", "--no-report", "--out", directory))["cases"][0]["workload"]
    mbps = round(8e3 * workload["bytes"] / (RATIO * workload["backward_ns"] * _TCP_PAYLOAD))
    hosts = ("ci/cluster.sh", 2, f"{mbps}mbit", "--")
    on_hosts(*hosts, PROGRAM, "calibrate", "--file", exported, "--collectives", "all_reduce", "--budget", "15s",
             "--interface", "eth0", "-o", profile)
    output_of(PROGRAM, "plan", "--profile", profile, "--strategy", "priority", "-o", plan)
    on_hosts(*hosts, TORCH_PYTHON, "bench/experiments/real_priority.py", model, plan, directory / "real.json",
             "--caps", *CAPS_MIB, PYTHONPATH="examples", GLOO_SOCKET_IFNAME="eth0")
    real = json.loads((directory / "real.json").read_text())
    if not real["equal_weights"]:
        raise RunRejected(f"{model} has other weights under `priority` than under DDP")
    cap = min(CAPS_MIB, key=lambda cap: median(_changes(real["times"], str(cap))))
    config = directory / "replay.yaml"
    config.write_text(json.dumps({
        "name": model, "workloads": [{"profile": profile.name, "comm_ratio": round(_ratio(real["times"]), 2)}],
        "strategies": ["ddp", {"ddp": {"cap_bytes": cap << 20}}, {"plan": plan.name}],
        "ranks": 2, "iterations": {"block": 1, "max": 10}}))
    on_hosts(*hosts, PROGRAM, "run", config, "--interface", "eth0", "--no-report", "--out", directory)
    steps = [case["summary"]["median_ns"] for case in json.loads((directory / "result.json").read_text())["cases"]]
    return {"mbps": mbps, "cap": cap, "times": real["times"],
            "replay": dict(zip(("ddp", str(cap), "priority"), steps, strict=True))}


def measure(out: Path, record: Json) -> None:
    record["models"] = {model: _measure_model(out / "real_training" / model, model) for model in MODELS}


def _row(model: str, found: Json, setting: str) -> list[str]:
    real, replay = _changes(found["times"], setting), found["replay"][setting] / found["replay"]["ddp"] - 1
    return [f"`{model}`", f"{found['mbps'] / 1000:.2f}", f"{_ratio(found['times']):.2f}",
            f"{median(found['times']['ddp']) / 1e6:.0f} and {found['replay']['ddp'] / 1e6:.0f} ms",
            "`priority`" if setting == "priority" else f"the best cap, {setting} MiB",
            f"{100 * median(real):+.1f} % ({100 * min(real):+.1f} to {100 * max(real):+.1f})", f"{100 * replay:+.1f} %",
            f"{100 * median(real) / replay:.0f} %" if replay < -0.02 else "no gain to keep"]


def kept_gains(record: Json) -> str:
    return table(["model", "Gbit/s", "ratio", "DDP's step, real and replayed", "plan", "real training", "replay", "kept"],
                 (_row(model, found, setting) for model, found in record["models"].items()
                  for setting in (str(found["cap"]), "priority")))
