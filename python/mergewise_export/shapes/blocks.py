# SPDX-License-Identifier: Apache-2.0
"""Finds the repeated blocks of a model, which become the units of FSDP."""

from __future__ import annotations

from collections.abc import Iterator

import torch

from mergewise_export.shapes.layers import Layer

_LISTS = (torch.nn.ModuleList, torch.nn.Sequential)


def _has_weights(module: torch.nn.Module) -> bool:
    return next(module.parameters(), None) is not None


def _is_stage(module: torch.nn.Module) -> bool:
    """Returns whether most of the module's weights are in a list of similar blocks, other than experts."""
    whole = sum(parameter.numel() for parameter in module.parameters())
    for name, part in (("", module), *module.named_children()):
        members = [member for member in part.children() if any(map(_has_weights, member.children()))]
        repeats = isinstance(part, _LISTS) and "expert" not in name and len(members) > len(set(map(type, members)))
        if repeats and 2 * sum(parameter.numel() for parameter in part.parameters()) > whole:
            return True
    return False


def _blocks_in(module: torch.nn.Module, prefix: str, classes: set[str], called: set[str]) -> Iterator[str]:
    for key, child in module.named_children():
        name = prefix + key
        is_block = type(child).__name__ in classes if classes else isinstance(module, _LISTS) and not _is_stage(child)
        if is_block and name in called and _has_weights(child):
            yield name
        else:
            yield from _blocks_in(child, name + ".", classes, called)


def blocks_of(model: torch.nn.Module, called: set[str], layers: list[Layer]) -> list[str]:
    """Returns the names of the modules that Transformers or Diffusers name as blocks, or else of the lists' members."""
    classes = {name for module in model.modules() for name in getattr(module, "_no_split_modules", None) or ()}
    blocks = list(_blocks_in(model, "", classes, called)) or list(_blocks_in(model, "", set(), called))
    # FSDP needs all owners of a weight in one unit, and gathers it only for that unit.
    users: dict[int, set[str]] = {}
    known = set(blocks)
    for name, parameter in model.named_parameters(remove_duplicate=False):
        users.setdefault(id(parameter), set()).add(block_of(name, known))
    tied = {block for group in users.values() if len(group) > 1 for block in group}
    for layer in layers:
        tied |= {block_of(name, known) for name in layer.parameters} - {block_of(layer.module, known)}
    return [block for block in blocks if block not in tied]


def block_of(name: str, blocks: set[str]) -> str:
    """Returns the block that contains a module or a parameter, or ""."""
    while name and name not in blocks:
        name = name.rpartition(".")[0]
    return name
