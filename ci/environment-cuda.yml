# SPDX-License-Identifier: Apache-2.0
# What builds the GPU modules (docs/install.md). Building needs no GPU. nvcc 12.9 brings g++ 14, so it cannot share the
# environment of environment.yml. The build finds this one next to that, by the same name with "-cuda" added.
name: mergewise-cuda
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
