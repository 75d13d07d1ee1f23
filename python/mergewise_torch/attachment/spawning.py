# SPDX-License-Identifier: Apache-2.0
"""Takes the calls for a model along when multiprocessing pickles it for a new rank, as Lightning's ddp_spawn does.

Only the pickler of multiprocessing knows of this, and only while it starts a process. The model holds nothing of ours.
"""

from __future__ import annotations

import multiprocessing.context
import weakref
from collections.abc import Callable
from multiprocessing.reduction import ForkingPickler
from typing import Any

import torch.distributed as dist
from torch import nn

Repeat = Callable[[nn.Module], None]  # It makes the calls for a model, and can be pickled.

_departures: weakref.WeakKeyDictionary[nn.Module, Callable[[], Repeat]] = weakref.WeakKeyDictionary()


def send_along(model: nn.Module, depart: Callable[[], Repeat]) -> None:
    """`depart` is called for each new process that gets the model."""
    _departures[model] = depart
    if type(model) not in vars(ForkingPickler)["_extra_reducers"]:
        ForkingPickler.register(type(model), _reduce)


def _reduce(model: nn.Module) -> Any:
    reduced = model.__reduce_ex__(4)
    # A process that is a rank itself starts only workers, such as those of a DataLoader.
    if (
        model not in _departures
        or multiprocessing.context.get_spawning_popen() is None
        or dist.is_initialized()
        or isinstance(reduced, str)
        or len(reduced) > 5
    ):
        return reduced
    create, arguments, state, items, entries = (*reduced, None, None, None)[:5]
    return create, arguments, (state, _departures[model]()), items, entries, _arrive


def _arrive(model: nn.Module, sent: tuple[Any, Repeat]) -> None:
    state, repeat = sent
    if state is not None:
        model.__setstate__(state)
    repeat(model)
