# SPDX-License-Identifier: Apache-2.0
"""Draws docs/report.png. It shows a simulation, so it can follow a change of the page on any machine."""

import json
import sys
import tempfile
from pathlib import Path

from figure_runs import PROGRAM, Json, output_of
from PIL import Image, PngImagePlugin
from tutorial_page import ROOT

COMMAND = "simulate --model bert_base --batch 32 --cluster ethernet_10g --ranks 8"
HIDDEN = ".headline, .strategies, .folds, details:not(.banner)"
HEIGHT = 736


def advised_step(result: Json) -> str:
    (setting,) = result["advice"]["settings"]
    return f"{setting['candidates'][setting['advised']]['step_ns'] / 1e6:.1f} ms"


def draw(target: Path) -> None:
    """The picture notes the advised step time, so that a test can tell when it is out of date."""
    with tempfile.TemporaryDirectory() as directory:
        result, page, shot = (Path(directory) / name for name in ("result.json", "report.html", "report.png"))
        output_of(PROGRAM, *COMMAND.split(), "--no-report", "--out", directory)
        output_of(sys.executable, "-m", "mergewise_report", result)
        output_of(
            sys.executable, ROOT / "tests/browser/screenshot.py", page, shot, "--height", HEIGHT, "--hide", HIDDEN
        )
        notes = PngImagePlugin.PngInfo()
        notes.add_text("advised", advised_step(json.loads(result.read_text())))
        with Image.open(shot) as picture:
            picture.save(target, pnginfo=notes, optimize=True)
