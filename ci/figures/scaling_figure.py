# SPDX-License-Identifier: Apache-2.0
"""Draws the scaling figure of the README and the manual from the stored launches, and writes its caption."""

from pathlib import Path

import stored_launches
from figure_runs import Json
from markdown_text import wrapped
from mergewise_report import units

STUDY = stored_launches.Study(config="scaling")
PICTURE = "docs/images/scaling.png"


def caption(program: Path, results: list[Json]) -> str:
    verdict = stored_launches.pooled_verdict(program, results)
    rows = {
        (case["cluster"], case["ranks"], case["compressor"].startswith("topk"), case["strategy"]): row
        for case, row in zip(results[0]["cases"], verdict["rows"], strict=True)
    }

    def efficiency(strategy: str, *, has_top_k: bool = False) -> str:
        return f"{100 * rows['ethernet_1g', 64, has_top_k, strategy]['efficiency']['value']:.0f}{units.NBSP}%"

    (compute_ms,) = {round(row["compute_alone_ns"] / 1e6) for row in verdict["rows"]}
    return wrapped(
        f"The figure pools {len(results)} launches of the first command, and its whiskers are 95 % intervals between "
        f"them. The steps are [corrected to one speed](#one-speed-of-the-machine), at which compute alone takes "
        f"{compute_ms}{units.NBSP}ms. A GPU's curves would be far lower on these networks, because its layers are "
        "faster. On 64 ranks at 1 Gbit/s, the efficiency is "
        f"{efficiency('ddp')} with DDP's default, {efficiency('tuned')} with its tuned buckets, and "
        f"{efficiency('mg_wfbp')} with MG-WFBP. Top-k raises that of DDP's default to "
        f"{efficiency('ddp', has_top_k=True)}."
    )


def draw(program: Path, root: Path) -> None:
    stored_launches.draw(STUDY, program, stored_launches.load(STUDY, root), ".opening .halves", root / PICTURE)
