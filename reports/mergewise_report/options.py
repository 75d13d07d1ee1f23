# SPDX-License-Identifier: Apache-2.0
"""Formats a strategy's options as text, and finds the options that distinguish its variants."""

from collections.abc import Mapping, Sequence

from mergewise_report.units import NBSP, binary_size

Options = Mapping[str, object]


def options_text(options: Options) -> str:
    return ", ".join(f"{key} {value_text(key, given)}" for key, given in options.items())


def differences(options: Options, variants: Sequence[Options]) -> str:
    """Formats the options in which the variants differ. Sizes are exact if rounding would hide the difference."""
    # DDP's default differs from a cap of 25 MiB only in its first cap, which need not lengthen every name of a sweep.
    first = "first_cap_bytes"
    if len(variants) > 2 and len({str(one.get(first)) for one in variants}) == 2 and all(
            one.get(first) in ("auto", one.get("cap_bytes")) for one in variants):
        if options.get(first) == "auto" and {**options, first: options.get("cap_bytes")} in variants:
            return "default"
        variants = [{**one, first: options.get(first)} for one in variants]
    said = []
    for key, given in options.items():
        others = [value_text(key, other.get(key)) for other in variants if other.get(key) != given]
        text = value_text(key, given)
        if others:
            said.append(f"{key} {given if text in others else text}")
    return ", ".join(said)


def value_text(key: str, given: object) -> str:
    if key.endswith("_bytes") and isinstance(given, int | float):
        # People give DDP's caps in MiB, which PyTorch truncates to whole bytes.
        if key == "cap_bytes" and given and abs((mebibytes := round(given / 2**20, 2)) * 2**20 - given) < 1:
            return f"{mebibytes:.10g} MiB"
        return str(binary_size(given)).replace(NBSP, " ")
    return str(given).lower() if isinstance(given, bool) else str(given)
