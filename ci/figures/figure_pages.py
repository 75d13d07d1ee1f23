# SPDX-License-Identifier: Apache-2.0
"""The writing step of ci/figures.sh. No sentence here depends on which way a measurement falls."""

import json
from pathlib import Path
from statistics import median

import cluster_tables
from figure_runs import Json, RunRejected, check_undisturbed
from markdown_text import table, wrapped
from mergewise_report import units
from tutorial_page import with_outputs

MEASURING_STEPS = ("demo", "tutorial", "compressors", "ddp", "step_times", "time_to_loss", "predictions")
ISA_NAMES = {"baseline": "baseline instructions", "avx2": "AVX2", "avx512": "AVX-512"}
SIMULATED = ("mg_wfbp", "ddp", "wfbp", "single")
# The table of kernels has one row for each compressor. These variants, as compressor and state, are left out.
UNLISTED = {("fp16", "residual"), ("qsgd", "residual"), ("terngrad", "residual"), ("topk", "none")}


def write(out: Path, root: Path) -> None:
    records = [_read(out, step) for step in MEASURING_STEPS]
    demo, tutorial, compressors, ddp, step_times, time_to_loss, predictions = records
    machine, result = demo["machine"], demo["result"]
    if any(record["machine"] != machine for record in records):
        raise RunRejected(f"the measurements in {out} come from different machines: run all steps again")
    check_undisturbed(result)
    compression = cluster_tables.headline(step_times["clusters"], time_to_loss)
    pages = {
        "README.md": _filled(root / "README.md", {"headline": _headline(demo, compression)}),
        "docs/results.md": _filled(root / "docs/results.md", {
            "machine": wrapped(f"All timings come from one idle machine: {_machine(machine)}, with PyTorch "
                               f"{compressors['compressors']['torch']}."),
            "measured": _measured(result),
            "simulated": _simulated(demo["simulated"]),
            "compressors": _compressors(compressors["compressors"]),
            "blocks": _blocks(compressors["blocks"]),
            "top-k": _top_k(compressors["top_k"]),
            "ddp": cluster_tables.real_ddp(ddp),
            "step times": cluster_tables.step_times(step_times["clusters"]),
            "losses": cluster_tables.losses(time_to_loss),
            "diagnosed": cluster_tables.diagnosed(predictions),
            "replayed": cluster_tables.replayed(predictions),
        }),
    }
    try:
        outputs = {command: printed.replace(f"{root}/", "")
                   for command, printed in {**demo["outputs"], **tutorial["outputs"]}.items()}
        pages["docs/tutorial.md"] = with_outputs((root / "docs/tutorial.md").read_text(), outputs)
    except KeyError as error:
        raise RunRejected(f"the tutorial's command {error} was not run: repeat the step `tutorial`") from error
    for name, text in pages.items():
        (root / name).write_text(text, encoding="utf-8")
    print(f"figures: wrote {', '.join(pages)}")


def _read(out: Path, step: str) -> Json:
    if not (out / f"{step}.json").is_file():
        raise RunRejected(f"there is no undisturbed measurement of the step `{step}` in {out}: run that step first")
    return dict(json.loads((out / f"{step}.json").read_text()))


def _filled(page: Path, blocks: dict[str, str]) -> str:
    text = page.read_text(encoding="utf-8")
    for name, block in blocks.items():
        before, begin, rest = text.partition(f"<!-- ci/figures.sh: {name} -->\n")
        _, end, after = rest.partition("<!-- end -->\n")
        if not end:
            raise RunRejected(f"{page} has lost the markers around its generated part '{name}': restore them")
        # No-break spaces have kept each number on the line of its unit.
        text = f"{before}{begin}\n{block.replace(units.NBSP, ' ')}\n\n{end}{after}"
    return text


def _ms(nanoseconds: float) -> str:
    """With the digits of the report's bars, like the percentages."""
    return f"{units.number(nanoseconds / 1e6, 4)}{units.NBSP}ms"


def _relative(time: float, optimal: float) -> str:
    return str(units.percent(time / optimal - 1, signed=True))


def _machine(machine: Json) -> str:
    kind = "virtual core" if machine["virtual"] else "core"
    return f"{machine['cpu']}, {units.plural(machine['cores'], kind)}, {ISA_NAMES[machine['isa']]}"


def _setup(result: Json) -> str:
    case = result["cases"][0]
    link = case["link"]
    return (f"`{case['workload']['name']}` on {case['ranks']} ranks, over an emulated link of {link['gbps']:g}"
            f"{units.NBSP}Gbit/s with {link['a_us'] / 1000:g}{units.NBSP}ms of latency")


def _dense_cases(result: Json) -> list[Json]:
    return [case for case in result["cases"] if case["compressor"] == "none"]


def _medians(result: Json) -> dict[str, float]:
    return {case["strategy"]: case["summary"]["median_ns"] for case in _dense_cases(result)}


