# SPDX-License-Identifier: Apache-2.0
"""Takes the guide's screenshots of the sample report, and of the profile that guide_pages.py has recorded."""

import sys
from pathlib import Path

from figure_runs import output_of
from PIL import Image, ImageChops
from tutorial_page import ROOT

WIDTH = 1200
MARGIN = 16


def all_but(selector: str) -> str:
    """A CSS selector for the parts of a page that are neither inside nor around the selected ones."""
    return f"main :not(:is({selector}), :is({selector}) *, :has(:is({selector})))"


def screenshot(page: Path, target: Path, hidden: str) -> None:
    output_of(sys.executable, ROOT / "tests/browser/screenshot.py", page, target, "--width", WIDTH, "--hide", hidden)
    with Image.open(target) as shot:
        picture = shot.convert("RGB")
    background = picture.crop((0, 0, 1, 1)).resize(picture.size)
    content = ImageChops.difference(picture, background).getbbox()
    if content is None:
        raise OSError(f"{target} is empty: adapt the selectors in {__file__} to {page}")
    left, top, right, bottom = content
    box = max(left - MARGIN, 0), max(top - MARGIN, 0), min(right + MARGIN, WIDTH), min(bottom + MARGIN, picture.height)
    picture.crop(box).save(target, optimize=True)


def draw(out: Path, images: Path = ROOT / "docs/images") -> None:
    """The profile's picture stays as it is unless `guide_pages.rewrite` has left its page in `out`."""
    sample = ROOT / "docs/sample-report.html"
    screenshot(
        sample,
        images / "report.png",
        all_but("header.run, header.run + p, .banners, .headline, .strategies") + ", .timelines",
    )
    screenshot(sample, images / "report-timeline.png", all_but("figure.timelines"))
    if (profile := out / "guide/nsight.html").is_file():
        screenshot(profile, images / "nsight-timeline.png", all_but("figure"))
