# SPDX-License-Identifier: Apache-2.0
# A conda environment for Linux in which `pip install .` needs neither root nor system packages (docs/install.md).
# ci/environment-cuda.yml adds GPU support.
name: mergewise
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python=3.12
  - pip
  # This is g++ 13 for the machine's architecture.
  - cxx-compiler=1.10
  - ccache
  - cmake>=3.25
  - git
  - ninja
  - patchelf
  # These four stay close to the versions of Debian 12 and Ubuntu 24.04, which the tests run with.
  - cli11=2.4
  - fmt=9.1
  - nlohmann_json=3.11
  - yaml-cpp-static=0.8
  # Google Benchmark is for mergewise_steps.
  - benchmark
  - libhwloc=2.*=default*
  - openblas=*=pthreads*
  - zlib
