# SPDX-License-Identifier: Apache-2.0
"""Gives the stored verdict of an earlier build today's keys."""

from collections.abc import Sequence
from copy import deepcopy

from mergewise_report.document import Node
from mergewise_report.result_types import Case
from mergewise_report.verdict import Needs


def upgraded(stored: Node, cases: Sequence[Case]) -> Node:
    """Returns a copy."""
    verdict = Node(deepcopy(stored.value), stored.path, stored.file)
    for table in (*verdict.get("rankings").items(), *verdict.get("scores").items()):
        for row in table["rows"].items():
            if row.get("needs").is_null():
                row.value["needs"] = _derived_needs(row, cases).key
    for cluster in verdict.get("clusters").items():
        if not cluster.get("groups").items():
            cluster.value["groups"] = [{"heading": "", "rows": list(range(len(cluster["rows"].items())))}]
    return verdict


def _derived_needs(row: Node, cases: Sequence[Case]) -> Needs:
    if row["for_ddp"].flag():
        return Needs.DDP
    own = (cases[index.index(len(cases), "cases")] for index in row.get("cases").items() or [row["case"]])
    return max(Needs.OTHER_RUNTIME, *(case.row.needs or Needs.DDP for case in own))
