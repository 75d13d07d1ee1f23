# SPDX-License-Identifier: Apache-2.0
# Third-party packages, from the distribution or from a conda environment. Gloo alone has a pinned source fallback
# (FindOrFetchGloo). Everything is looked for before the build fails, so that one message names all that is missing.
include(MergewiseConda)

set(missing "")
# The oldest versions are those of Debian 12. docs/install.md states them too.
macro(mergewise_need_version name found oldest)
  if("${found}" MATCHES "^[0-9]" AND "${found}" VERSION_LESS "${oldest}")
    list(APPEND missing "${name} ${oldest} or later (found ${found})")
  endif()
endmacro()

# mergewise_need(PACKAGE NAME [OLDEST]). find_package() is not given the version, because some packages would then
# reject their next major version.
macro(mergewise_need package name)
  find_package(${package} QUIET)
  if(NOT ${package}_FOUND)
    list(APPEND missing "${name}")
  endif()
  mergewise_need_version("${name}" "${${package}_VERSION}" "${ARGN}")
  if(missing)
    unset(${package}_DIR CACHE)  # The next attempt must look again.
  endif()
endmacro()

macro(mergewise_need_header_version name header definition oldest)
  if(EXISTS "${header}")
    file(STRINGS "${header}" header_version REGEX "^#define ${definition} ")
    string(REGEX MATCH "[0-9][0-9.]*" header_version "${header_version}")
    mergewise_need_version(${name} "${header_version}" ${oldest})
  endif()
endmacro()

# Some sites' modules set only the compiler's search paths, and not CMAKE_PREFIX_PATH.
if(NOT mergewise_conda)
  string(REPLACE ":" ";" module_prefixes "$ENV{CPATH}:$ENV{CPLUS_INCLUDE_PATH}:$ENV{LIBRARY_PATH}")
  list(FILTER module_prefixes INCLUDE REGEX "^/")
  list(TRANSFORM module_prefixes REPLACE "/(include|lib|lib64)/*$" "")
  # The compiler prefers their headers, so their libraries must come before any hint too.
  string(JOIN ":" module_prefixes $ENV{CMAKE_PREFIX_PATH} ${module_prefixes})
  set(ENV{CMAKE_PREFIX_PATH} "${module_prefixes}")
endif()

find_package(Threads REQUIRED)
mergewise_need(fmt fmt 9.1)
mergewise_need(yaml-cpp yaml-cpp 0.7)
mergewise_need(nlohmann_json nlohmann-json 3.11.2)
mergewise_need(CLI11 CLI11 2.1)
mergewise_need(ZLIB zlib)
mergewise_need_version(zlib "${ZLIB_VERSION_STRING}" 1.2.13)

find_package(PkgConfig QUIET)
# pkg-config only gives a hint, because a module's hwloc.pc may ask for packages that the build does not need.
if(PkgConfig_FOUND AND NOT mergewise_conda AND NOT CMAKE_CROSSCOMPILING)
  pkg_check_modules(HWLOC QUIET hwloc)
endif()
find_path(MERGEWISE_HWLOC_HEADERS hwloc.h HINTS ${HWLOC_INCLUDE_DIRS})
find_library(MERGEWISE_HWLOC hwloc HINTS ${MERGEWISE_HWLOC_HEADERS}/.. PATH_SUFFIXES lib lib64)
if(MERGEWISE_HWLOC_HEADERS AND MERGEWISE_HWLOC)
  add_library(PkgConfig::HWLOC UNKNOWN IMPORTED)
  set_target_properties(PkgConfig::HWLOC PROPERTIES
    IMPORTED_LOCATION "${MERGEWISE_HWLOC}" INTERFACE_INCLUDE_DIRECTORIES "${MERGEWISE_HWLOC_HEADERS}")
  find_file(hwloc_config hwloc/autogen/config.h HINTS ${MERGEWISE_HWLOC_HEADERS} NO_CACHE)
  mergewise_need_header_version(hwloc "${hwloc_config}" HWLOC_VERSION 2.9)
else()
  list(APPEND missing hwloc)
endif()

set(BLA_VENDOR OpenBLAS)
find_package(BLAS QUIET)
# Another BLAS may have a cblas.h too, so the search is for the header next to OpenBLAS's.
get_filename_component(blas_directory "${BLAS_openblas_LIBRARY}" DIRECTORY)
find_path(MERGEWISE_OPENBLAS_HEADERS openblas_config.h HINTS ${blas_directory}/../include PATH_SUFFIXES openblas)
if(BLAS_FOUND AND EXISTS "${MERGEWISE_OPENBLAS_HEADERS}/cblas.h")
  mergewise_need_header_version(OpenBLAS "${MERGEWISE_OPENBLAS_HEADERS}/openblas_config.h" OPENBLAS_VERSION 0.3.21)
else()
  list(APPEND missing OpenBLAS)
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
elseif(MERGEWISE_STEPS)
  find_package(benchmark 1.7 QUIET)
  if(NOT benchmark_FOUND)
    message(STATUS "mergewise_steps: left out (it needs Google Benchmark 1.7 or later)")
  endif()
endif()
if(missing MATCHES "Google")
  set(for_developers "  To do without Google's libraries, add -DMERGEWISE_TESTS=OFF -DMERGEWISE_BENCHMARKS=OFF.\n")
endif()

if(missing)
  foreach(path MERGEWISE_HWLOC MERGEWISE_HWLOC_HEADERS MERGEWISE_OPENBLAS_HEADERS BLAS_openblas_LIBRARY ZLIB_INCLUDE_DIR
               ZLIB_LIBRARY_RELEASE)
    unset(${path} CACHE)
  endforeach()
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
