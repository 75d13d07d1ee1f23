# SPDX-License-Identifier: Apache-2.0
# The libraries of Ubuntu 22.04, for `ci/test.sh oldest`. Debian 12 has its CLI11 already.
name: mergewise-oldest
channels:
  - conda-forge
  - nodefaults
dependencies:
  - fmt=8.1
  - libhwloc=2.7
  - nlohmann_json=3.10.5
  - openblas=0.3.20
  - yaml-cpp=0.7
  - zlib=1.2.11
