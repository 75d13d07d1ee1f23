# SPDX-License-Identifier: Apache-2.0
"""Draws the scaling figures of the README and the manual from the stored launches, and writes their caption."""

import tempfile
from pathlib import Path

import stored_launches
from figure_runs import Json
from guide_pictures import all_but, screenshot
from markdown_text import wrapped
from mergewise_report import units

STUDY = stored_launches.Study(config="scaling", step="scaling")
PAGE = "docs/scaling.md"
PICTURES = {
    "docs/images/scaling.png": ".scaling [data-extras] > .halves",
    "docs/images/scaling-uncompressed.png": ".scaling [data-extras] > .halves:first-child",
}


def caption(program: Path, results: list[Json]) -> str:
    verdict = stored_launches.pooled_verdict(program, results)
    rows = {
        (case["cluster"], case["ranks"], case["compressor"].startswith("topk"), case["strategy"]): row
        for case, row in zip(results[0]["cases"], verdict["rows"], strict=True)
    }

    def efficiency(cluster: str, strategy: str, *, has_top_k: bool = False) -> str:
        return f"{100 * rows[cluster, 64, has_top_k, strategy]['efficiency']:.0f}{units.NBSP}%"

    (compute_ms,) = {round(row["compute_alone_ns"] / 1e6) for row in verdict["rows"]}
    return wrapped(
        f"The figure pools {len(results)} launches of the first command, and its whiskers are 95 % intervals between "
        f"them. The steps are [corrected to one speed](#one-speed-of-the-machine), at which compute alone takes "
        f"{compute_ms}{units.NBSP}ms. On 64 ranks at 2.5 Gbit/s, the efficiency is "
        f"{efficiency('ethernet_2_5g', 'ddp')} with DDP's default, {efficiency('ethernet_2_5g', 'tuned')} with its "
        f"tuned buckets, and {efficiency('ethernet_2_5g', 'mg_wfbp')} with MG-WFBP. At 1 Gbit/s, DDP's default reaches "
        f"{efficiency('ethernet_1g', 'ddp')} without compression, and "
        f"{efficiency('ethernet_1g', 'ddp', has_top_k=True)} with top-k."
    )


def draw(program: Path, root: Path) -> None:
    with tempfile.TemporaryDirectory() as directory:
        page = Path(directory, "report.html")
        page.write_text(
            stored_launches.report_page(STUDY, program, stored_launches.load(STUDY, root)), encoding="utf-8"
        )
        for picture, panels in PICTURES.items():
            screenshot(page, root / picture, all_but(panels))
