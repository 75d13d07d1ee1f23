# SPDX-License-Identifier: Apache-2.0
"""Gives each case of a result the fields that identify it in comparisons and histories."""

from collections.abc import Mapping, Sequence
from itertools import cycle
from typing import Any

from mergewise_report.result_types import Case
from msgspec import Struct

from mergewise_track.cases import USUAL_DTYPE, Fields, name_of, nonempty_fields


class Config(Struct):
    """The keys of a result's config that comparisons need."""

    name: str = ""
    strategies: list[str | dict[str, dict[str, Any]]] = []
    strategies_by_compressor: dict[str, list[str | dict[str, dict[str, Any]]]] = {}
    compute: dict[str, Any] = {}
    nccl: dict[str, Any] = {}
    link: dict[str, Any] = {}
    grad_dtype: str = USUAL_DTYPE

    @property
    def has_real_gemms(self) -> bool:
        return self.compute.get("mode") == "gemm"


def dtype_field(dtype: str) -> Fields:
    return {} if dtype == USUAL_DTYPE else {"grad_dtype": dtype}


def _fields(case: Case, config: Config, named: Mapping[str, object]) -> Fields:
    ratio, dtype = case.workload.requested_comm_ratio, case.workload.grad_dtype
    return nonempty_fields(
        {
            **named,
            "file": case.options.get("file"),
            "strategy": case.strategy,
            "workload": case.workload.name,
            "ranks": case.ranks,
            **({"comm_ratio": f"{ratio:g}"} if ratio else {"batch": case.workload.batch}),
            "ratio_of": "compressed" if case.workload.ratio_of else None,
            **dtype_field(config.grad_dtype if dtype == USUAL_DTYPE else dtype),
            "compressor": None if case.compressor == "none" else case.compressor,
            "sweep": case.sweep,
            "accelerator": case.accelerator,
            "cluster": case.cluster,
            "gbps": case.gbps and f"{case.gbps:g}",
        }
    )


def _config_entries(case: Case, config: Config) -> list[dict[str, Any]]:
    """Returns the options of each entry that the config has for this case's strategy."""
    listed = config.strategies_by_compressor.get(case.compressor_id, config.strategies)
    return [
        {} if isinstance(entry, str) else entry[case.strategy]
        for entry in listed
        if (entry == case.strategy if isinstance(entry, str) else case.strategy in entry)
    ]


def _recorded(named: Mapping[str, Any], case: Case) -> dict[str, Any]:
    """Keeps the named options that the case records with the same value, and those that are set to "auto"."""
    return {name: value for name, value in named.items() if value in ("auto", case.options.get(name))}


def _longest_fit(case: Case, config: Config) -> dict[str, Any]:
    return max(
        (named for named in _config_entries(case, config) if _recorded(named, case) == named), key=len, default={}
    )


def _named_options(cases: Sequence[Case], config: Config) -> list[dict[str, Any]]:
    """Returns the options that the config names for each case.

    Only those count, so that a release with a new option still finds its cases. Older results do not record them, but
    have the cases of a strategy in the config's order.
    """
    found = [_recorded(case.named_options or {}, case) for case in cases]
    older: dict[str, list[int]] = {}
    for index, case in enumerate(cases):
        if case.named_options is None and any(_config_entries(case, config)):
            older.setdefault(name_of(_fields(case, config, {})), []).append(index)
    for indices in older.values():
        entries = _config_entries(cases[indices[0]], config)
        in_order = len(indices) % len(entries) == 0 and all(
            entry.keys() & cases[index].options.keys() <= _recorded(entry, cases[index]).keys()
            for index, entry in zip(indices, cycle(entries))
        )
        for index, entry in zip(indices, cycle(entries)):
            found[index] = _recorded(entry, cases[index]) if in_order else _longest_fit(cases[index], config)
    return found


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
    """Returns the fields that distinguish each case from all others in its result, and those of earlier releases."""
    named, guessed = _named_options(cases, config), [_longest_fit(case, config) for case in cases]
    fields = _distinct(cases, config, named)
    return list(zip(fields, fields if guessed == named else _distinct(cases, config, guessed), strict=True))
