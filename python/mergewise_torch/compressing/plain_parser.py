# SPDX-License-Identifier: Apache-2.0
"""Parses the compressors that work without the C library, by the rules of bench/core/options.cpp."""

import math
import re

from mergewise_torch.errors import CompressionError

# The words that each option takes, of which the first is its default. `seed` also takes a number.
_QUANTIZED = {"memory": ("none",), "seed": ("run",), "topology": ("auto", "flat", "hierarchical")}
OPTIONS: dict[str, dict[str, tuple[str, ...]]] = {"int8": _QUANTIZED, "int4": _QUANTIZED, "none": {}}
LARGEST_SEED = 9.0e18
_INTEGER, _NUMBER = re.compile(r"-?[0-9]+"), re.compile(r"-?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][-+]?[0-9]+)?")


def completed(text: str, no_library: CompressionError) -> str:
    """Returns the command line's text with all defaults, or raises ValueError.

    Any other compressor needs the library, and raises `no_library` with the names of those that do not.
    """
    compressor, *assignments = text.split(",")
    if compressor not in OPTIONS:
        raise CompressionError(
            f"only 'int8' and 'int4' work without the C library, and not {compressor!r}: {no_library}"
        )
    known, given = OPTIONS[compressor], {}
    for assignment in assignments:
        name, equals, value = assignment.partition("=")
        if not name or not equals:
            raise ValueError(f"option '{assignment}' is not of the form name=value")
        given[_as_id(name)] = value
    values = {name: words[0] for name, words in known.items()}
    for name, value in given.items():
        if name not in known:
            raise ValueError(
                f"compressor '{compressor}': unknown option '{name}'"
                + (f". Valid: {', '.join(known)}" if known else ", none is known here")
            )
        if _as_id(value) in known[name]:
            values[name] = _as_id(value)
        elif name == "seed" and (seed := _seed_in(value)) is not None:
            values[name] = str(seed)
        else:
            expected = "an integer >= 0 or " * (name == "seed") + " | ".join(known[name])
            raise ValueError(f"compressor '{compressor}': option '{name}' is '{value}', expected {expected}")
    return ",".join([compressor, *(f"{name}={value}" for name, value in values.items())])


def _as_id(word: str) -> str:
    return word.lower().replace("-", "_") if word.isascii() else word


def _seed_in(text: str) -> int | None:
    """A seed may be written as 1e6 too, but not as 1.5."""
    number = float(text) if _NUMBER.fullmatch(text) else math.nan
    if not (0 <= number <= LARGEST_SEED and number.is_integer()):
        return None
    return int(text) if _INTEGER.fullmatch(text) else int(number)
