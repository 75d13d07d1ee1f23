# SPDX-License-Identifier: Apache-2.0
"""Provides Mergewise's gradient compressors as a DDP communication hook. docs/pytorch.md describes its use.

Start reading at call.py. The package is not called `compression`, since that would hide the function of this name.
"""

from mergewise_torch.compressing.codec import Codec
from mergewise_torch.compressing.settings import Settings, settings_of
from mergewise_torch.compressing.state import CompressionState, compression_hook

__all__ = ["Codec", "CompressionState", "Settings", "compression_hook", "settings_of"]
