# SPDX-License-Identifier: Apache-2.0
# The newest compiler and libraries, for `ci/test.sh newest`. Remove build/newest* to get later ones.
name: mergewise-newest
channels:
  - conda-forge
  - nodefaults
dependencies:
  - benchmark
  - cli11
  - cmake
  - conda-gcc-specs
  - fmt
  - gxx
  - libhwloc=*=default*
  - nlohmann_json
  - openblas
  - yaml-cpp
  - zlib