def _measured(result: Json) -> str:
    medians = _medians(result)
    rows = [[f"`{case['strategy']}`", str(len(case["plan"]["groups"])), _ms(medians[case["strategy"]]),
             _relative(medians[case["strategy"]], medians["optimal"]), str(case["summary"]["count"]),
             units.percent(case["prediction_error"], signed=True),
             f"{case['link']['overran']} of {case['link']['collectives']}"]
            for case in sorted(_dense_cases(result), key=lambda case: medians[case["strategy"]])]
    head = ["strategy", "buckets", "median iteration", "relative to `optimal`", "samples", "prediction error",
            "slower than the link"]
    batch = result["cases"][0]["workload"]["batch"]
    return wrapped(f"The run measured {_setup(result)}. The batch size is {batch}.") + "\n\n" + table(head, rows)


def _predictions(simulated: Json) -> dict[tuple[str, int], dict[str, float]]:
    times: dict[tuple[str, int], dict[str, float]] = {}
    for case in simulated["cases"]:
        model = case["workload"]["name"].split()[0]  # The name goes on with the sequence length.
        times.setdefault((model, case["ranks"]), {})[case["strategy"]] = case["predicted_ns"]
    return times


def _simulated(simulated: Json) -> str:
    rows = [[f"`{model}`", str(ranks), _ms(times["optimal"]),
             *(_relative(times[strategy], times["optimal"]) for strategy in SIMULATED)]
            for (model, ranks), times in _predictions(simulated).items()]
    return table(["model", "ranks", "`optimal`", *(f"`{strategy}`" for strategy in SIMULATED)], rows)


def _compressors(measured: Json) -> str:
    rows = measured["rows"]
    triad = median(row["one_thread"]["bytes_per_second"] / row["one_thread"]["of_triad"] for row in rows)
    cells: dict[str, list[str]] = {}
    for row in rows:
        if (row["compressor"], row["memory"]) not in UNLISTED and row["density"] in (None, 0.01):
            one = row["one_thread"]
            cells.setdefault(f"`{row['compressor']}`", []).extend(
                [f"{one['real_time']:.1f} ({one['of_triad']:.2f})", f"{row['torch_ms']:.0f}"])
    head = ["compressor", "compress, ms (share of bandwidth)", "plain PyTorch, ms",
            "decompress, ms (share of bandwidth)", "plain PyTorch, ms"]
    return (table(head, ([name, *figures] for name, figures in cells.items())) + "\n\n" +
            wrapped(f"Each figure is from a single run, so it is approximate. The median memory bandwidth was "
                    f"{triad / 1e9:.1f} GB/s."))


def _blocks(benchmarks: list[Json]) -> str:
    cells = {tuple(row["name"].split("/")[:2]): f"{row['real_time']:.1f} ({row['of_triad']:.2f})" for row in benchmarks}
    stages = ("encode", "reduce", "decode")
    return table(["ms (share of bandwidth)", *stages],
                 ([f"`{name}`", *(cells[name, stage] for stage in stages)] for name in ("int8", "int4")))


def _top_k_figures(top_k: Json, method: str) -> tuple[str, str]:
    time = median(top_k[f"{method}_ms"])
    return f"{units.number(time)}{units.NBSP}ms", units.number(time / median(top_k["top_k_ms"]), 2)


def _top_k(top_k: Json) -> str:
    names = {"top_k": f"Mergewise, {ISA_NAMES[top_k['isa']]}",
             "nth_element": "`std::nth_element` on a copy of the magnitudes",
             "torch": "`torch.topk(x.abs(), k)`"}
    return table(["method", f"median of {len(top_k['top_k_ms'])} rounds", "times as long as Mergewise"],
                  ([name, *_top_k_figures(top_k, method)] for method, name in names.items()))


def _headline(demo: Json, compression: str) -> str:
    medians, predictions = _medians(demo["result"]), _predictions(demo["simulated"])
    gap = {strategy: _relative(time, medians["optimal"]) for strategy, time in medians.items()}
    ranks = sorted(count for _, count in predictions)

    def span(strategy: str, model: str) -> str:
        ratios = [times[strategy] / times["optimal"] for (name, _), times in predictions.items() if name == model]
        return " to ".join(dict.fromkeys(_relative(ratio, 1) for ratio in (min(ratios), max(ratios))))

    bullets = [
        f"**Measured gap to the optimum.** The demo runs {_setup(demo['result'])}. An iteration takes "
        f"{_ms(medians['optimal'])} with the optimal buckets. The gap to that time is {gap['ddp']} for DDP's default, "
        f"{gap['mg_wfbp']} for MG-WFBP, and {gap['single']} for a single bucket.",
        f"**Simulated gap to the optimum.** On 10{units.NBSP}Gbit/s Ethernet with {ranks[0]} to {ranks[-1]} ranks, "
        f"DDP's gap is {span('ddp', 'resnet50')} for ResNet-50 and {span('ddp', 'bert_base')} for BERT-base.",
        compression,
    ]
    return "\n".join([*(wrapped(f"- {bullet}", "  ") for bullet in bullets), "",
                      wrapped(f"The machine for these figures and the picture: {_machine(demo['machine'])}.")])
