# SPDX-License-Identifier: Apache-2.0
"""Makes the rows of a result that stores none, by the rules of bench/verdict/rows.cpp."""

from collections.abc import Hashable, Iterable, Sequence
from dataclasses import replace
from statistics import fmean, geometric_mean
from typing import Any, TypeVar

from mergewise_report import metrics
from mergewise_report.options import MEBIBYTE, differing, label_of, short_mebibytes
from mergewise_report.result_types import Case
from mergewise_report.rows import CaseRow
from mergewise_report.units import ratio
from mergewise_report.verdict import Needs

T = TypeVar("T")
_RATIO_TOLERANCE = 0.1
_STATUSES = ("ok", "partial", "skipped", "failed")  # Each is worse than the one before.

# With the default cap, "auto" means a first cap of 1 MiB.
_DDP_DEFAULTS: dict[str, tuple[object, ...]] = {
    "cap_bytes": (25 * MEBIBYTE,),
    "first_cap_bytes": ("auto", MEBIBYTE),
    "unit": ("tensor",),
    "caps": ("none",),
    "find_unused_parameters": ("false", False),
}
_SPARSIFIERS = ("topk", "dgc", "randk")
_DEFAULT_DENSITY = 0.001
# Users' commands may have these names. Unlike the strategies, they have no options.
_SHARED_NAMES = ("priority", "deferred_gather")


def derived_rows(launches: Sequence[Sequence[Case]], simulated: bool) -> tuple[CaseRow, ...]:
    """All launches have the same cases."""
    namesakes: dict[Hashable, list[Case]] = {}
    compressors: dict[str, dict[str, dict[str, Any]]] = {}
    for case in launches[0]:
        namesakes.setdefault((metrics.job_of(case), case.compressor, case.strategy), []).append(case)
        if case.compression:
            compressors.setdefault(case.compressor_id, {})[case.compressor] = case.compression.options
    rows = []
    for same in zip(*launches, strict=True):
        case, row = same[0], _unlabeled(same, simulated)
        swept = _swept(case, namesakes[metrics.job_of(case), case.compressor, case.strategy])
        is_command = case.strategy.lower().replace("-", "_") in _SHARED_NAMES and not case.options
        kin = compressors.get(case.compressor_id, {})
        label = label_of(case.strategy + " (command)" * is_command, swept) + " (extended)" * _is_extended(case)
        rows.append(
            replace(
                row,
                label=label,
                is_default=_is_default(case),
                replaces_built_in=is_command,
                swept=swept | differing(kin.get(case.compressor, {}), kin.values()),
            )
        )
    return completed_rows(rows, launches, simulated)


def completed_rows(rows: Sequence[CaseRow], launches: Sequence[Sequence[Case]], simulated: bool) -> tuple[CaseRow, ...]:
    """Adds what the rows of earlier builds lack. These do not record which of their options are defaults."""
    completed = []
    for row, same in zip(rows, zip(*launches, strict=True), strict=True):
        case = same[0]
        options = {} if row.is_default else _as_in_pytorch(case)
        beyond = (options.keys() & (case.named_options or {}).keys()) - {*row.swept, "param_dtype"}
        has_default_density = case.compressor.partition(" ")[0] in _SPARSIFIERS and "density=" not in case.compressor
        completed.append(
            replace(
                row,
                beyond_label={key: options[key] for key in sorted(beyond)},
                default_density=_DEFAULT_DENSITY if has_default_density else None,
                compute_alone_ns=_mean([own.compute_alone_ns for own in same]),
                comm_ratio=_mean([own.workload.comm_ratio for own in same]),
                compute_slowdown=_mean([_slowdown(own, simulated) for own in same]),
            )
        )
    return tuple(completed)


def _is_default(case: Case) -> bool:
    # A model that needs find_unused_parameters has it without anybody naming it.
    implied = set() if case.named_options is None else {"find_unused_parameters"} - case.named_options.keys()
    return case.strategy == "ddp" and all(
        own in _DDP_DEFAULTS.get(key, ()) or key in implied for key, own in case.options.items()
    )


def _is_extended(case: Case) -> bool:
    if case.strategy == "mg_wfbp":
        return case.options.get("min_elements") == "tuned"
    return case.strategy == "mergecomp" and case.options.get("max_groups", 2) not in (1, 2)


