# SPDX-License-Identifier: Apache-2.0
# A conda environment for Linux in which `pip install .` needs neither root nor system packages (docs/install.md).
# A second environment, ci/environment-cuda.yml, adds GPU support.
name: mergewise
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python>=3.12
  - pip
  - gxx>=16
  - binutils
  # With this, the compiler finds the environment's headers and libraries.
  - conda-gcc-specs
  - ccache
  - cmake>=4.4
  - git
  - ninja
  - patchelf
  - cli11>=2.7
  - fmt>=12.2
  - nlohmann_json>=3.12
  - yaml-cpp-static>=0.8
  # Google Benchmark is for mergewise_steps.
  - benchmark
  - libhwloc=2.*=default*
  - openblas=*=pthreads*
  - zlib
