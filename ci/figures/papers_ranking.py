# SPDX-License-Identifier: Apache-2.0
"""Measures the configs that compare the papers, keeps their launches in the repository, and makes their tables."""

import gzip
import json
import tempfile
from pathlib import Path
from statistics import median
from typing import NamedTuple

import launches
from demo_files import without_this_machine
from figure_runs import PROGRAM, Json, RunRejected, output_of
from markdown_text import table, wrapped
from mergewise_report import units


class Comparison(NamedTuple):
    config: str
    step: str  # of ci/figures.sh
    page: str
    part: str  # the name of the page's generated part
    compressors: dict[str, str]

    @property
    def stored(self) -> str:
        return f"docs/measurements/{self.config}"


REAL = Comparison(
    config="papers_real",
    step="papers_real",
    page="README.md",
    part="papers_real",
    compressors={"none": "No compression", "topk": "Top-k, 1 %"},
)
WAITING = Comparison(
    config="papers",
    step="papers_ranking",
    page="docs/papers.md",
    part="papers ranking",
    compressors={"none": "No compression", "topk": "Top-k, 0.1 %", "dgc": "DGC, 1 %"},
)
COMPARISONS = (REAL, WAITING)
MODELS = {
    "resnet50": "ResNet-50",
    "inception_v3": "Inception-v3",
    "densenet121": "DenseNet-121",
    "bert_base": "BERT-base",
}
STRATEGIES = {
    "ddp": "DDP's default",
    "wfbp": "one bucket per tensor",
    "single": "one bucket for all",
    "mg_wfbp": "**MG-WFBP**",
    "omgs": "**OMGS-SGD**",
    "mergecomp": "**MergeComp**",
    "optimal": "best predicted buckets",
}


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


def _pooled_verdict(program: Path, results: list[Json]) -> Json:
    with tempfile.TemporaryDirectory() as directory:
        for number, result in enumerate(results, 1):
            launch = Path(directory, f"launch-{number}")
            launch.mkdir()
            (launch / "result.json").write_text(json.dumps(result))
        return dict(json.loads(output_of(program, "rank", directory, "--json", "--no-report"))["verdict"])


def _model_of(case: Json) -> str:
    return str(case["workload"]["name"].split()[0])


def _ratios(results: list[Json]) -> list[str]:
    """Returns the cells with the ratio of each model's uncompressed job."""
    dense = [case for result in results for case in result["cases"] if case["compressor"] == "none"]
    ratios = (median(case["workload"]["comm_ratio"] for case in dense if _model_of(case) == model) for model in MODELS)
    return [f"*{ratio:.1f}*" for ratio in ratios]


def _cells(ranking: Json, verdict: Json, cases: list[Json]) -> dict[str, str]:
    """Returns a cell for each strategy of one job: DDP's step, or the change against it."""
    rows = {cases[row["case"]]["strategy"]: row for row in ranking["rows"]}
    cells = {}
    for strategy, row in rows.items():
        change = round(100 * (row["step_ns"] / rows["ddp"]["step_ns"] - 1))
        step = f"{row['step_ns'] / 1e6:.0f} ms" if strategy == "ddp" else f"{change:+} %".replace("+0 ", "0 ")
        cells[strategy] = f"{step} ({100 * verdict['rows'][row['case']]['hidden']:.0f} %)"
    return cells


def steps_table(comparison: Comparison, program: Path, results: list[Json]) -> str:
    """Pools the launches into a table of strategies by models, and says how much they differ."""
    verdict, cases = _pooled_verdict(program, results), results[0]["cases"]
    rows = [["", "*ratio*", *_ratios(results)]]
    for compressor, title in comparison.compressors.items():
        jobs = {
            _model_of(cases[ranking["rows"][0]["case"]]): _cells(ranking, verdict, cases)
            for ranking in verdict["rankings"]
            if ranking["compressor"].startswith(compressor)
        }
        for strategy, name in STRATEGIES.items():
            if strategy in jobs["resnet50"]:
                rows.append([title if strategy == "ddp" else "", name, *(jobs[model][strategy] for model in MODELS)])
    return table(["", "step (hidden)", *MODELS.values()], rows) + "\n\n" + wrapped(_spread(results))


def _spread(results: list[Json]) -> str:
    by_case = list(zip(*(result["cases"] for result in results), strict=True))
    steps = [[case["summary"]["median_ns"] for case in own] for own in by_case]
    shares = [[case["breakdown"]["hidden_ns"] / case["breakdown"]["busy_ns"] for case in own] for own in by_case]
    of_steps = max(max(own) / min(own) - 1 for own in steps)
    of_shares = max(max(own) - min(own) for own in shares)
    return (
        f"Between the {len(results)} runs, a step time differs by at most {units.percent(of_steps)}, and a hidden "
        f"share by at most {100 * of_shares:.0f} points."
    )
