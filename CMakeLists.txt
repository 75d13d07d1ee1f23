# SPDX-License-Identifier: Apache-2.0
cmake_minimum_required(VERSION 4.4)
set(version_file python/mergewise_export/__init__.py)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${version_file})
file(STRINGS ${version_file} version REGEX "^__version__ = ")
string(REGEX MATCH "[0-9.]+" version "${version}")
project(mergewise VERSION ${version} LANGUAGES CXX
        DESCRIPTION "Benchmark suite for gradient bucketing and compression in data-parallel training")

option(MERGEWISE_TESTS "Build the tests" ON)
option(MERGEWISE_ALL_TESTS "Build and register the later tiers of tests too (ci/README.md)" OFF)
option(MERGEWISE_BENCHMARKS "Build the Google Benchmark programs in bench/micro" ON)
option(MERGEWISE_STEPS "Build mergewise_steps, if Google Benchmark is installed" ON)
option(MERGEWISE_WERROR "Treat warnings as errors" OFF)
option(MERGEWISE_QUICK_BUILD "In a unity build, merge the libraries that no benchmark times, and optimize them less" OFF)
set(MERGEWISE_EDITED_SOURCES "" CACHE STRING "Sources that a quick build compiles alone, relative to the checkout")
set(MERGEWISE_SANITIZE "" CACHE STRING "Sanitizers to build with, e.g. address,undefined or thread")

# A target's sources share most of their templates, so they compile several times faster together.
if(PROJECT_IS_TOP_LEVEL)
  option(CMAKE_UNITY_BUILD "Compile each target as one unit" ON)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 0 CACHE STRING "The most sources in a unit; 0 for no limit")
endif()

list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
# The installed binary finds its libraries relative to its own path, and cuBLAS where NVIDIA's packages put it.
set(CMAKE_INSTALL_RPATH "$ORIGIN/../lib" /usr/local/cuda/lib64)

include(MergewiseOptions)       # mergewise_options: language level, warnings, sanitizers
include(MergewiseDependencies)  # the third-party packages
include(MergewiseTargets)       # mergewise_library()
include(MergewiseCuda)          # the CUDA language, where there is nvcc
include(MergewiseNvtx)          # NVTX's headers, where they are

if(MERGEWISE_TESTS)
  include(MergewiseTests)       # mergewise_test()
endif()

# This target builds the binary with all that it and the Python packages load.
add_custom_target(mergewise ALL)

# In layer order: a directory may use only those above it (checked by ci/check_layers.py).
add_subdirectory(bench/core)
add_subdirectory(bench/stats)
add_subdirectory(bench/config)
add_subdirectory(workloads)
add_subdirectory(bench/cost)
add_subdirectory(bench/plan)
add_subdirectory(bench/strategies)
add_subdirectory(bench/loaders)
add_subdirectory(bench/result)
add_subdirectory(bench/verdict)
add_subdirectory(bench/screen)
add_subdirectory(bench/settings)
add_subdirectory(bench/describe)
add_subdirectory(bench/papers)
add_subdirectory(bench/diagnose)
add_subdirectory(bench/device)
add_subdirectory(kernels)
add_subdirectory(kernels/capi)
add_subdirectory(bench/distributed/net)
add_subdirectory(bench/distributed/control)
add_subdirectory(bench/distributed/launch)
add_subdirectory(bench/runtime/nvtx)
add_subdirectory(bench/runtime/collective)
add_subdirectory(bench/runtime/replay)
add_subdirectory(bench/runtime/timing)
add_subdirectory(bench/runtime/backend)
add_subdirectory(bench/measure/cluster_check)
add_subdirectory(bench/measure/calibration)
add_subdirectory(bench/measure/terminal)
add_subdirectory(bench/measure/run)
add_subdirectory(bench/measure/session)
add_subdirectory(bench/measure/dry_run)
add_subdirectory(bench/measure/ratio)
add_subdirectory(bench/measure/repeat)
add_subdirectory(bench/measure/layers)
add_subdirectory(bench/measure/selftest)
# The tools are built on the benchmark.
add_subdirectory(bench/tools/plan_export)
add_subdirectory(bench/tools/simulator/sharding)
add_subdirectory(bench/tools/simulator)
add_subdirectory(bench/tools/advice)
add_subdirectory(bench/tools/advice/sharding)
add_subdirectory(bench/tools/advice/simulated)
add_subdirectory(bench/tools/advice/stored)
add_subdirectory(bench/tools/recommend)
add_subdirectory(bench/tools/traces/reader)
add_subdirectory(bench/tools/traces/steps)
add_subdirectory(bench/tools/traces/run)
add_subdirectory(bench/tools/traces/fsdp)
add_subdirectory(bench/tools/traces/diagnosis)
# Conda's Google Benchmark is a shared library that needs a newer libstdc++ than a portable wheel may.
if(benchmark_FOUND AND MERGEWISE_STEPS AND NOT mergewise_portable)
  add_subdirectory(bench/steps)
endif()
add_subdirectory(bench/cli)
# The thread sanitizer's tests and the fuzzers need only some of the libraries.
if(MERGEWISE_QUICK_BUILD AND CMAKE_UNITY_BUILD AND NOT MERGEWISE_SANITIZE MATCHES "thread|fuzzer")
  include(MergewiseQuickBuild)
endif()
if(MERGEWISE_BENCHMARKS)
  add_subdirectory(bench/micro)
endif()
if(MERGEWISE_TESTS)
  add_subdirectory(tests)
  mergewise_select_tiers()
endif()

include(MergewiseEditedSources)
include(MergewiseInstall)       # the program, find_package(mergewise), the bundle
