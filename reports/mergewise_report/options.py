# SPDX-License-Identifier: Apache-2.0
"""Formats a strategy's options as text, and finds the options that distinguish its variants."""

from collections.abc import Collection, Mapping

from mergewise_report.rows import typed
from mergewise_report.units import NBSP, binary_size

Options = Mapping[str, object]
MEBIBYTE = 2**20


def options_text(options: Options) -> str:
    return ", ".join(f"{key} {value_text(key, given)}" for key, given in options.items())


def differing(options: Options, variants: Collection[Options]) -> dict[str, object]:
    return {key: given for key, given in options.items() if any(other.get(key) != given for other in variants)}


def short_mebibytes(size: object) -> float | None:
    """Returns a size in MiB if three decimals give it. PyTorch truncates a cap to whole bytes."""
    if not isinstance(size, int):
        return None
    return mebibytes if abs((mebibytes := round(size / MEBIBYTE, 3)) * MEBIBYTE - size) < 1 else None


def label_of(name: str, options: Options) -> str:
    """Formats a name with its options as the label of a row has them."""

    def text(key: str, given: object) -> str:
        if not key.endswith("_bytes") or not isinstance(given, int) or not given:
            return typed(given)
        if (size := short_mebibytes(given)) is not None:
            return f"{typed(size)}MiB"
        return str(given) if given % 1024 else f"{given // 1024}KiB"

    return " ".join([name, *(f"{key}={text(key, given)}" for key, given in options.items())])


def value_text(key: str, given: object) -> str:
    if key.endswith("_bytes") and isinstance(given, int | float):
        if key == "cap_bytes" and (size := short_mebibytes(given)):
            return f"{typed(size)} MiB"
        return str(binary_size(given)).replace(NBSP, " ")
    return str(given).lower() if isinstance(given, bool) else typed(given)
