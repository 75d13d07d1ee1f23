#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares every compressor with the same algorithm in plain PyTorch, on ResNet-50's gradients.

It interleaves Mergewise (micro_compressors) and PyTorch, one compressor at a time. It needs torch.
"""

from __future__ import annotations

import argparse
import json
import statistics
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from compare_top_k import ROOT, available_isas, output_of, torch  # type: ignore[attr-defined]
from plain_torch_compressors import COMPRESSORS

Json = dict[str, Any]

DEFAULT_DENSITY = 0.001
SPARSE = ("topk", "dgc", "randk")


def median_ms(call: Callable[[], object]) -> float:
    times = []
    for _ in range(3):
        begin = time.perf_counter()
        call()
        times.append((time.perf_counter() - begin) * 1e3)
    return statistics.median(times)


def torch_ms(compressor: str, memory: str, density: float, sizes: list[int]) -> dict[str, float]:
    gradient = torch.randn(sum(sizes))
    plain = COMPRESSORS[compressor](sizes, memory, density)
    message = plain.compress(gradient)
    return {
        "compress": median_ms(lambda: plain.compress(gradient)),
        "decompress": median_ms(lambda: plain.decompress(message)),
    }


def measure(program: Path, name: str) -> list[Json]:
    """Both directions of the benchmark `name`, which compresses with one thread."""
    pattern = name.replace("/compress/", "/(de)?compress/").replace("/threads:1/", "/threads:[12]/")
    run = json.loads(
        output_of(program, f"--benchmark_filter=^{pattern}$", "--benchmark_min_time=0.25", "--benchmark_format=json")
    )
    compressor, memory = name.split("/")[0].rsplit("_", 1)
    density = float(name.partition("/density:")[2].split("/")[0] or DEFAULT_DENSITY)
    theirs = torch_ms(compressor, memory, density, [int(size) for size in run["context"]["resnet50_tensors"].split()])
    rows = []
    for direction in ("compress", "decompress"):
        one, two = (row for row in run["benchmarks"] if f"/{direction}/" in row["name"])
        rows.append(
            {
                "compressor": compressor,
                "memory": memory,
                "density": density if compressor in SPARSE else None,
                "direction": direction,
                "one_thread": one,
                "two_threads": two,
                "torch_ms": theirs[direction],
            }
        )
    return rows


def line_of(row: Json) -> str:
    one, two = row["one_thread"], row["two_threads"]
    return (
        f"{row['compressor']:11}{row['memory']:9}{row['density'] or '':<8}{row['direction']:11}"
        f"{one['real_time']:7.1f}{one['of_triad']:10.2f}{two['of_triad']:11.2f}{row['torch_ms']:12.0f}"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", type=Path, default=ROOT / "build/release/bin/micro_compressors")
    parser.add_argument("--isa", choices=("baseline", "avx2", "avx512"), help="default: the best that this CPU has")
    parser.add_argument("--compressor", action="append", choices=COMPRESSORS, help="may be repeated; default: all")
    parser.add_argument("--format", choices=("table", "json"), default="table")
    arguments = parser.parse_args()
    isas = available_isas(arguments.program)
    isa = arguments.isa or isas[-1]
    if isa not in isas:
        parser.error(f"this CPU has no {isa}: leave --isa out, or choose one of {', '.join(isas)}")
    pattern = f"^({'|'.join(arguments.compressor or COMPRESSORS)})_.*/compress/resnet50/{isa}/.*threads:1/"
    names = output_of(arguments.program, "--benchmark_list_tests", f"--benchmark_filter={pattern}").split()

    torch.set_num_threads(1)
    torch.manual_seed(1)
    if arguments.format == "json":
        rows = [row for name in names for row in measure(arguments.program, name)]
        json.dump({"isa": isa, "torch": str(torch.__version__), "rows": rows}, sys.stdout)
        return
    print(f"ResNet-50 as one bucket, {isa}, PyTorch {torch.__version__}; one thread unless the column says otherwise")
    print(
        f"{'compressor':11}{'state':9}{'density':8}{'direction':11}{'ms':>7}{'of triad':>10}{'2 threads':>11}"
        f"{'PyTorch ms':>12}"
    )
    for name in names:
        print("\n".join(map(line_of, measure(arguments.program, name))), flush=True)


if __name__ == "__main__":
    main()
