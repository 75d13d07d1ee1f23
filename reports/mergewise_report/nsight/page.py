# SPDX-License-Identifier: Apache-2.0
"""Builds the page of a profiled run. Each model has a table of its cases and their timelines."""

import re
from collections import defaultdict
from dataclasses import replace

from mergewise_report import units
from mergewise_report.document import Node
from mergewise_report.figures import canvas, profiled_cases, timeline
from mergewise_report.lists import listed
from mergewise_report.nsight.case_table import DEFINITIONS, cases_from
from mergewise_report.rendering import render


def build(root: Node) -> str:
    models = defaultdict(list)
    for case in cases_from(root):
        parts = re.fullmatch(r"(.*?, batch \d+), (.*)", case.name)
        models[parts[1] if parts else "Cases"].append(replace(case, name=parts[2]) if parts else case)
    sections = [
        (
            title,
            cases,
            canvas.Drawing(profiled_cases, cases, f"model-{index}", canvas.WIDE),
            timeline.activities((case.spans, case.times[0]) for case in cases),
        )
        for index, (title, cases) in enumerate(models.items())
    ]
    files = tuple(dict.fromkeys(node["file"].text() for node in root["ranks"].items()))
    filters = {"duration": units.duration, "percent": units.percent, "time_unit": units.time_unit}
    page: str = render(
        "profiled_run.html.j2",
        filters,
        sections=sections,
        source=listed(files, 1),
        definitions=DEFINITIONS,
        on_device=root["on_device"].flag(),
        notes=[node.text() for node in root["notes"].items()],
    )
    return page
