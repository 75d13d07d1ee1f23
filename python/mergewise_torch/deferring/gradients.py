# SPDX-License-Identifier: Apache-2.0
"""Lets clip_grad_norm_() and zero_grad() work on gradients that have not arrived."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, cast

import torch

from mergewise_torch import deferring_internals as private
from mergewise_torch import internals
from mergewise_torch.deferring import late
from mergewise_torch.deferring.causes import Cause

if TYPE_CHECKING:
    from mergewise_torch.deferring.bucket import Bucket

_ZEROINGS = (private.foreach_zero, torch.Tensor.zero_)
_NORMS = (private.foreach_norm, torch.linalg.vector_norm)
_SCALINGS = (*private.foreach_scalings, torch.Tensor.mul_, torch.Tensor.div_)
_ON_LISTS = (private.foreach_zero, private.foreach_norm, *private.foreach_scalings)


class LateGradient(late.Late, torch.Tensor):
    """A gradient whose mean may not have arrived. Zeroing it, scaling it and taking its 2-norm need no waiting."""

    cause = Cause.GRADIENTS_USED

    @classmethod
    @internals.uncompiled
    def _use(cls, function: Any, args: Any, kwargs: Any) -> Any:
        if not args:
            return late.use(function, args, kwargs)
        takes_list = function in _ON_LISTS
        tensors = list(args[0]) if takes_list else [args[0]]
        options = [value for value in (*args[1:], *kwargs.values()) if value is not None]
        if function in _NORMS and _is_plain_2_norm(options, args, kwargs):
            norms = _norms(tensors, _for_lists(function))
            return norms if takes_list else norms[0]
        if function in _SCALINGS and len(options) == 1 and _is_scalar(options[0]):
            _scale(tensors, _for_lists(function), options[0])
            return args[0]
        if function in _ZEROINGS:
            for bucket, own in _by_bucket(tensors).items():
                bucket.release(map(id, own))
        return late.use(function, args, kwargs)


private.allow_foreach(LateGradient)


def bucket_of(gradient: LateGradient) -> Bucket:
    return cast("Bucket", late.owners[id(gradient)])


def _by_bucket(tensors: list[torch.Tensor]) -> dict[Bucket, list[torch.Tensor]]:
    found: dict[Bucket, list[torch.Tensor]] = {}
    for tensor in tensors:
        if type(tensor) is LateGradient:
            found.setdefault(bucket_of(tensor), []).append(tensor)
    return found


def _is_plain_2_norm(options: list[Any], args: Any, kwargs: Any) -> bool:
    has_order = len(args) == 2 or kwargs.get("ord") is not None
    return not options or (has_order and options == [2])


def _is_scalar(value: object) -> bool:
    if type(value) is torch.Tensor:
        return value.ndim == 0 and not value.requires_grad
    return type(value) in (int, float)


def _for_lists(function: Callable[..., Any]) -> Callable[..., Any]:
    """Returns a form of the function that takes a list of tensors. It keeps its name, which a warning may show."""
    if function in _ON_LISTS:
        return function

    @functools.wraps(function, assigned=["__name__"], updated=[])
    def for_each(tensors: list[torch.Tensor], option: object) -> list[Any]:
        return [function(tensor, option) for tensor in tensors]

    return for_each


def _scale(tensors: list[torch.Tensor], scale: Callable[..., Any], factor: torch.Tensor | float) -> None:
    """Records the scaling of the gradients that have not arrived, and scales the others now."""
    if isinstance(factor, torch.Tensor):
        factor = factor.clone()  # The loop may change it before the replay.
    recorded: set[int] = set()
    for bucket, own in _by_bucket(tensors).items():
        with bucket.lock:
            if bucket.is_pending:
                bucket.record(own, lambda arrived: scale(arrived, factor), is_elementwise=True)
                recorded.update(map(id, own))
    others = [tensor for tensor in tensors if id(tensor) not in recorded]
    if others:
        late.use(scale, (others, factor), {})


def _norms(tensors: list[torch.Tensor], norm: Callable[..., Any]) -> list[torch.Tensor]:
    """Returns the 2-norm of each tensor, with the same bits on all ranks.

    An unchanged mean gets the norm from the ranks' shares, even on a rank where it has arrived. Its own norm would
    differ in the last bits, so a rank that alone logs a gradient would clip differently from the others.
    """
    norms = {}
    perhaps_changed = {}
    for bucket, own in _by_bucket(tensors).items():
        of_bucket = bucket.norms()
        by_place = of_bucket.unbind() if len(own) > 1 else of_bucket  # One call makes many views faster.
        for key in map(id, own):
            place = bucket.places[key]
            if bucket.is_pending and place not in bucket.changed:
                norms[key] = by_place[place]
            else:
                perhaps_changed[key] = bucket.means[place], by_place[place]
    others = [tensor for tensor in tensors if id(tensor) not in norms]
    computed = late.use(norm, (others, 2), {}) if others else []
    for tensor, value in zip(others, computed, strict=True):
        if id(tensor) in perhaps_changed:
            mean, norm_of_mean = perhaps_changed[id(tensor)]
            value = torch.where(tensor.eq(mean).all(), norm_of_mean, value)
        norms[id(tensor)] = value
    return [norms[id(tensor)] for tensor in tensors]
