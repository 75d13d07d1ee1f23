# SPDX-License-Identifier: Apache-2.0
# What environment.yml needs in addition to build the GPU modules (docs/install.md). Building needs no GPU.
name: mergewise
channels:
  - conda-forge
  - nodefaults
dependencies:
  # CUDA 12 runs on drivers from 525 on, and 12.9 has code for every GPU from the V100 to Blackwell.
  - cuda-version=12.9
  - cuda-cuobjdump
  - cuda-cupti-dev
  - cuda-nvcc
  - cuda-nvtx-dev
  # Later releases of cuDNN do not support the V100.
  - cudnn>=9,<9.11
  - libcublas-dev
  - nccl>=2.19
