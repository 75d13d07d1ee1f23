# SPDX-License-Identifier: Apache-2.0
"""Makes the README's timeline and the sample report from a result of the demo."""

import json
import re
import sys
import tempfile
from pathlib import Path

import demo_timeline
from figure_runs import Json, output_of
from mergewise_report.export.figure_export import render_file
from mergewise_report.export.standalone_figures import StandaloneFigure
from mergewise_report.figures import canvas
from mergewise_report.results import load


def with_short_paths(text: str) -> str:
    return re.sub(r'(?<=[ "])/[^"\n]*/configs/', "configs/", text)


def files(result: Json, setup: str) -> dict[str, str]:
    # The environment variables are left out, because they hold this machine's paths.
    text = with_short_paths(json.dumps({**result, "environment": {**result["environment"], "settings": {}}}))
    text = text.replace(json.dumps(result["environment"]["host"]["name"]), '"localhost"')
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory, "result.json")
        file.write_text(text)
        output_of(sys.executable, "-m", "mergewise_report", file)
        page = file.with_name("report.html").read_text(encoding="utf-8").replace(directory, "out/demo")
        drawing = canvas.Drawing(demo_timeline, list(load(file).cases), "demo", demo_timeline.SIZE)
    title = f"One measured step of {setup.replace('`', '')}"
    remark = "Compute is simulated for a V100 in fp32. Step times are medians. Shades alternate between buckets."
    svg, _ = render_file(StandaloneFigure(drawing, title, demo_timeline.LEGEND, remark), "svg")
    return {
        "docs/images/timeline.svg": svg.decode(),
        "docs/sample-report.html": re.sub(r"(?m)[ \t]+$", "", page).rstrip() + "\n",
    }