def _as_in_pytorch(case: Case) -> dict[str, Any]:
    """DDP's three options for its caps become PyTorch's one argument, or none for its default."""
    options = dict(case.options)
    if case.strategy != "ddp" or not {"cap_bytes", "first_cap_bytes"} <= options.keys():
        return options
    cap, first = options.pop("cap_bytes"), options.pop("first_cap_bytes")
    size = short_mebibytes(cap)
    if "caps" in options:
        is_single = str(options["caps"]).replace(".", "", 1).isdecimal()
        size = float(options.pop("caps")) if is_single else None
    elif first == "auto" and size == 25:
        size = None
    elif size is None or first not in ("auto", cap):
        return case.options
    return options if size is None else options | {"bucket_cap_mb": size}


def _swept(case: Case, namesakes: Sequence[Case]) -> dict[str, object]:
    if _is_default(case):
        return {}
    own, shown = _as_in_pytorch(case), list(map(_as_in_pytorch, namesakes))
    # A config may spell one cap in two ways, and its cases still need two labels.
    if any(options == own and other.options != case.options for other, options in zip(namesakes, shown, strict=True)):
        return differing(case.options, [other.options for other in namesakes])
    always = {key: own[key] for key in own.keys() & {"bucket_cap_mb", "param_dtype"} if own[key] != "fp32"}
    swept = differing(own, shown) | always
    if not swept and case.strategy == "ddp":  # The bare label always means PyTorch's default.
        swept = {key: value for key, value in own.items() if value not in _DDP_DEFAULTS.get(key, ())[:1]}
    return dict(sorted(swept.items()))


def _needs(case: Case) -> Needs | None:
    if case.plan is None and case.predicted_ns is None:
        return None
    if case.updates_by_bucket:
        return Needs.NO_CLIPPING
    # A large simulation stores no plans.
    is_plain = case.plan.is_plain if case.plan else case.within_optimal and case.strategy not in ("fsdp", "horovod")
    return Needs.DDP if is_plain else Needs.OTHER_RUNTIME


def _hidden(case: Case, simulated: bool) -> float | None:
    share: float | None = None
    if simulated and (parts := case.predicted_parts):
        share = ratio(max(parts.busy_ns - parts.exposed_ns, 0), parts.busy_ns)
    elif metrics.is_timed(case) and case.breakdown and "one_rank" not in case.flags:
        share = ratio(case.breakdown.hidden_ns, case.breakdown.busy_ns)
    return share


def _distinct(values: Iterable[T]) -> tuple[T, ...]:
    found: list[T] = []
    for value in values:
        found += [value] * (value not in found)
    return tuple(found)


def _mean_factor(factors: Sequence[float | None]) -> float | None:
    """A launch without the factor counts as 1, unless none has it."""
    return factors[0] if len(set(factors)) == 1 else geometric_mean(factor or 1 for factor in factors)


def _mean(values: Sequence[float | None]) -> float | None:
    known = [value for value in values if value is not None]
    return fmean(known) if len(known) == len(values) else None


def _slowdown(case: Case, simulated: bool) -> float | None:
    if simulated and (parts := case.predicted_parts) and parts.busy_ns:
        predicted: float | None = ratio(parts.slowdown_ns, case.compute_alone_ns)
        return predicted
    is_known = metrics.is_timed(case) and "one_rank" not in case.flags
    share: float | None = ratio(case.tax_ns, case.compute_alone_ns) if is_known else None
    return share


def _missed_ratio(same: Sequence[Case]) -> float | None:
    requested, reached = same[0].workload.requested_comm_ratio, _mean([case.workload.comm_ratio for case in same])
    return reached if requested and reached and abs(reached / requested - 1) > _RATIO_TOLERANCE else None


def _unlabeled(same: Sequence[Case], simulated: bool) -> CaseRow:
    worst = max(same, key=lambda case: _STATUSES.index(case.status))
    return CaseRow(
        tuned={
            name: _distinct(case.tuned[name] for case in same if name in case.tuned)
            for own in same
            for name in own.tuned
        },
        buckets=_distinct(len(case.plan.groups) for case in same if case.plan and case.plan.groups),
        status=worst.status,
        reason=worst.reason,
        flags=_distinct(flag for case in same for flag in case.flags),
        distrust=_distinct(cause for case in same if metrics.is_timed(case) for cause in sorted(case.distrust)),
        needs=max((needs for case in same if (needs := _needs(case)) is not None), default=None),
        hidden=_mean([_hidden(case, simulated) for case in same]),
        half_weights=same[0].workload.grad_dtype == "fp32" and same[0].gathered_dtype in ("bf16", "fp16"),
        missed_ratio=_missed_ratio(same),
        link_slowed_by=_mean_factor([case.workload.rate_factor for case in same]),
        time_scale=_mean_factor([case.workload.time_scale for case in same]),
    )
