# SPDX-License-Identifier: Apache-2.0
"""Finds objects to which nothing that we know refers, such as the DDP around a model."""

import gc
import itertools
from typing import Any, TypeVar, cast

T = TypeVar("T")


def live_objects(kind: type[T]) -> list[T]:
    """Returns the objects of a class and its subclasses, but for those that gc.freeze() has hidden."""
    every: list[Any] = []
    fill, clear = map(every.extend, map(gc.get_objects, [None])), map(list.clear, [every])
    # isinstance() would ask each object for its class, which wakes lazy imports and proxies.
    select = itertools.compress(every, map(issubclass, map(type, every), itertools.repeat(kind)))
    # All three run in one call, so no other thread runs. It could not finish a tuple to which the list refers.
    return cast(list[T], list(itertools.chain(fill, select, clear))[1:-1])
