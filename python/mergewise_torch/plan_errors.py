# SPDX-License-Identifier: Apache-2.0
"""Builds the error messages of MergedAllReduce for a model that does not match its merge plan."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any


def listed(names: Sequence[str], limit: int = 5) -> str:
    """Returns the first `limit` names in quotes, followed by the number of the remaining ones."""
    text = ", ".join(f"'{name}'" for name in names[:limit])
    return text + (f" and {len(names) - limit} more" if len(names) > limit else "")


def prefix_hint(unknown: Sequence[str], names: Collection[str]) -> str:
    """Returns a hint to append if the plan's names differ from the model's only by a wrapper's prefix, or else ""."""
    for name in names if unknown else ():
        if name.endswith("." + unknown[0]):
            prefix = name[: -len(unknown[0])]
            if all(prefix + other in names for other in unknown):
                return f"; the model's names begin with '{prefix}': pass model.{prefix[:-1]} instead of its wrapper"
        elif unknown[0].endswith("." + name):
            prefix = unknown[0][: -len(name)]
            if all(other.startswith(prefix) and other[len(prefix) :] in names for other in unknown):
                return f"; the plan's names begin with '{prefix}': export and plan the model without its wrapper"
    return ""


def missing_grad_message(
    missing: Sequence[str], planned: Mapping[str, Any], present: Mapping[str, Any], ever_used: Collection[str]
) -> str:
    """Explains why the `missing` parameters got no gradient, and how to fix that.

    `planned` has the parameters with hooks, and `present` has the model's current parameters. Both are keyed by name.
    """
    by_advice: dict[str, list[str]] = {}
    for name in missing:
        if present.get(name) is not planned[name]:
            advice = "they were replaced since MergedAllReduce was made: remove() it, and make it again"
        elif not planned[name].requires_grad:
            advice = "they were frozen since MergedAllReduce was made: remove() it, and plan without them"
        elif len(missing) == len(planned):
            return "there is nothing to finish: no backward pass outside no_sync() came before"
        elif name in ever_used:
            advice = "they are used now and then, but the plan waits for them always: add 0 * p.sum() to the loss"
        else:
            advice = (
                "if they are never used, freeze them (requires_grad_(False)) and plan without them, "
                "else add 0 * p.sum() to the loss"
            )
        by_advice.setdefault(advice, []).append(name)
    causes = "; ".join(f"{listed(names)}; {advice}" for advice, names in by_advice.items())
    return f"{len(missing)} of {len(planned)} parameters got no gradient in this backward pass: {causes}"
