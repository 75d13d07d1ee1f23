# SPDX-License-Identifier: Apache-2.0
"""Implements `--match FIELD=OLD:NEW`, which pairs cases that differ on purpose by giving them a common name."""

import re

from mergewise_track import bucket_caps
from mergewise_track.cases import PARTS, USUAL_DTYPE, Fields, name_of
from mergewise_track.errors import BadInput

_BYTES = {
    "": 1,
    "B": 1,
    "kB": 10**3,
    "MB": 10**6,
    "GB": 10**9,
    "TB": 10**12,
    "KiB": 1 << 10,
    "MiB": 1 << 20,
    "GiB": 1 << 30,
    "TiB": 1 << 40,
}
# These describe a machine, but only one side may have them.
_OPTIONAL = ("gpu", "precision", "priority", "cudnn_convolutions")


def _in_bytes(text: str) -> str:
    """Converts a size such as "25 MiB" to a number of bytes. Any other text is returned unchanged."""
    found = re.fullmatch(rf"(\d+(?:\.\d+)?(?:e\d+)?) ?({'|'.join(_BYTES)})", text)
    return f"{float(found[1]) * _BYTES[found[2]]:.0f}" if found else text


def _value(fields: Fields, key: str) -> str:
    return fields.get(key, USUAL_DTYPE if key == "grad_dtype" else "none")


def _has(fields: Fields, key: str, value: str) -> bool:
    if key == "name":
        return bool(value) and value in fields.get(key, "")
    if key.endswith("_bytes"):
        value = _in_bytes(value)
    return _value(fields, key).lower().replace("-", "_") == value.lower().replace("-", "_")


def _split(rule: str, base: list[Fields], new: list[Fields]) -> tuple[str, str, str]:
    key, _, values = rule.partition("=")
    if ":" not in values:
        raise BadInput(f"--match {rule}: expected FIELD=OLD:NEW, such as strategy=ddp:optimal")
    keys = sorted({name for fields in base + new for name in fields})
    if key not in keys:
        raise BadInput(f"--match {rule}: no case has the field '{key}', expected one of {', '.join(keys)}")
    # Names may have colons of their own.
    for old, now in ((values[:at], values[at + 1 :]) for at, letter in enumerate(values) if letter == ":"):
        if any(_has(fields, key, old) for fields in base) and any(_has(fields, key, now) for fields in new):
            return key, old, now
    olds, news = (", ".join(sorted({_value(fields, key) for fields in side})[:12]) for side in (base, new))
    raise BadInput(f"--match {rule} pairs nothing: the base side has {olds}; the new one has {news}")


def _rename(side: list[tuple[Fields, Fields]], key: str, own: str, other: str, both: str) -> None:
    renamed = []
    for fields, machine in side:
        every = fields | machine
        # Of the names "sort" and "sort_fast", the second has the first in it.
        is_other = own != other and _has(every, key, other)
        if fields and _has(every, key, own) and not (is_other and len(other) > len(own)):
            renamed.append(fields)
            default = machine if key in _OPTIONAL else fields
            for part in [part for part in (fields, machine) if key in part] or [default]:
                part[key] = part[key].replace(own, both) if key == "name" else both
        elif is_other:
            fields.clear()
    plain = [{name: value for name, value in fields.items() if name in PARTS} for fields in renamed]
    # Two strategies have different options, which pair only where one of them has several variants.
    if key == "strategy" and len(set(map(name_of, plain))) == len(set(map(name_of, renamed))):
        for fields in renamed:
            for option in fields.keys() - (PARTS.keys() - {"file"}):
                del fields[option]


def changes_work(rules: list[str]) -> bool:
    """Whether the rules pair cases whose compute or compressor is meant to differ."""
    return any(rule.partition("=")[0] in ("workload", "batch", "grad_dtype", "compressor", "ranks") for rule in rules)


def match(rules: list[str], base: list[tuple[Fields, Fields]], new: list[tuple[Fields, Fields]]) -> None:
    """Rewrites the fields and machines of both sides in place.

    A case whose partner is now paired with another case loses all its fields, which excludes it from the comparison.
    """
    for rule in rules:
        if rule.partition("=")[0] == bucket_caps.NAME:
            for fields, _ in base + new:
                bucket_caps.respell(fields)
        olds, news = ([fields | machine for fields, machine in side if fields] for side in (base, new))
        key, old, now = _split(rule, olds, news)
        if key not in PARTS and key not in ("gpu", "processor", "network", "machine"):
            # An option belongs to its strategies alone.
            owners = {fields.get("strategy") for fields in olds + news if key in fields}
        else:
            owners = {fields.get("strategy") for fields in olds + news}
        for side, own, other in ((base, old, now), (new, now, old)):
            _rename([case for case in side if case[0].get("strategy") in owners], key, own, other, f"{old} -> {now}")
