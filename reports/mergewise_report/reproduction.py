# SPDX-License-Identifier: Apache-2.0
"""The page of the papers reproduced, from what `mergewise reproduce PAPER --out reproduce.json` wrote."""

from mergewise_report.document import Node
from mergewise_report.papers import Claim, Column, Paper, Table
from mergewise_report.rendering import render
from mergewise_report.units import DASH, MINUS

SCHEMA = "mergewise/reproduction/1"
_MOST_DIGITS = 12
_MOST_OPEN_ROWS = 8
_BCAFFE = "github.com/hclhkbu/B-Caffe"
_SOURCES = {
    "ddl_benchmarks_2020.csv": "the table in results/2020-05-29/README.md of github.com/HKBU-HPML/ddl-benchmarks",
    "bcaffe_2018_k80_10gbe.csv": f"the function realdata_speedup in scripts/gmwfbp.py of {_BCAFFE}, and the layer times "
    "for traces/googlenet_k80.json from its logdata/tmp8comm.log",
}


def papers_from(root: Node) -> list[Paper]:
    schema = root["schema"]
    if schema.required_text() != SCHEMA:
        schema.fail(f"is {schema.value!r}, but this page is made from {SCHEMA}")
    return [_paper(node) for node in root["papers"].items()]


def build(papers: list[Paper]) -> str:
    """The whole page as text. Deterministic: the same papers give the same bytes."""
    from mergewise_report.paper_figures import figures  # It needs matplotlib, which errors should not wait for.

    drawn = [figures(paper, f"p{index + 1}") for index, paper in enumerate(papers)]
    return render("reproduction.html.j2", {"source": _source}, papers=papers, drawn=drawn)


def _source(not_run: str) -> str:
    """Where the data come from that a part lacks; "" if that is not known."""
    return next((source for file, source in _SOURCES.items() if file in not_run), "")


def _paper(node: Node) -> Paper:
    return Paper(
        ident=node["id"].required_text(),
        title=node["title"].required_text(),
        source=node["source"].text(),
        assumptions=_texts(node["assumptions"]),
        claims=[_claim(claim) for claim in node["claims"].items()],
        tables=[_table(table) for table in node["tables"].items()],
        not_run=_texts(node["not_run"]),
    )


def _texts(node: Node) -> list[str]:
    return [item.required_text() for item in node.items()]


def _claim(node: Node) -> Claim:
    return Claim(*(node[key].text() for key in ("what", "claimed", "ours", "difference", "cause")),
                 node.get("fitted").text(), node.get("verdict").text())


def _table(node: Node) -> Table:
    rows = [row.items() for row in node["rows"].items()]
    columns = []
    for index, column in enumerate(node["columns"].items()):
        digits = column["digits"].whole() or 0
        if not 0 <= digits <= _MOST_DIGITS:
            column["digits"].fail(f"must be 0 to {_MOST_DIGITS}")
        cells = [row[index].value for row in rows if index < len(row)]
        columns.append(
            Column(
                name=column["name"].required_text(),
                unit=column["unit"].text(),
                digits=digits,
                is_number=bool(cells) and not any(isinstance(cell, str) for cell in cells),
            )
        )
    for row, cells in zip(node["rows"].items(), rows, strict=True):
        if len(cells) != len(columns):
            row.fail(f"has {len(cells)} cells for {len(columns)} columns")
    return Table(
        title=node["title"].required_text(),
        columns=columns,
        rows=[[_cell(cell, column) for cell, column in zip(row, columns, strict=True)] for row in rows],
        notes=_texts(node["notes"]),
        is_long=node["detail"].flag() or len(rows) > _MOST_OPEN_ROWS,
        values=[[cell.value for cell in row] for row in rows],
    )


def _cell(node: Node, column: Column) -> str:
    if isinstance(node.value, str):
        return node.value or DASH
    number = node.number()
    if number is None:
        return DASH
    text = f"{number:.{column.digits}f}"
    negative = text.startswith("-") and float(text) != 0
    return (MINUS if negative else "") + text.lstrip("-")
