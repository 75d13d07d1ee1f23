# SPDX-License-Identifier: Apache-2.0
"""Generates small files with made-up numbers in each supported benchmark format. `factor` scales their times."""

import json
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def name(strategy):
    return f"{strategy} on net, batch 8, 4 ranks"


def result(factors, environment=None, **keys):
    """A case for each strategy of `factors`; `keys` are those of every case."""
    cases = [
        {
            "workload": {"name": "net", "batch": 8},
            "strategy": strategy,
            "ranks": 4,
            "status": "ok",
            "samples_ns": [1e6 * factor] * 3,
            **keys,
        }
        for strategy, factor in factors.items()
    ]
    return json.dumps({"schema": "mergewise/result/1", "cases": cases, "environment": environment or {}}, indent=1)


def side(directory, make, launches=5, spread=0.01):
    """`make` gets each launch's own factor."""
    Path(directory).mkdir(exist_ok=True)
    for launch in range(launches):
        Path(directory, str(launch)).write_text(make(1 + spread * (0, 1, -1, 0.5, -0.5)[launch % 5]))


def results(directory, factors, launches=5, spread=0.01, **keys):
    side(directory, lambda noise: result({key: noise * factors[key] for key in factors}, **keys), launches, spread)


def google(factor=1, unit="us"):
    time = 5e3 * factor / {"us": 1e3, "ms": 1e6}.get(unit, 1)
    run = {"name": "copy", "run_name": "copy", "real_time": time, "time_unit": unit, "bytes_per_second": 2e9 / factor}
    return json.dumps(
        {
            "context": {"num_cpus": 2, "json_schema_version": 1},
            "benchmarks": [run, run | {"name": "copy_cv", "aggregate_name": "cv", "real_time": float("nan")}],
        },
        indent=1,
    )


def dated_google(factor=1):
    """All such runs began in the same second."""
    document = json.loads(google(factor))
    document["context"] |= {"date": "2026-03-01T02:00:07+00:00", "host_name": "runner"}
    return json.dumps(document)


def nvbench(factor=1, noise="0.004", **keys):
    """`keys` are those of the second state."""

    def summary(tag, value):
        return {"tag": tag, "data": [{"name": "value", "type": "float64", "value": str(value)}]}

    states = [
        {
            "name": f"Device=0 Elements=2^{power}",
            "device": 0,
            "is_skipped": False,
            "summaries": [
                summary("nv/cold/time/cpu/mean", 1),
                summary("nv/cold/time/gpu/mean", factor * power * 1e-4),
                summary("nv/cold/time/gpu/stdev/relative", noise),
                summary("nv/batch/time/gpu/mean", factor * power * 9e-5),
            ],
        }
        for power in (10, 20)
    ]
    return json.dumps(
        {
            "meta": {"argv": ["bin/bench"], "version": {"json": {"major": 1}}},
            "devices": [{"id": 0, "name": "NVIDIA A100"}],
            "benchmarks": [{"name": "copy", "states": [states[0], states[1] | keys]}],
        },
        indent=1,
    )


def hyperfine(factor=1, command="sort"):
    return json.dumps({"results": [{"command": command, "times": [factor * time for time in (1, 1.01, 0.99, 1)]}]})


def nccl_table(factor=1, unit="us"):
    def row(size, time):
        time *= factor / {"ms": 1e3}.get(unit, 1)
        return f"{size:12} {size // 4:12} float sum -1" + f" {time:9.5f} 0.01 0.01 0" * 2 + "\n"

    return (
        "# nThread 1 nGpus 2 minBytes 0\n"
        + "".join(f"#  Rank  {rank} Group  0 Pid 7 on n01 device  {rank} [0x07] A100\n" for rank in (0, 1))
        + "# size count type redop root"
        + " time algbw busbw #wrong" * 2
        + "\n# (B) (elements)"
        + f" ({unit}) (GB/s) (GB/s)" * 2
        + "\n"
        + row(0, 0.1)
        + row(1024, 10)
        + row(1 << 20, 100)
        + "# Out of bounds values : 0 OK\n# Avg bus bandwidth    : 1\n"
    )


def nccl_json(factor=1):
    return json.dumps(
        {
            "version": 1,
            "args": ["build/all_reduce_perf"],
            "env": ["TOKEN=secret"],
            "nccl_version": 22809,
            "out_of_bounds": {"count": 0, "okay": "true"},
            "errors": [""],
            "config": {"ngpus": 2, "devices": [{"hostname": "n01", "device_info": "A100"}]},
            "results": [
                {
                    "size": size,
                    "count": size // 4,
                    "type": "float",
                    "redop": "sum",
                    "root": "    -1",
                    **dict.fromkeys(("out_of_place", "in_place"), {"time": factor * time, "nwrong": 0}),
                }
                for size, time in ((1024, 10), (1 << 20, 100))
            ],
        }
    )


def run_result(run_id, steps=None, collectives=1.0, groups=(2,), noise=1.0):
    """A result with an id. `steps` maps strategies to factors, or to None for a case that was stopped."""
    document = json.loads(
        result(
            {key: noise * (factor or 1) for key, factor in (steps or {"ddp": 1}).items()}, plan={"groups": list(groups)}
        )
    )
    for case in document["cases"]:
        if collectives:
            case["collectives_ns"] = 1e4 * collectives * noise
        if steps and not steps[case["strategy"]]:
            case |= {"status": "partial", "reason": "stopped by a signal"}
    return json.dumps(document | ({"run_id": run_id} if run_id else {}))
