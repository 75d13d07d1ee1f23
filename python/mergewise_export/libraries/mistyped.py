# SPDX-License-Identifier: Apache-2.0
"""Names the mistyped keys of a config that a library failed on. Diffusers, timm and peft check no types."""

from __future__ import annotations

import inspect
import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from mergewise_export.errors import UsageError, describe, some


def defaults_of(kind: Any) -> dict[str, Any]:
    return {name: one.default for name, one in inspect.signature(kind.__init__).parameters.items()}


@contextmanager
def naming_mistyped_keys(what: str, config: Mapping[str, Any], defaults: Mapping[str, Any]) -> Iterator[None]:
    """A key may take other types than that of its default, so it is named only next to the library's own failure."""
    try:
        yield
    except (TypeError, ValueError) as error:
        suspects = [
            f"`{key}` is {json.dumps(value)}, expected a value like {json.dumps(defaults[key])}"
            for key, value in config.items()
            if _differs_in_type(value, defaults.get(key))
        ]
        if not suspects:
            raise
        raise UsageError(f"{what}: {some(suspects, 3)} (building the model failed with {describe(error)})") from error


def _differs_in_type(value: Any, default: Any) -> bool:
    if isinstance(default, (list, tuple)) and default:
        return _differs_in_type(value, default[0])
    if isinstance(value, (list, tuple)):
        return any(_differs_in_type(item, default) for item in value)
    return isinstance(default, (int, float)) and not isinstance(value, (int, type(default)))
