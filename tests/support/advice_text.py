# SPDX-License-Identifier: Apache-2.0
"""Renders the advice of a result as its page has it, without the time that the page's figures take."""

from pathlib import Path

from mergewise_report.advice_view import by_setting
from mergewise_report.older_builds.advice import with_advice
from mergewise_report.rendering import render
from mergewise_report.results import load


def advice_html(path: str | Path) -> str:
    found = by_setting(with_advice(load(path)))
    return "".join(render("advice.html.j2", advice=advice, has_table=True) for own in found.values() for advice in own)
