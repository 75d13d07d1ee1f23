# SPDX-License-Identifier: Apache-2.0
"""A model with the modules, shapes and layer times of a profile. Its layers only advance the virtual clock."""

import itertools

import torch
from torch import nn
from virtual_clock import compute


class _Layer(torch.autograd.Function):
    @staticmethod
    def forward(context, signal, forward_ns, backward_ns, *weights):
        context.backward_ns, context.weights = backward_ns, [(weight.shape, weight.dtype) for weight in weights]
        compute(forward_ns)
        return signal.clone()

    @staticmethod
    def backward(context, gradient):
        compute(context.backward_ns)
        return gradient, None, None, *(torch.zeros(shape, dtype=dtype) for shape, dtype in context.weights)


class StandIn(nn.Module):
    """`tensors` are in forward order, and their names agree in the first `depth` parts."""

    def __init__(self, tensors, depth=0):
        super().__init__()
        self.calls, members = [], []  # A call is the name of a child, or the tensors of a layer of this module.

        def child_of(tensor):
            first, *rest = tensor["name"].split(".")[depth:]
            return first if rest else None

        for child, run in itertools.groupby(tensors, child_of):
            run = list(run)
            if child is None:
                self.calls.append(run[::-1])
                members += [
                    (tensor["registered"], _last_part(tensor), nn.Parameter(torch.zeros(tensor["shape"])))
                    for tensor in run
                ]
            else:
                self.calls.append(child)
                members.append((min(tensor["registered"] for tensor in run), child, StandIn(run, depth + 1)))
        if len({name for _, name, _ in members}) < len(members):
            raise ValueError(f"a module near {tensors[0]['name']} is not contiguous in the ready order")
        for _, name, member in sorted(members, key=lambda member: member[0]):
            setattr(self, name, member)

    def forward(self, signal):
        for call in self.calls:
            if isinstance(call, str):
                signal = getattr(self, call)(signal)
            else:
                times = (sum(tensor[key] for tensor in call) for key in ("forward_ns", "backward_ns"))
                signal = _Layer.apply(signal, *times, *(getattr(self, _last_part(tensor)) for tensor in call))
        return signal


def _last_part(tensor):
    return tensor["name"].rpartition(".")[2]


def stand_in_for(profile):
    return StandIn(profile["tensors"][::-1])
