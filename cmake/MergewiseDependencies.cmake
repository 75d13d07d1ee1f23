# SPDX-License-Identifier: Apache-2.0
# Third-party packages, from the distribution or from a conda environment. Gloo alone has a pinned source fallback
# (FindOrFetchGloo). Everything is looked for before the build fails, so that one message names all that is missing.
include(CheckIncludeFileCXX)
include(MergewiseConda)

set(missing "")
macro(mergewise_need package name)
  find_package(${package} QUIET)
  if(NOT ${package}_FOUND)
    list(APPEND missing "${name}")
  endif()
endmacro()

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 11)
  list(APPEND missing "a C++20 compiler (g++ ${CMAKE_CXX_COMPILER_VERSION} is too old)")
endif()
find_package(Threads REQUIRED)
mergewise_need(fmt fmt)
mergewise_need(yaml-cpp yaml-cpp)
mergewise_need(nlohmann_json nlohmann-json)
mergewise_need(CLI11 CLI11)
mergewise_need(ZLIB zlib)

find_package(PkgConfig QUIET)
if(PkgConfig_FOUND AND NOT mergewise_conda)  # Conda's hwloc.pc asks for a libxml2 package that the build does not need.
  pkg_check_modules(HWLOC QUIET IMPORTED_TARGET hwloc)
endif()
if(NOT TARGET PkgConfig::HWLOC)
  find_path(MERGEWISE_HWLOC_HEADERS hwloc.h)
  find_library(MERGEWISE_HWLOC hwloc)
  if(MERGEWISE_HWLOC_HEADERS AND MERGEWISE_HWLOC)
    add_library(PkgConfig::HWLOC UNKNOWN IMPORTED)
    set_target_properties(PkgConfig::HWLOC PROPERTIES
      IMPORTED_LOCATION "${MERGEWISE_HWLOC}" INTERFACE_INCLUDE_DIRECTORIES "${MERGEWISE_HWLOC_HEADERS}")
  else()
    list(APPEND missing hwloc)
  endif()
endif()

set(BLA_VENDOR OpenBLAS)
find_package(BLAS QUIET)
check_include_file_cxx(cblas.h MERGEWISE_HAS_CBLAS)
if(NOT BLAS_FOUND OR NOT MERGEWISE_HAS_CBLAS)
  list(APPEND missing OpenBLAS)
  unset(MERGEWISE_HAS_CBLAS CACHE)  # The next attempt must look again.
endif()

if(SKBUILD)
  find_program(MERGEWISE_PATCHELF patchelf)
  if(NOT MERGEWISE_PATCHELF)
    list(APPEND missing patchelf)
  endif()
endif()

set(for_developers "")
if(MERGEWISE_TESTS)
  mergewise_need(PkgConfig pkg-config)
  mergewise_need(GTest GoogleTest)
endif()
if(MERGEWISE_BENCHMARKS)
  mergewise_need(benchmark "Google Benchmark")
endif()
if(missing MATCHES "Google")
  set(for_developers "  environment.yml has no test libraries: add -DMERGEWISE_TESTS=OFF -DMERGEWISE_BENCHMARKS=OFF there.\n")
endif()

if(missing)
  list(JOIN missing ", " missing)
  # CMake does not wrap lines that are indented.
  message(FATAL_ERROR
    "  Mergewise cannot be built without: ${missing}.\n"
    "  With root on Debian or Ubuntu, run: ci/setup.sh\n"
    "  Without root, run: conda env create -f environment.yml && conda activate mergewise\n"
    "${for_developers}"
    "  Then build again. See docs/install.md.")
endif()

include(FindOrFetchGloo)
mergewise_prepare_portable()
