# SPDX-License-Identifier: Apache-2.0
"""Stores a rank's error-feedback state between steps, and keeps it consistent with a GradScaler.

The state is rescaled when the loss scale changes, and rolled back when a step overflows.
"""

from __future__ import annotations

from dataclasses import dataclass

import torch

from mergewise_torch import internals
from mergewise_torch.compressing.codec import carry_over
from mergewise_torch.compressing.parameters import Names, Parameters, shaped_like


@dataclass(eq=False)
class Block:
    """The state of one bucket's parameters, which the kernels need as one contiguous tensor."""

    values: torch.Tensor
    before: torch.Tensor | None  # With a scaler, the values as they were before the step.


class Residuals:
    """The residuals of each parameter, or the momentum of dgc and signum.

    They are multiplied by the loss scale, like the gradients. Unscaling the gradients would cost a pass, and let fp16
    underflow. Only if `unscaled` is set are they stored without the scale, and the caller divides the gradients by
    `scale`.
    """

    def __init__(
        self, parameters: Parameters, floats: int, scaler: torch.amp.GradScaler | None, unscaled: bool
    ) -> None:
        self.floats = floats
        self.unscaled = unscaled and scaler is not None
        self.rolls_back = scaler is not None
        self.scale: torch.Tensor | None = None  # the loss scale of the latest step, as a tensor
        self.views: dict[str, torch.Tensor] = {}
        self._parameters, self._scaler = parameters, scaler
        self._blocks: dict[str, Block] = {}
        self._unit: torch.Tensor | None = None  # The scale that the residuals are multiplied by; None stands for 1.
        self._finite: list[torch.Tensor] = []

    def gather(self, names: Names, flat: torch.Tensor) -> None:
        """Moves the state of these parameters into `flat`, which must hold zeros and stores that state from now on."""
        # If this allocation fails, nothing has moved yet.
        block = Block(flat, torch.empty_like(flat) if self.rolls_back else None)
        pieces = flat.split([self.floats * size for size in self._parameters.sizes(names)])
        for name, piece in zip(names, pieces, strict=True):
            view = shaped_like(self._parameters.by_name[name], piece, self.floats)
            if name in self.views:
                view.copy_(self.views[name], non_blocking=flat.is_cuda)
            self.views[name], self._blocks[name] = view, block
        if block.before is not None:
            torch.nan_to_num(flat, out=block.before)

    def replace(self, tensors: dict[str, torch.Tensor], unit: float) -> None:
        """Takes copies of saved residuals, which are multiplied by `unit`."""
        self.views, self._blocks, self._finite, self._unit = {}, {}, [], None
        for name, tensor in tensors.items():
            parameter = self._parameters.by_name[name]
            self.gather((name,), torch.zeros(tensor.numel(), dtype=torch.float32, device=parameter.device))
            self.views[name].copy_(tensor.detach())
        if unit != 1:
            self._unit = torch.tensor(unit, dtype=torch.float32, device="cpu")

    def unit(self) -> float:
        return 1.0 if self._unit is None else float(self._unit)

    def depend_on(self, finite: torch.Tensor) -> None:
        """Registers a flag that is set when a bucket arrives. If it is false, settle() rolls the step back."""
        self._finite.append(finite)

    def settle(self) -> None:
        """Undoes the last step if it overflowed. The last bucket can overflow after all residuals were overwritten."""
        finite = self._take_flags()
        if finite is None or (not finite.is_cuda and finite):
            return
        for block in self._distinct_blocks():
            assert block.before is not None  # Only a state that rolls back gets flags.
            torch.where(finite.to(block.values.device), block.values, block.before, out=block.values)

    def begin_step(self) -> None:
        """Settles the last step, follows the loss scale and saves the state for a rollback, all in one pass."""
        finite, ratio = self._take_flags(), self._follow_scale(self.unscaled)
        if not self.rolls_back:
            self._multiply(ratio)
            return
        for block in self._distinct_blocks():
            assert block.before is not None
            device = block.values.device
            carry_over(
                block.values,
                block.before,
                _scalar_on(device, finite, torch.bool),
                _scalar_on(device, ratio, torch.float32),
            )

    def take(self) -> dict[str, torch.Tensor]:
        """Returns the residuals, multiplied by the current loss scale, and forgets them."""
        self.settle()
        self._multiply(self._follow_scale(False))
        taken = self.views
        self.replace({}, 1)
        return taken

    def _take_flags(self) -> torch.Tensor | None:
        """Returns whether all buckets were finite, as a tensor. It is None if the step is already settled."""
        flags, self._finite = self._finite, []
        return torch.stack([flag.to(flags[0].device) for flag in flags]).all() if flags else None

    def _follow_scale(self, unscaled: bool) -> torch.Tensor | None:
        """Returns the tensor by which the caller must multiply the residuals, or None for 1."""
        if self._scaler is not None:
            # get_scale() would wait for the GPU, except before the scaler's first use.
            now = internals.scale_of(self._scaler)
            now = torch.tensor(self._scaler.get_scale(), dtype=torch.float32, device="cpu") if now is None else now
            self.scale = now.reshape(()).clone()
        old, self._unit = self._unit, None if unscaled else self.scale
        if old is None:
            return self._unit
        return old.reciprocal() if self._unit is None else self._unit / old

    def _multiply(self, ratio: torch.Tensor | None) -> None:
        if ratio is not None and (ratio.is_cuda or ratio != 1):
            for block in self._distinct_blocks():
                block.values.mul_(on_device_of(ratio, block.values))

    def _distinct_blocks(self) -> list[Block]:
        return list(dict.fromkeys(self._blocks.values()))


def _scalar_on(device: torch.device, scalar: torch.Tensor | None, dtype: torch.dtype) -> torch.Tensor | None:
    if scalar is None:
        return None
    if scalar.is_cuda or device.type == "cpu":
        return scalar.to(device, dtype)
    return torch.full((), scalar.item(), dtype=dtype, device=device)  # A copy to a GPU would block.


def on_device_of(scalar: torch.Tensor, tensor: torch.Tensor) -> torch.Tensor:
    """Moves a GPU scalar to the tensor's device. A CPU scalar works with any tensor, and copying it would block."""
    return scalar.to(tensor.device) if scalar.is_cuda else scalar
