# SPDX-License-Identifier: Apache-2.0
"""Older pickles look for these names in this module."""

from mergewise_torch.moved import public_names

__getattr__ = public_names(__name__, "tune", "Tuning")
