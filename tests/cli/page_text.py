# SPDX-License-Identifier: Apache-2.0
"""Renders a result's report page and extracts the text that a reader sees."""

import html
import os
import re
import subprocess
import sys
from pathlib import Path

from processes import ROOT


def page_of(result: Path, *others: Path) -> str:
    """The words of the result's page."""
    page = result.with_suffix(".html")
    subprocess.run(
        [sys.executable, "-m", "mergewise_report", "html", result, *others, "-o", page],
        env={**os.environ, "PYTHONPATH": str(ROOT / "reports")},
        check=True,
    )
    text = re.sub(r"(?s)<style.*?</style>|<[^>]*>", " ", page.read_text("utf-8"))
    return " ".join(html.unescape(text).split())
