# SPDX-License-Identifier: Apache-2.0
"""Reads the buckets of a plan and which of them it defers, and compares them with a model."""

from __future__ import annotations

import os
from typing import Any

from torch import nn

from mergewise_torch import naming
from mergewise_torch.errors import BucketError, PlanError
from mergewise_torch.plan import document_in, plan_from
from mergewise_torch.plan_errors import listed, prefix_hint


class DeferringPlan:
    """The `plan` argument of defer_updates(): its `buckets` in ready order, and whether each is `deferred`."""

    def __init__(self, plan: Any) -> None:
        if not isinstance(plan, dict | str | os.PathLike):
            raise TypeError(f"plan is a {type(plan).__name__}, expected the file or dict of `mergewise plan -o`")
        document = plan if isinstance(plan, dict) else document_in(plan)
        source = "the plan" if isinstance(plan, dict) else str(plan)
        sends = document.get("sends") if isinstance(document, dict) else None
        # Only the plans of `deferred_gather` have a send for the norm. plan_from() rejects all others with sends.
        if _has_norm(sends):
            document = {key: value for key, value in document.items() if key != "sends"}
        self.buckets = plan_from(document, source)
        halved = [send.get("end") for send in sends or () if send.get("collective") == "reduce_scatter"]
        self.deferred = [end in halved for end in document["groups"]]
        self._bytes = document.get("group_bytes")

    def bucket_bytes(self, model: nn.Module, trained: set[nn.Parameter]) -> list[int]:
        """Returns the size of each bucket. Raises BucketError unless the plan has exactly these parameters."""
        named = {name: weight for name, weight in model.named_parameters() if weight in trained}
        match = naming.by_shape if naming.is_from_trace(self.buckets, named) else naming.by_name
        try:
            plan = match(self.buckets, named)
        except PlanError as error:
            raise BucketError(str(error)) from None
        names = [name for group in plan.groups for name in group]
        other = f"{plan.source} is for another model"
        if unknown := [name for name in names if name not in named]:
            raise BucketError(f"{other}, since DDP does not train {listed(unknown)}{prefix_hint(unknown, named)}")
        if missing := sorted(named.keys() - names):
            raise BucketError(f"{other}, since it lacks {listed(missing)}: freeze unused parameters, or plan again")
        sizes = [sum(named[name].nbytes for name in group) for group in plan.groups]
        if any(plan.shapes):
            fits = plan.shapes == tuple(named[name].shape for name in names)
        else:  # A profile need not have shapes, and may have another type than the training.
            counts = [sum(named[name].numel() for name in group) for group in plan.groups]
            in_other_types = [[width * count for count in counts] for width in (2, 4)]
            fits = self._bytes in (None, sizes, *in_other_types)
        if not fits or len(names) > len(named):
            raise BucketError(f"{other}, since its tensors have other sizes: export and plan this one")
        return sizes


def _has_norm(sends: object) -> bool:
    if not isinstance(sends, list) or not all(isinstance(send, dict) for send in sends):
        return False
    return any(send.get("norm") for send in sends)
