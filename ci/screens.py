#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Rewrites the snapshots of the terminal's output in tests/golden/screens, so that a new sentence shows in review.

Measured screens come from the results that are stored there, so nothing is measured.
"""

import argparse
import json
import lzma
import os
import re
import subprocess
import tempfile
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
SCREENS = ROOT / "tests/golden/screens"
PROGRAM = Path(os.environ.get("MERGEWISE_PROGRAM", ROOT / "build/release/bin/mergewise"))
WIDTHS = (80, 120)
_CLUSTER = "--gpu a100 --nodes 4 --gpus-per-node 2 --network-gbps 25 -o out --no-report"
_UNMEASURED = {
    "predicted_ranking": f"simulate standard {_CLUSTER}",
    "predicted_setting": f"simulate --model resnet50 --batch 64 {_CLUSTER}",
    "help": "--help",
    "help_run": "help run",
}


def names() -> list[str]:
    return sorted([*_UNMEASURED, *(file.name.removesuffix(".json.xz") for file in SCREENS.glob("*.json.xz"))])


def snapshot_file(name: str) -> Path:
    return SCREENS / f"{name}.txt"


def unpack(name: str, directory: Path) -> None:
    """Writes the files of a stored result into the directory."""
    for path, document in json.loads(lzma.decompress((SCREENS / f"{name}.json.xz").read_bytes())).items():
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).write_text(json.dumps(document))


def screen(name: str, columns: int) -> str:
    words = _UNMEASURED.get(name, "report out --format summary").split()
    with tempfile.TemporaryDirectory() as directory:
        if name not in _UNMEASURED:
            unpack(name, Path(directory, "out"))
        environment = {**os.environ, "COLUMNS": str(columns)}
        done = subprocess.run(
            [PROGRAM.absolute(), *words], cwd=directory, env=environment, capture_output=True, text=True, check=True
        )
    return re.sub(r"(?m)^Manual: .*\n", "", done.stdout)  # Its path differs between machines.


def snapshot(name: str) -> str:
    return "\n".join(f"{f' {columns} columns ':=^{columns}}\n{screen(name, columns)}" for columns in WIDTHS)


def _without_bulk(document: dict[str, Any]) -> dict[str, Any]:
    """Drops what no screen reads, and what names the machine's directories."""
    for key in ("setup", "facts", "recommendation"):
        document.pop(key, None)
    if "environment" in document:
        document["order"] = []
        document["environment"] = {
            key: value for key, value in document["environment"].items() if key in ("processor", "gpu")
        }
        document["config"] = {key: document["config"][key] for key in ("name", "compute", "buffers", "iterations")}
    for case in document["cases"]:
        if "spans" in case:
            case["spans"] = [span for span in case["spans"] if span["activity"] in ("pack", "unpack")]
            case.update(predicted_spans=[], diagnosis=None, arrivals=None)
    return document


def store(name: str, directory: Path) -> None:
    files = [*directory.glob("result.json"), *directory.glob("launches.json"), *directory.glob("launch-*/result.json")]
    documents = {str(file.relative_to(directory)): _without_bulk(json.loads(file.read_text())) for file in files}
    (SCREENS / f"{name}.json.xz").write_bytes(lzma.compress(json.dumps(documents).encode()))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--store", nargs=2, metavar=("NAME", "DIR"), help="first store the result in DIR as NAME")
    options = parser.parse_args()
    if options.store:
        store(options.store[0], Path(options.store[1]))
    for name in names():
        snapshot_file(name).write_text(snapshot(name))


if __name__ == "__main__":
    main()
