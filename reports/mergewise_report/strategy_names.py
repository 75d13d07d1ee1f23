# SPDX-License-Identifier: Apache-2.0
"""Has the names by which pages call the papers' strategies. Files, configs and commands use the ids."""

PUBLISHED = {"mg_wfbp": "MG-WFBP", "omgs": "OMGS-SGD", "mergecomp": "MergeComp"}


def of(strategy: str) -> str:
    return PUBLISHED.get(strategy, strategy)
