# SPDX-License-Identifier: Apache-2.0
"""Measures `mergewise run papers`, keeps its launches in the repository, and makes the README's table from them."""

import gzip
import json
import tempfile
from pathlib import Path

import launches
from demo_files import without_this_machine
from figure_runs import PROGRAM, Json, RunRejected, output_of
from markdown_text import table, wrapped
from mergewise_report import units

STORED = "docs/measurements/papers"
COMPRESSORS = {"none": "none", "topk": "top-k, 0.1 %", "dgc": "DGC, 1 %"}
MODELS = {
    "resnet50": "ResNet-50",
    "inception_v3": "Inception-v3",
    "densenet121": "DenseNet-121",
    "bert_base": "BERT-base",
}
STRATEGIES = {
    "wfbp": "one bucket per tensor",
    "single": "one bucket for all",
    "ddp": "DDP's default",
    "mg_wfbp": "**MG-WFBP**",
    "omgs": "**OMGS-SGD**",
    "mergecomp": "**MergeComp**",
    "optimal": "best predicted buckets",
}


def measure(out: Path, record: Json) -> None:
    directory = out / "papers_ranking"
    launches.measure([PROGRAM, "run", "papers"], directory, record)
    for file in sorted(directory.glob("launch-*/result.json")):
        if (trust := json.loads(file.read_text())["trust"])["level"] == "distrusted":
            raise RunRejected(f"{file.parent} was disturbed ({trust['text']}): remove it, and repeat this step")


def measured_launches(out: Path) -> list[Json]:
    """Returns the launches without their timelines, which are most of their size."""
    files = sorted((out / "papers_ranking").glob("launch-*/result.json"))
    results = [without_this_machine(json.loads(file.read_text())) for file in files]
    for result in results:
        for case in result["cases"]:
            case.update(spans=[], predicted_spans=[])
    return results


def store(results: list[Json], root: Path) -> None:
    (root / STORED).mkdir(parents=True, exist_ok=True)
    for number, result in enumerate(results, 1):
        text = json.dumps(result, separators=(",", ":"))
        # Without a time stamp, the same launch gives the same file.
        (root / STORED / f"launch-{number}.json.gz").write_bytes(gzip.compress(text.encode(), mtime=0))


def stored_launches(root: Path) -> list[Json]:
    return [json.loads(gzip.decompress(file.read_bytes())) for file in sorted((root / STORED).glob("launch-*.json.gz"))]


def _pooled_verdict(program: Path, results: list[Json]) -> Json:
    with tempfile.TemporaryDirectory() as directory:
        for number, result in enumerate(results, 1):
            launch = Path(directory, f"launch-{number}")
            launch.mkdir()
            (launch / "result.json").write_text(json.dumps(result))
        return dict(json.loads(output_of(program, "rank", directory, "--json", "--no-report"))["verdict"])


def steps_table(program: Path, results: list[Json]) -> str:
    """Pools the launches into a table of strategies by models, and says how much they differ."""
    verdict = _pooled_verdict(program, results)
    cells: dict[tuple[str, str], dict[str, str]] = {}
    for ranking in verdict["rankings"]:
        compressor = next(name for key, name in COMPRESSORS.items() if ranking["compressor"].startswith(key))
        for ranked in ranking["rows"]:
            case, row = results[0]["cases"][ranked["case"]], verdict["rows"][ranked["case"]]
            own = cells.setdefault((compressor, case["strategy"]), {})
            own[case["workload"]["name"].split()[0]] = f"{ranked['step_ns'] / 1e6:.0f} ms, {100 * row['hidden']:.0f} %"
    rows = [
        [compressor, name, *(cells[compressor, strategy][model] for model in MODELS)]
        for compressor in COMPRESSORS.values()
        for strategy, name in STRATEGIES.items()
        if (compressor, strategy) in cells
    ]
    return table(["compression", "strategy", *MODELS.values()], rows) + "\n\n" + wrapped(_spread(results))


def _spread(results: list[Json]) -> str:
    by_launch = ([case["summary"]["median_ns"] for case in result["cases"]] for result in results)
    largest = max(max(steps) / min(steps) - 1 for steps in zip(*by_launch, strict=True))
    return f"A step time differs between the {len(results)} runs by at most {units.percent(largest)}."
