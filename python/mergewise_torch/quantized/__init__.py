# SPDX-License-Identifier: Apache-2.0
"""Implements int8 and int4: an all-reduce of quantized blocks in two rounds. It knows neither DDP nor FSDP.

Start reading at all_reduce.py. layout.py defines the messages, and portable.py the arithmetic.
"""

from mergewise_torch.quantized.all_reduce import QuantizedAllReduce
from mergewise_torch.quantized.devices import kernels_for, self_check
from mergewise_torch.quantized.kernels import Kernels
from mergewise_torch.quantized.layout import BITS, Layout
from mergewise_torch.quantized.peers import Peers
from mergewise_torch.quantized.portable import PortableKernels
from mergewise_torch.quantized.seeds import checksum_of, seed_of
from mergewise_torch.quantized.simulated import simulated_all_reduce
from mergewise_torch.quantized.topology import Topology

__all__ = [
    "BITS",
    "Kernels",
    "Layout",
    "Peers",
    "PortableKernels",
    "QuantizedAllReduce",
    "Topology",
    "checksum_of",
    "kernels_for",
    "seed_of",
    "self_check",
    "simulated_all_reduce",
]
