# SPDX-License-Identifier: Apache-2.0
"""Makes the README's chart and answer from the stored launches of `papers_real`. Those of a real GPU lead."""

import json
from pathlib import Path
from typing import NamedTuple

import papers_ranking
import stored_launches
from figure_runs import Json, RunRejected
from markdown_text import wrapped
from mergewise_report import units

ON_GPU = stored_launches.Study(config="papers_real", directory="h200")
CHART_OF_CPUS = "docs/images/ranking.png"
CHART_OF_GPU = "docs/images/ranking-gpu.png"
_CHART = ".opening figure"


class Leading(NamedTuple):
    results: list[Json]
    chart: str
    conditions: str


def store_gpu_launches(directory: Path, root: Path) -> None:
    """Keeps every launch of `papers_real` on a GPU below `directory`, whatever it shows."""
    found = [json.loads(file.read_text()) for file in sorted(directory.rglob("result.json"))]
    results = [own for own in found if own["name"] == ON_GPU.config and "gpu" in own["environment"]]
    if not results:
        raise RunRejected(f"{directory} has no result.json of `mergewise run papers_real --device cuda`")
    if any(own["environment"]["gpu"].get("virtual_clock") for own in results):
        raise RunRejected(f"{directory} has the times of an emulated GPU, expected those of a real one")
    stored_launches.store(ON_GPU, list(map(stored_launches.publishable, results)), root)


def _on_gpu(results: list[Json]) -> Leading:
    gpu = results[0]["environment"]["gpu"]["name"]
    ranks = results[0]["cases"][0]["running_ranks"]
    if ranks == 1:
        setup = f"one {gpu}, with cuBLAS, cuDNN and top-k. The network to a second rank is modeled, at a rate at which"
    else:
        setup = f"{ranks} ranks of {gpu}, with cuBLAS, cuDNN, top-k and NCCL. The network is slowed until"
    return Leading(
        results=results,
        chart=CHART_OF_GPU,
        conditions=f"The chart shows {units.plural(len(results), 'launch', 'launches')} of "
        f"[`mergewise run papers_real --device cuda`](docs/papers.md) on {setup} communication takes as long as the "
        "backward pass, which is where buckets matter most. [See what has been tested](docs/validation.md).",
    )


def _on_cpus(results: list[Json]) -> Leading:
    return Leading(
        results=results,
        chart=CHART_OF_CPUS,
        conditions=f"The chart shows {len(results)} launches of "
        "[`mergewise run papers_real`](docs/papers.md#the-results) on two CPU ranks, with real matrix multiplications, "
        "top-k and Gloo. The network is slowed until communication takes as long as the backward pass, which is where "
        "buckets matter most. No GPU has run this release yet: [see what has been tested](docs/validation.md).",
    )


def leading(root: Path) -> Leading:
    on_gpu = stored_launches.load(ON_GPU, root)
    trusted = [own for own in on_gpu if own["complete"] and own["trust"]["level"] == "trusted"]
    return _on_gpu(trusted) if trusted else _on_cpus(stored_launches.load(papers_ranking.STUDY, root))


def answer(program: Path, root: Path) -> str:
    """The bold sentences are those of the verdict, so they claim what the launches' own report claims."""
    lead = leading(root)
    sentences = " ".join(stored_launches.pooled_verdict(program, lead.results)["answer"]["sentences"])
    picture = f"![Step time and hidden communication of each strategy on four models]({lead.chart})"
    return "\n\n".join((picture, wrapped(f"**{sentences}**"), wrapped(lead.conditions)))


def draw(program: Path, root: Path) -> None:
    """The manual keeps the CPUs' chart, also if a GPU's leads the README."""
    lead = leading(root)
    charts = {CHART_OF_CPUS: stored_launches.load(papers_ranking.STUDY, root), lead.chart: lead.results}
    for chart, results in charts.items():
        stored_launches.draw(papers_ranking.STUDY, program, results, _CHART, root / chart)
