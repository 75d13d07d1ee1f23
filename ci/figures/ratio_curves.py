# SPDX-License-Identifier: Apache-2.0
"""Draws the README's picture of `standard`: `python ci/figures/ratio_curves.py LAUNCHES_OR_RESULT PICTURE.svg`."""

import sys
from pathlib import Path

from mergewise_report import conditions, launches
from mergewise_report.document import ResultError, read
from mergewise_report.export.figure_export import render_file
from mergewise_report.export.standalone_figures import StandaloneFigure
from mergewise_report.figures import canvas, sweep_panels
from mergewise_report.job_sweeps import job_sweeps

SIZE = canvas.Size(820)


def svg(path: str | Path) -> str:
    """Returns a panel for each model. The white background keeps the picture legible on a dark page."""
    result = launches.result_or_launches(read(launches.file_of(str(path))))
    panels = [sweep.changes for sweep in job_sweeps(result) if sweep.changes and sweep.changes.axis == "comm_ratio"]
    if not panels:
        raise ResultError(f"{path}: has no model with `ddp` and another strategy at several values of comm_ratio")
    between = f" between {len(result.launches)} launches" if result.launches else ""
    remark = f"Whiskers are 95 % intervals{between}. The bound is predicted. {conditions.line(result)}"
    drawing = canvas.Drawing(sweep_panels, panels, "ratios", SIZE)
    return render_file(StandaloneFigure(drawing, f"The run {result.name}", remark=remark), "svg")[0].decode()


if __name__ == "__main__":
    Path(sys.argv[2]).write_text(svg(sys.argv[1]), encoding="utf-8")
