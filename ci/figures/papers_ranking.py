# SPDX-License-Identifier: Apache-2.0
"""Measures the configs that compare the papers, keeps their launches in the repository, and makes their tables."""

import gzip
import json
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import launches
from demo_files import report_of, without_this_machine
from figure_runs import PROGRAM, Json, RunRejected, output_of
from markdown_text import table, wrapped
from mergewise_report import units
from mergewise_report.rows import slowdown_remark


class Comparison(NamedTuple):
    config: str
    step: str  # of ci/figures.sh
    page: str
    part: str  # the name of the page's generated part
    compressors: dict[str, str]
    has_real_layers: bool  # Their links are slowed to one ratio for all models.

    @property
    def stored(self) -> str:
        return f"docs/measurements/{self.config}"


REAL = Comparison(
    config="papers_real",
    step="papers_real",
    page="README.md",
    part="papers_real",
    compressors={"none": "Uncompressed", "topk": "Top-k of 1 %"},
    has_real_layers=True,
)
WAITING = Comparison(
    config="papers",
    step="papers_ranking",
    page="docs/papers.md",
    part="papers ranking",
    compressors={"none": "Uncompressed", "topk": "Top-k of 0.1 %", "dgc": "DGC of 1 %"},
    has_real_layers=False,
)
COMPARISONS = (REAL, WAITING)
MODELS = {
    "resnet50": "ResNet-50",
    "inception_v3": "Inception-v3",
    "densenet121": "DenseNet-121",
    "bert_base": "BERT-base",
}
STRATEGIES = {
    "mg_wfbp": "MG-WFBP",
    "omgs": "OMGS-SGD",
    "mergecomp": "MergeComp",
    "tuned": "DDP, tuned",
    "robust": "our `robust`",
    "optimal": "our `optimal`",
    "wfbp": "bucket per tensor",
    "single": "one bucket",
}
SAMPLE_REPORT = "docs/sample-ranking.html"


def measure(comparison: Comparison, out: Path, record: Json) -> None:
    directory = out / comparison.step
    launches.measure([PROGRAM, "run", comparison.config], directory, record)
    for file in sorted(directory.glob("launch-*/result.json")):
        if (trust := json.loads(file.read_text())["trust"])["level"] == "distrusted":
            raise RunRejected(f"{file.parent} was disturbed ({trust['text']}): remove it, and repeat this step")


def measured_launches(comparison: Comparison, out: Path) -> list[Json]:
    """Returns the launches without their timelines, which are most of their size."""
    files = sorted((out / comparison.step).glob("launch-*/result.json"))
    results = [without_this_machine(json.loads(file.read_text())) for file in files]
    for result in results:
        for case in result["cases"]:
            case.update(spans=[], predicted_spans=[])
    return results


def store(comparison: Comparison, results: list[Json], root: Path) -> None:
    (root / comparison.stored).mkdir(parents=True, exist_ok=True)
    for number, result in enumerate(results, 1):
        text = json.dumps(result, separators=(",", ":"))
        # Without a time stamp, the same launch gives the same file.
        (root / comparison.stored / f"launch-{number}.json.gz").write_bytes(gzip.compress(text.encode(), mtime=0))


def stored_launches(comparison: Comparison, root: Path) -> list[Json]:
    files = sorted((root / comparison.stored).glob("launch-*.json.gz"))
    return [json.loads(gzip.decompress(file.read_bytes())) for file in files]


@contextmanager
def _ranked(program: Path, results: list[Json]) -> Iterator[tuple[Path, Json]]:
    """Yields a directory of the launches, and what `rank` concludes from them."""
    with tempfile.TemporaryDirectory() as directory:
        for number, result in enumerate(results, 1):
            launch = Path(directory, f"launch-{number}")
            launch.mkdir()
            (launch / "result.json").write_text(json.dumps(result))
        yield Path(directory), json.loads(output_of(program, "rank", directory, "--json", "--no-report"))["verdict"]


def pooled_verdict(program: Path, results: list[Json]) -> Json:
    with _ranked(program, results) as (_, verdict):
        return verdict


