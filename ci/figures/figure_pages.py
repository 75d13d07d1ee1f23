# SPDX-License-Identifier: Apache-2.0
"""Writes the figures of ci/figures.sh into the pages. Every sentence here must hold whatever was measured."""

import json
import re
from collections.abc import Callable
from functools import partial
from pathlib import Path
from statistics import median
from typing import NamedTuple

import cluster_tables
import demo_files
import front_page
import gpu_clusters
import paper_jobs
import papers_ranking
import real_training
import scaling_figure
import simulated_parts
import standard_scores
import stored_launches
from figure_runs import DEMO, PROGRAM, Json, RunRejected, check_undisturbed
from markdown_text import table, wrapped
from mergewise_report import units
from tutorial_page import steps_of, with_outputs

MEASURING_STEPS = (
    "demo",
    "papers_real",
    "scaling",
    "standard",
    "tutorial",
    "compressors",
    "ddp",
    "step_times",
    "time_to_loss",
    "bucket_accuracy",
    "predictions",
    "real_training",
    "papers",
)
ISA_NAMES = {"baseline": "baseline instructions", "avx2": "AVX2", "avx512": "AVX-512"}
# These parts are the same on every machine, so they name none.
PREDICTED_PARTS = ("not ranked", "latencies")
# All other measured parts are in docs/results.md.
PARTS_ELSEWHERE = {"docs/validation.md": ("diagnosed",), "docs/papers.md": ("bucket accuracy",)}
# The table of kernels has one row for each compressor. These variants, as compressor and state, are left out.
UNLISTED = {("fp16", "residual"), ("qsgd", "residual"), ("terngrad", "residual"), ("topk", "none")}
# The tutorial leaves these lines out.
OMITTED = re.compile(r"(?m)^(Making the report page|Device:|Trace:).*\n|^  slowest tensors.*\n(    .*\n)*")


class LaunchedParts(NamedTuple):
    """The parts that follow from stored launches alone, by page and name."""

    studies: tuple[stored_launches.Study, ...]
    parts: dict[tuple[str, str], Callable[[list[Json]], str]]


def write(out: Path, root: Path) -> None:
    """Rewrites the simulated parts, and those whose step has a record in `out`. The others stay as they are."""
    records = {
        step: json.loads(file.read_text()) for step in MEASURING_STEPS if (file := out / f"{step}.json").is_file()
    }
    results = {}
    usual = re.findall(r"(?m)^Machine: .*", (root / "docs/results.md").read_text(encoding="utf-8"))[0]
    for name, (step, make) in _measured_parts().items():
        if step in records:
            machine = machine_line(records[step])
            is_usual = set(machine.replace(units.NBSP, " ").split(", ")) <= set(usual.split(", "))
            results[name] = make(records[step]) + ("" if is_usual or name in PREDICTED_PARTS else f"\n\n{machine}")
    pages = {
        "docs/tutorial.md": _tutorial(root / "docs/tutorial.md", records),
        "docs/advice.md": _filled(root / "docs/advice.md", {"question": simulated_parts.question(PROGRAM)}),
    }
    if "demo" in records:
        result = records["demo"]["result"]
        check_undisturbed(result)
        pages["docs/sample-report.html"] = demo_files.sample_report(result)
    for page, names in PARTS_ELSEWHERE.items():
        pages[page] = _filled(root / page, {name: results.pop(name) for name in names if name in results})
    pages["docs/results.md"] = _filled(root / "docs/results.md", results)
    for step, launched in launched_parts(PROGRAM).items():
        if step in records:
            pages |= _publish(launched, machine_line(records[step]), pages, out, root)
    for name, text in pages.items():
        (root / name).write_text(text, encoding="utf-8")
    print(f"figures: wrote {', '.join(pages)}")
    if kept := [step for step in MEASURING_STEPS if step not in records]:
        print(f"figures: kept the figures of these steps, which have no measurement in {out}: {' '.join(kept)}")


def _publish(launched: LaunchedParts, machine: str, pages: dict[str, str], out: Path, root: Path) -> dict[str, str]:
    """Stores the launches, and returns the pages that follow from them. `pages` has those already rewritten."""
    launches = {study: stored_launches.measured(study, out) for study in launched.studies}
    results = [result for own in launches.values() for result in own]
    filled = {}
    for (page, name), make in launched.parts.items():
        text = pages.get(page) or (root / page).read_text(encoding="utf-8")
        filled[page] = _with_blocks(text, {name: f"{make(results)}\n\n{machine}"}, page)
    if papers_ranking.STUDY in launches:
        filled[papers_ranking.SAMPLE_REPORT] = stored_launches.report_page(papers_ranking.STUDY, PROGRAM, results)
    for study, own in launches.items():
        stored_launches.store(study, own, root)
    return filled


def write_front_page(root: Path) -> None:
    page = root / "README.md"
    page.write_text(_filled(page, {"answer": front_page.answer(PROGRAM, root)}), encoding="utf-8")


def write_gpu_clusters(root: Path) -> None:
    """These simulations take too long to repeat at every `write`."""
    page = root / "docs/results.md"
    scores = gpu_clusters.all_entries(gpu_clusters.predict(PROGRAM))
    page.write_text(_filled(page, {"GPU clusters": scores}), encoding="utf-8")


