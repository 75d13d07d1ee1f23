# SPDX-License-Identifier: Apache-2.0
# A conda environment for x86-64 Linux in which `pip install .` needs neither root nor system packages (docs/install.md).
# ci/environment-cuda.yml adds GPU support.
name: mergewise
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python=3.12
  - pip
  # With this sysroot the binary needs only glibc 2.28, the version of RHEL 8.
  - gxx_linux-64=13
  - sysroot_linux-64=2.28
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
  - libhwloc=2.*=default*
  # hwloc needs libxml2, and this is its build without ICU. ICU would make the wheel need a recent libstdc++.
  - libxml2-16=2.15.4=hbdfff7e_1
  - openblas=*=pthreads*
  - zlib
