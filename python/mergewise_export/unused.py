# SPDX-License-Identifier: Apache-2.0
"""Places the trainable parameters that get no gradient among a model's gradients, since DDP sends them too."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import Any


def unused_names(model: Any, ready: Sequence[str]) -> list[str]:
    """Returns the trainable parameters that are not in `ready`, in the order of their registration."""
    used = set(ready)
    return [name for name, parameter in model.named_parameters() if parameter.requires_grad and name not in used]


def with_unused(ready: Sequence[str], registered: Sequence[str], unused: Sequence[str]) -> list[str]:
    """Returns the ready order with each unused parameter where DDP can first send it.

    With `find_unused_parameters`, DDP sends in the reverse order of registration. So an unused parameter waits for
    all gradients that were registered after it.
    """
    gradients_until = {name: count for count, name in enumerate(ready, 1)}
    is_unused = set(unused)
    waiting_for: dict[int, list[str]] = defaultdict(list)
    awaited = 0
    for name in reversed(registered):
        awaited = max(awaited, gradients_until.get(name, 0))
        if name in is_unused:
            waiting_for[awaited].append(name)
    order = list(waiting_for[0])
    for count, name in enumerate(ready, 1):
        order += [name, *waiting_for[count]]
    return order