def launched_parts(program: Path) -> dict[str, LaunchedParts]:
    return {
        "papers_real": LaunchedParts(
            studies=(papers_ranking.STUDY,),
            parts={("docs/papers.md", "papers_real"): partial(papers_ranking.scores_table, program)},
        ),
        "scaling": LaunchedParts(
            studies=(scaling_figure.STUDY,),
            parts={("docs/scaling.md", "scaling"): partial(scaling_figure.caption, program)},
        ),
        "standard": LaunchedParts(
            studies=(standard_scores.STUDY,),
            parts={("docs/results.md", "standard"): partial(standard_scores.scores_table, program)},
        ),
        "papers": LaunchedParts(
            studies=paper_jobs.STUDIES, parts={("docs/papers.md", "papers"): paper_jobs.all_speed_ups}
        ),
    }


def _measured_parts() -> dict[str, tuple[str, Callable[[Json], str]]]:
    """Each part of a page is made from the record of one step, so none mixes machines."""
    return {
        "not ranked": ("standard", standard_scores.not_ranked),
        "latencies": ("standard", standard_scores.by_latency),
        "real training": ("real_training", real_training.kept_gains),
        "compressors": ("compressors", lambda record: _compressors(record["compressors"])),
        "top-k": ("compressors", lambda record: _top_k(record["top_k"])),
        "ddp": ("ddp", cluster_tables.real_ddp),
        "step times": ("step_times", lambda record: cluster_tables.step_times(record["clusters"])),
        "losses": ("time_to_loss", cluster_tables.losses),
        "bucket accuracy": ("bucket_accuracy", lambda record: record["table"].strip()),
        "diagnosed": ("predictions", cluster_tables.diagnosed),
    }


def _tutorial(page: Path, records: Json) -> str:
    outputs = {
        command: demo_files.with_short_paths(OMITTED.sub("", printed).replace("\n\n\n", "\n\n"))
        for record in records.values()
        for command, printed in record.get("outputs", {}).items()
    }
    text = page.read_text(encoding="utf-8")
    if "tutorial" in records and (missing := {step.command for step in steps_of(text)} - {DEMO, *outputs}):
        raise RunRejected(f"the tutorial's command {min(missing)!r} was not run: repeat the step `tutorial`")
    return with_outputs(text, outputs)


def _filled(page: Path, blocks: dict[str, str]) -> str:
    return _with_blocks(page.read_text(encoding="utf-8"), blocks, page.name)


def _with_blocks(text: str, blocks: dict[str, str], page: str) -> str:
    for name, block in blocks.items():
        before, begin, rest = text.partition(f"<!-- ci/figures.sh: {name} -->\n")
        _, end, after = rest.partition("<!-- end -->\n")
        if not end:
            raise RunRejected(f"{page} has lost the markers around its generated part '{name}': restore them")
        # The no-break spaces were needed only to keep each number next to its unit while the text was wrapped.
        text = f"{before}{begin}\n{block.replace(units.NBSP, ' ')}\n\n{end}{after}"
    return text


def machine_line(record: Json) -> str:
    machine = record["machine"]
    cores = units.plural(machine["cores"], "virtual core" if machine["virtual"] else "core")
    isa = f", {ISA_NAMES[machine['isa']]}" if "isa" in machine else ""
    return f"Machine: {machine['cpu']}, {cores}{isa}, {'next to other work' if record.get('busy') else 'idle'}."


def _compressors(measured: Json) -> str:
    rows = measured["rows"]
    triad = median(row["one_thread"]["bytes_per_second"] / row["one_thread"]["of_triad"] for row in rows)
    cells: dict[str, list[str]] = {}
    for row in rows:
        if (row["compressor"], row["memory"]) not in UNLISTED and row["density"] in (None, 0.01):
            timing = row["one_thread"]
            cells.setdefault(f"`{row['compressor']}`", []).extend(
                [f"{timing['real_time']:.1f} ({timing['of_triad']:.2f})", f"{row['torch_ms']:.0f}"]
            )
    head = [
        "compressor",
        "compress, ms (share of bandwidth)",
        "plain PyTorch, ms",
        "decompress, ms (share of bandwidth)",
        "plain PyTorch, ms",
    ]
    return (
        table(head, ([name, *figures] for name, figures in cells.items()))
        + "\n\n"
        + wrapped(
            f"Each figure is from a single run, so it is approximate. The median memory bandwidth was "
            f"{triad / 1e9:.1f} GB/s. PyTorch is {measured['torch']}."
        )
    )


def _top_k_figures(top_k: Json, method: str) -> tuple[str, str]:
    time = median(top_k[f"{method}_ms"])
    return f"{units.number(time)}{units.NBSP}ms", units.number(time / median(top_k["top_k_ms"]), 2)


def _top_k(top_k: Json) -> str:
    names = {
        "top_k": f"Mergewise, {ISA_NAMES[top_k['isa']]}",
        "nth_element": "`std::nth_element` on a copy of the magnitudes",
        "torch": "`torch.topk(x.abs(), k)`",
    }
    return table(
        ["method", f"median of {len(top_k['top_k_ms'])} rounds", "times as long as Mergewise"],
        ([name, *_top_k_figures(top_k, method)] for method, name in names.items()),
    )
