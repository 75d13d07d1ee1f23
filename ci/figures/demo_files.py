# SPDX-License-Identifier: Apache-2.0
"""Makes the sample reports, which name neither this machine nor its directories."""

import json
import re
import sys
import tempfile
from pathlib import Path

from figure_runs import Json, output_of


def with_short_paths(text: str) -> str:
    return re.sub(r'(?<=[ "])/[^"\n]*/configs/', "configs/", text)


def without_this_machine(result: Json) -> Json:
    """Replaces the host's name and the checkout's path. The environment variables go, because they hold paths too."""
    text = with_short_paths(json.dumps({**result, "environment": {**result["environment"], "settings": {}}}))
    return dict(json.loads(text.replace(json.dumps(result["environment"]["host"]["name"]), '"localhost"')))


def report_of(directory: Path, shown_as: str) -> str:
    """Returns the page of the result or the launches in this directory."""
    output_of(sys.executable, "-m", "mergewise_report", directory)
    page = (directory / "report.html").read_text(encoding="utf-8").replace(str(directory), shown_as)
    return re.sub(r"(?m)[ \t]+$", "", page).rstrip() + "\n"


def sample_report(result: Json) -> str:
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "result.json").write_text(json.dumps(without_this_machine(result)))
        return report_of(Path(directory), "out/demo")
