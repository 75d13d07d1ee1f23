# SPDX-License-Identifier: Apache-2.0
"""Describes each bucketing strategy in one phrase, for the legends and rankings of a report."""

from collections.abc import Collection
from dataclasses import replace

from mergewise_report.results import Case, Result

PAPERS = ("mg_wfbp", "omgs", "mergecomp")  # Mergewise compares these three.
_PUBLISHED = {"wfbp": "WFBP", "mg_wfbp": "MG-WFBP", "omgs": "OMGS-SGD", "mergecomp": "MergeComp", "dear": "DeAR"}
_READABLE = _PUBLISHED | {
    "single": "one bucket",
    "ddp": "DDP",
    "tuned": "DDP (tuned)",
    "horovod": "Horovod",
    "bytescheduler": "ByteScheduler",
    "deferred_gather": "deferred gather",
    "megatron": "Megatron-LM",
    "deepspeed": "DeepSpeed",
    "xla": "XLA",
    "fsdp": "FSDP",
}
DESCRIPTIONS = {
    "wfbp": "one collective per tensor, no bucketing",
    "single": "one bucket, sent after the backward pass",
    "ddp": "PyTorch DDP's buckets, filled up to a size cap",
    "horovod": "Horovod's tensor fusion of whatever is ready in each cycle",
    "mg_wfbp": "merges while waiting costs less than a latency",
    "omgs": "like mg_wfbp, but also counts the compression time",
    "mergecomp": "a few buckets, chosen by their predicted step times",
    "dear": "reduce-scatter in the backward pass, all-gather in the next forward pass",
    "bytescheduler": "tensors split into chunks and sent by priority",
    "tuned": "DDP's buckets with the best single size cap",
    "optimal": "the best contiguous buckets under the performance model",
    "robust": "within 1 % of the optimum, and tolerant of wrong costs",
    "priority": "buckets in a fixed order, some deferred into the next forward pass",
    "deferred_gather": "some all-gathers deferred into the next forward pass",
    "plan": "the buckets of your own plan file",
    "megatron": "Megatron-LM's buckets of 40 million elements or more by default",
    "deepspeed": "DeepSpeed's ZeRO-2, with buckets of up to 500 million elements by default",
    "xla": "XLA's all-reduce combiner, up to 30 MiB by default",
    "saturation": "PyTorch's compiler rule: buckets in which latency is a tenth of the time",
    "fsdp": "sharded parameters, with one bucket per block by default",
}


def phrase(case: Case, result: Result) -> str:
    """Says how the case's strategy chose its buckets in this result."""
    if case.row.replaces_built_in:
        return "your own command, and not the built-in strategy of this name"
    if case.strategy == "megatron" and case.options.get("distributed_optimizer") == "true":
        return "Megatron-LM's distributed optimizer, with overlapped all-gathers"
    if case.strategy == "mergecomp" and result.repeats:
        return "a few buckets, as the repeated run chose them"
    if case.strategy == "mergecomp" and (case.probes or "search_cut_short" in case.flags):
        return "a few buckets, found by timing candidate plans"
    return DESCRIPTIONS.get(case.strategy, "")


def published_name(case: Case) -> str:
    """Returns the name under which the case's strategy was published, or ""."""
    return "" if case.row.replaces_built_in else _PUBLISHED.get(case.strategy, "")


def readable(name: str) -> str:
    """Returns a name that begins with a strategy's id as a paper would print it."""
    strategy, space, options = name.partition(" ")
    return _READABLE.get(strategy, strategy) + space + options


def readable_name(name: str, case: Case) -> str:
    return name if case.row.replaces_built_in else readable(name)


def baseline_name(case: Case, compressor: str) -> str:
    """Names the case that --baseline took for cases with `compressor`, with its own if that is another."""
    name = readable_name(case.name, case)
    return name if case.compressor == compressor else f"{name} {compression_of(case)}"


def compression_of(case: Case) -> str:
    return "without compression" if case.compressor == "none" else f"with {case.compressor}"


def with_readable_names(result: Result) -> Result:
    """Returns the result with the labels that a paper would print."""

    def renamed(case: Case) -> Case:
        return replace(case, row=replace(case.row, label=readable_name(case.row.label, case)))

    return replace(result, cases=tuple(map(renamed, result.cases)))


def of_case(case: Case, result: Result) -> str:
    """Returns the phrase with the paper's name of the strategy."""
    return phrase(case, result) + (f" ({name})" if (name := published_name(case)) else "")


def explained(result: Result, named: Collection[str] = ()) -> list[tuple[str, str]]:
    """Returns (name, description) for each known strategy. `named` are the papers' names that the page already has."""
    phrases: dict[str, str] = {}
    for case in result.cases:
        name = case.name if case.is_default else case.strategy
        is_unplanned = not case.row.buckets
        text = phrase(case, result) if published_name(case) in named else of_case(case, result)
        if text and not (is_unplanned and name in phrases):
            phrases[name] = text
    return list(phrases.items())
