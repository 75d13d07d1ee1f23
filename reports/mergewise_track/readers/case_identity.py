# SPDX-License-Identifier: Apache-2.0
"""Gives each case of a result the fields that identify it in comparisons and histories."""

from collections.abc import Mapping, Sequence
from typing import Any

from mergewise_report.result_types import Case

from mergewise_track.cases import USUAL_DTYPE, Fields, name_of, nonempty_fields
from mergewise_track.older_builds import named_options
from mergewise_track.readers.config import Config, recorded


def dtype_field(dtype: str) -> Fields:
    return {} if dtype == USUAL_DTYPE else {"grad_dtype": dtype}


def ranks_of(case: Case) -> int | None:
    """Returns the ranks in the case's name. Histories know a single GPU on a config's `link` by its one rank."""
    return case.ranks if case.cluster else case.running_ranks or case.ranks


def has_named_network(case: Case) -> bool:
    """A case that failed or was skipped has no flag for its link, but must keep its name."""
    return case.is_on_named_network or bool(case.cluster and case.running_ranks)


def _named_network(case: Case) -> dict[str, str | None]:
    """A simulated cluster has neither field, so that it pairs with the files that `compare --save` wrote."""
    if not has_named_network(case):
        return {}
    latency = None if case.latency_us is None else f"{case.latency_us:g}"
    return {"network_latency_us": latency, "network_kind": "modeled"}


def _fields(case: Case, config: Config, named: Mapping[str, object]) -> Fields:
    ratio, dtype = case.workload.requested_comm_ratio, case.workload.grad_dtype
    return nonempty_fields(
        {
            **named,
            "file": case.options.get("file"),
            "strategy": case.strategy,
            "workload": case.workload.name,
            "ranks": ranks_of(case),
            **({"comm_ratio": f"{ratio:g}"} if ratio else {"batch": case.workload.batch}),
            "ratio_of": "compressed" if case.workload.ratio_of else None,
            **dtype_field(config.grad_dtype if dtype == USUAL_DTYPE else dtype),
            "compressor": None if case.compressor == "none" else case.compressor,
            "sweep": case.sweep,
            "accelerator": case.accelerator,
            "cluster": case.cluster,
            "gbps": case.gbps and f"{case.gbps:g}",
            **_named_network(case),
        }
    )


def _distinct(cases: Sequence[Case], config: Config, named: list[dict[str, Any]]) -> list[Fields]:
    found = [_fields(case, config, own) for case, own in zip(cases, named, strict=True)]
    same_name: dict[str, list[int]] = {}
    for index, fields in enumerate(found):
        same_name.setdefault(name_of(fields), []).append(index)
    for indices in same_name.values():
        shared = set.intersection(*(set(cases[index].options.items()) for index in indices))
        for index in indices:
            found[index] |= nonempty_fields(dict(cases[index].options.items() - shared))
        if len({cases[index].workload.batch for index in indices}) > 1:
            for index in indices:
                found[index] |= nonempty_fields({"batch": cases[index].workload.batch})
    return found


def fields_of(cases: Sequence[Case], config: Config) -> list[tuple[Fields, Fields]]:
    """Returns the fields that distinguish each case from all others in its result, and those of earlier builds.

    Only the options that the config names count, so that a build with a new option still finds its cases.
    """
    older = named_options.unrecorded(cases, config, lambda case: name_of(_fields(case, config, {})))
    named = [older.get(index, recorded(case.named_options or {}, case)) for index, case in enumerate(cases)]
    guessed = [named_options.guessed(case, config) for case in cases]
    fields = _distinct(cases, config, named)
    return list(zip(fields, fields if guessed == named else _distinct(cases, config, guessed), strict=True))
