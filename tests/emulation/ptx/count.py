#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints what each compressor does on a GPU, counted on nvcc's PTX: launches, and all else for one element."""

import argparse
import json
import subprocess
import sys
from pathlib import Path

PROGRAM = Path(__file__).resolve().parents[3] / "build/release/bin/ptx_count"
PER_ELEMENT = ("instructions", "bytes_read", "bytes_written", "sectors", "uncoalesced_sectors")


def table(lines: list[str], elements: int) -> str:
    head = ["compressor", "direction", "launches", *(name.replace("_", " ") for name in PER_ELEMENT)]
    rows = [head, ["---"] * 2 + ["---:"] * (len(head) - 2)]
    for counts in map(json.loads, lines):
        shares = [f"{counts[name] / elements:.2f}" for name in PER_ELEMENT]
        rows.append([counts["compressor"], counts["direction"], str(counts["launches"]), *shares])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("elements", nargs="?", type=int, default=1 << 20, help="of the bucket (default: 2^20)")
    parser.add_argument(
        "compressors", nargs="*", help="their ids, or such as topk,memory=none,ranks=8,tensors=5 (default: all)"
    )
    parser.add_argument("--program", type=Path, default=PROGRAM, help="another build's ptx_count")
    options = parser.parse_args()
    if options.elements < 1:
        parser.error("a tensor has at least one element")
    if not options.program.exists():
        parser.error(f"there is no {options.program}: run ci/build.sh where nvcc is")
    command = [str(options.program), str(options.elements), *options.compressors]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if done.stdout:
        print(table(done.stdout.splitlines(), options.elements))
    return done.returncode


if __name__ == "__main__":
    sys.exit(main())
