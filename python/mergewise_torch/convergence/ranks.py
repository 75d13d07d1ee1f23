# SPDX-License-Identifier: Apache-2.0
"""Computes the gradients of several simulated ranks in one forward and one backward pass.

The ranks have equal weights, so their samples can share a batch. Only the weight gradient, which is the GEMM of a
layer's input and its output's gradient, is computed for each rank separately.
"""

import torch
from torch import nn
from torch.nn import functional
from torch.nn.grad import conv2d_weight

from mergewise_torch.convergence.tasks import Batch, loss_of


def views(flat: torch.Tensor, shapes: list[torch.Size]) -> list[torch.Tensor]:
    """Returns the tensors that lie one after the other in the last dimension of `flat`."""
    parts = flat.split([shape.numel() for shape in shapes], -1)
    return [part.view(*flat.shape[:-1], *shape) for part, shape in zip(parts, shapes, strict=True)]


class Ranks:
    def __init__(self, model: nn.Module, count: int) -> None:
        self.model, self.count = model, count
        parameters = list(model.parameters())
        # Row r is what DDP's single bucket holds on rank r when the hook is called.
        self.gradients = torch.zeros(count, sum(parameter.numel() for parameter in parameters))
        self._of: dict[object, torch.Tensor] = dict(
            zip(parameters, views(self.gradients, [p.shape for p in parameters]), strict=True)
        )
        self._layers = [layer for layer in model.modules() if list(layer.parameters(recurse=False))]

    def backward(self, batch: Batch) -> float:
        """Fills `gradients`, and returns the mean loss of the ranks."""
        calls: list[tuple[nn.Module, torch.Tensor, torch.Tensor]] = []
        hooks = [
            layer.register_forward_hook(lambda layer, inputs, output: calls.append((layer, inputs[0], output)))
            for layer in self._layers
        ]
        loss = loss_of(self.model(batch[0]), batch[1])
        for hook in hooks:
            hook.remove()
        # A rank's loss is the mean over its own samples, which weighs each of them `count` times as much.
        output_grads = torch.autograd.grad(loss * self.count, [output for _, _, output in calls])
        with torch.no_grad():
            for (layer, layer_input, _), output_grad in zip(calls, output_grads, strict=True):
                if isinstance(layer, nn.Conv2d | nn.GroupNorm):
                    self._write_on_images(layer, layer_input, output_grad)
                else:
                    self._write(layer, layer_input, output_grad.reshape(self.count, -1, output_grad.shape[-1]))
        return float(loss.detach())

    def _write_on_images(
        self, layer: nn.Conv2d | nn.GroupNorm, layer_input: torch.Tensor, output_grad: torch.Tensor
    ) -> None:
        all_but_channels = (0, 2, 3)
        for rank, (own, grad) in enumerate(
            zip(layer_input.chunk(self.count), output_grad.chunk(self.count), strict=True)
        ):
            if isinstance(layer, nn.Conv2d):
                weight = conv2d_weight(own, layer.weight.shape, grad, layer.stride, layer.padding)
            else:
                weight = functional.group_norm(own, layer.num_groups, eps=layer.eps).mul_(grad).sum(all_but_channels)
            self._of[layer.weight][rank].copy_(weight)
            self._of[layer.bias][rank].copy_(grad.sum(all_but_channels))

    def _write(self, layer: nn.Module, layer_input: torch.Tensor, output_grad: torch.Tensor) -> None:
        weight = self._of[layer.weight]
        if isinstance(layer, nn.Embedding):
            for rank, rows in enumerate(layer_input.reshape(self.count, -1)):
                weight[rank].zero_().index_add_(0, rows, output_grad[rank])
            return
        layer_input = layer_input.reshape(self.count, -1, layer_input.shape[-1])
        if isinstance(layer, nn.Linear):
            for rank in range(self.count):
                torch.mm(output_grad[rank].T, layer_input[rank], out=weight[rank])
        elif isinstance(layer, nn.LayerNorm):
            normalized = functional.layer_norm(layer_input, layer.normalized_shape, eps=layer.eps)
            torch.sum(normalized.mul_(output_grad), 1, out=weight)
        else:
            raise TypeError(f"simulated ranks have no rule for the gradient of {type(layer).__name__}")
        torch.sum(output_grad, 1, out=self._of[layer.bias])
