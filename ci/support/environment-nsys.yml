# SPDX-License-Identifier: Apache-2.0
# The nightly tests record NVTX ranges with the nsys that this package contains.
name: nsys
channels:
  - conda-forge
  - nodefaults
dependencies:
  - nsight-compute>=2025.2
