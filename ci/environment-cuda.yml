# SPDX-License-Identifier: Apache-2.0
# What environment.yml needs in addition to build the GPU modules (docs/install.md). Building needs no GPU.
name: mergewise
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gxx_linux-64=13
  - sysroot_linux-64=2.28
  # The PTX of a later CUDA would need a later driver than 580.
  - cuda-version=13.0
  - cuda-nvcc
  - cuda-nvtx-dev
  - libcublas-dev
  - nccl>=2.28
  - pip
  - pip:
      - nvidia-cuda-cupti==13.0.*
