# SPDX-License-Identifier: Apache-2.0
"""Makes the sample report from a result of the demo."""

import json
import re
import sys
import tempfile
from pathlib import Path

from figure_runs import Json, output_of


def with_short_paths(text: str) -> str:
    return re.sub(r'(?<=[ "])/[^"\n]*/configs/', "configs/", text)


def sample_report(result: Json) -> str:
    # The environment variables are left out, because they hold this machine's paths.
    text = with_short_paths(json.dumps({**result, "environment": {**result["environment"], "settings": {}}}))
    text = text.replace(json.dumps(result["environment"]["host"]["name"]), '"localhost"')
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory, "result.json")
        file.write_text(text)
        output_of(sys.executable, "-m", "mergewise_report", file)
        page = file.with_name("report.html").read_text(encoding="utf-8").replace(directory, "out/demo")
    return re.sub(r"(?m)[ \t]+$", "", page).rstrip() + "\n"