def sample_report(comparison: Comparison, program: Path, results: list[Json]) -> str:
    with _ranked(program, results) as (directory, _):
        return report_of(directory, f"out/{comparison.config}")


def rows_by_model(verdict: Json, cases: list[Json], compressor: str) -> dict[str, dict[str, Json]]:
    """Returns the rows of each model's ranking by strategy. Each also has the figures of its case."""
    return {
        cases[ranking["baseline"]]["workload"]["name"].split()[0]: {
            cases[row["case"]]["strategy"]: verdict["rows"][row["case"]] | row for row in ranking["rows"]
        }
        for ranking in verdict["rankings"]
        if ranking["compressor"].startswith(compressor)
    }


def _signed(change: float) -> str:
    return f"{points:+}" if (points := round(100 * change)) else "0"


def _hidden(row: Json) -> str:
    slower = "\\*" if slowdown_remark(row["hidden"], row["compute_slowdown"]) else ""
    return f"({100 * row['hidden']:.0f}{slower}{'?' if row['hidden_uncertain'] else ''})"


def _change(row: Json) -> str:
    change = row["change"]
    mark = "**" if change["verdict"] in ("faster", "slower") else ""
    return f"{mark}{_signed(change['value'])}{mark} [{_signed(change['low'])},{_signed(change['high'])}]"


def steps_table(comparison: Comparison, program: Path, results: list[Json]) -> str:
    """Pools the launches into a table of strategies by models. The conditions of their links follow it."""
    verdict, rows = pooled_verdict(program, results), []
    for compressor, title in comparison.compressors.items():
        by_model = rows_by_model(verdict, results[0]["cases"], compressor)
        jobs = [by_model[model] for model in MODELS]
        defaults = [job["ddp"] for job in jobs]
        rows.append([f"**{title}:** DDP", *(f"{row['step_ns'] / 1e6:.0f} ms {_hidden(row)}" for row in defaults)])
        rows += [
            [name, *(f"{_change(job[strategy])} {_hidden(job[strategy])}" for job in jobs)]
            for strategy, name in STRATEGIES.items()
            if strategy in jobs[0]
        ]
        alone = (f"*{_signed(row['compute_alone_ns'] / row['step_ns'] - 1)}*" for row in defaults)
        rows.append(["*no communication*", *alone])
        has_own_ratios = not comparison.has_real_layers and compressor == "none"
        if has_own_ratios:
            rows.append(["*ratio*", *(f"*{row['comm_ratio']:.1f}*" for row in defaults)])
    text = table(["change [interval] (hidden), in %", *MODELS.values()], rows)
    return f"{text}\n\n{wrapped(_conditions(verdict, results))}" if comparison.has_real_layers else text


def _conditions(verdict: Json, results: list[Json]) -> str:
    cases = [case for result in results for case in result["cases"]]

    def rates(compressor: str, per_gbit: int) -> str:
        own = [per_gbit * case["workload"]["link_gbps"] for case in cases if case["compressor"].startswith(compressor)]
        return f"{units.number(min(own), 2)} to {units.number(max(own), 2)}{units.NBSP}"

    (batch,) = {case["workload"]["batch"] for case in cases}
    latency_ms = max(case["collective_latency_ns"] for case in cases) / 1e6
    ratios = [row["comm_ratio"] for row in verdict["rows"]]
    slowdown = max(row["compute_slowdown"] for row in verdict["rows"] if row["hidden"])
    return (
        f"The batch is {batch}. The link is slowed to {latency_ms:.1f}{units.NBSP}ms per collective, and to "
        f"{rates('none', 1)}Gbit/s, or {rates('topk', 1000)}Mbit/s with top-k. Sending then takes {min(ratios):.1f} to "
        f"{max(ratios):.1f} times as long as the backward pass. The same cores also do the sending, so compute is up "
        f"to {100 * slowdown:.0f}{units.NBSP}% slower, and slower compute hides more (\\*). A `?` marks a share "
        "that is uncertain by over 5 points."
    )
