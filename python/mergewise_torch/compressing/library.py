# SPDX-License-Identifier: Apache-2.0
"""Older pickles look for CompressionError in this module."""

from mergewise_torch.errors import CompressionError as CompressionError
