# SPDX-License-Identifier: Apache-2.0
# Declares the test programs, one per source directory. They are built for short compile times rather than for speed.
enable_testing()
include(GoogleTest)

add_library(mergewise_test_options INTERFACE)
target_link_libraries(mergewise_test_options INTERFACE mergewise_options GTest::gmock fmt::fmt)

# The headers that nearly every test includes are precompiled.
file(CONFIGURE OUTPUT test_headers.cpp CONTENT "")
add_library(mergewise_test_headers OBJECT ${PROJECT_BINARY_DIR}/test_headers.cpp)
target_link_libraries(mergewise_test_headers PRIVATE mergewise_test_options)
target_precompile_headers(mergewise_test_headers PRIVATE
  <gmock/gmock.h> <gtest/gtest.h> <fmt/format.h> <chrono> <filesystem> <fstream> <random> <span> <thread>)
# ccache can keep clang's precompiled header only if it has no timestamp.
target_compile_options(mergewise_test_options INTERFACE "$<$<CXX_COMPILER_ID:Clang>:SHELL:-Xclang -fno-pch-timestamp>")
mergewise_untimed(mergewise_test_headers)

function(mergewise_compile_as_test target)
  target_link_libraries(${target} PRIVATE mergewise_test_options mergewise_test_paths ${ARGN})
  if(NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
    target_precompile_headers(${target} REUSE_FROM mergewise_test_headers)
  endif()
  mergewise_untimed(${target})
endfunction()

# mergewise_test_suite(NAME SOURCES a.cpp ... DEPENDS mergewise::core ...): sources that are compiled once for all the
# programs that name them in DEPENDS.
function(mergewise_test_suite name)
  cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS" ${ARGN})
  add_library(${name} OBJECT ${arg_SOURCES})
  mergewise_compile_as_test(${name} ${arg_DEPENDS})
endfunction()

# Timeouts are stated for a release build. Unoptimized kernels and planners take many times as long.
set(mergewise_timeout_factor 1)
if(CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(mergewise_timeout_factor 10)
endif()

# mergewise_test(NAME SOURCES a.cpp ... DEPENDS mergewise::core ... LABELS unit [TIMEOUT 60] [PROCESSORS 1]
#                [FILTER GTEST_FILTER] [TIER cpu|slow|extended|nightly])
# Its ctest label is TIER.LABELS, since discovered tests can have only one; `ctest -L unit` matches that too. A test that
# links CUDA code or a mock of it is in the tier `extended` unless it names another. The target TIER_tests builds a tier.
# `slow` has the second tier's tests for the CPU, which take long to compile or to run.
foreach(tier cpu slow extended nightly)
  add_custom_target(${tier}_tests)
endforeach()
function(mergewise_test name)
  cmake_parse_arguments(arg "" "TIMEOUT;PROCESSORS;FILTER;TIER" "SOURCES;DEPENDS;LABELS" ${ARGN})
  if(NOT arg_TIER AND arg_DEPENDS MATCHES "_cuda|_mocked|::fake_|::ptx")
    set(arg_TIER extended)
  elseif(NOT arg_TIER)
    set(arg_TIER cpu)
  endif()
  set(arg_LABELS ${arg_TIER}.${arg_LABELS})
  if(NOT arg_TIMEOUT)
    set(arg_TIMEOUT 60)
  endif()
  math(EXPR arg_TIMEOUT "${arg_TIMEOUT} * ${mergewise_timeout_factor}")
  if(NOT arg_PROCESSORS)
    set(arg_PROCESSORS 1)
  endif()
  add_executable(${name} ${arg_SOURCES})
  mergewise_compile_as_test(${name} ${arg_DEPENDS} GTest::gtest_main)
  add_dependencies(${arg_TIER}_tests ${name})
  if(NOT MERGEWISE_ALL_TESTS AND NOT arg_TIER STREQUAL "cpu")
    return()
  endif()
  if(NOT arg_FILTER)
    set(arg_FILTER *)
  endif()
  if(MERGEWISE_SANITIZE)
    # Starting a sanitized program and looking for leaks at its end take longer than most tests: it runs once for all.
    add_test(NAME ${name} COMMAND ${name} --gtest_filter=${arg_FILTER})
    file(RELATIVE_PATH directory ${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})  # ci/test.sh chooses by it.
    set_tests_properties(${name} PROPERTIES LABELS "${arg_LABELS};${directory}" TIMEOUT 900 PROCESSORS ${arg_PROCESSORS}
                         FAIL_REGULAR_EXPRESSION "Running 0 tests")
  else()
    gtest_discover_tests(${name} DISCOVERY_TIMEOUT 60 TEST_FILTER "${arg_FILTER}" PROPERTIES
      LABELS "${arg_LABELS}" TIMEOUT ${arg_TIMEOUT} PROCESSORS ${arg_PROCESSORS})
  endif()
endfunction()

# mergewise_emulate(NAME [LIBRARY...]): NAME_emulated, the objects of the program NAME on the emulated GPU of tests/emulation/ptx.
add_custom_target(emulated)
function(mergewise_emulate name)
  add_executable(${name}_emulated $<TARGET_OBJECTS:${name}>)
  target_link_libraries(${name}_emulated PRIVATE mergewise_emulated ${ARGN})
  set_target_properties(${name}_emulated PROPERTIES
    OUTPUT_NAME ${name} LINKER_LANGUAGE CXX RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/emulated/libexec)
  add_dependencies(emulated ${name}_emulated)
endfunction()

# mergewise_gpu_test(NAME SOURCES a.cpp ... [SUITES device_contract ...] DEPENDS mergewise::device_cuda ...): tests that
# run on a GPU where there is one, in ci/gpu_check.sh, and on the emulated GPU in both orders of blocks and threads.
function(mergewise_gpu_test name)
  cmake_parse_arguments(arg "" "" "SOURCES;SUITES;DEPENDS" ${ARGN})
  mergewise_test(${name} SOURCES ${arg_SOURCES} DEPENDS ${arg_SUITES} ${arg_DEPENDS} LABELS gpu TIER extended)
  mergewise_gpu_check(${name})
  if(TARGET mergewise_emulated AND MERGEWISE_ALL_TESTS)
    mergewise_emulate(${name} ${arg_SUITES} mergewise_test_paths GTest::gmock GTest::gtest_main)
    set(orders forward reverse)
    set(tiers extended nightly)
    math(EXPR timeout "300 * ${mergewise_timeout_factor}")
    foreach(order tier IN ZIP_LISTS orders tiers)
      gtest_discover_tests(${name}_emulated DISCOVERY_TIMEOUT 60 TEST_PREFIX Emulated.${order}. PROPERTIES
        LABELS ${tier}.emulated TIMEOUT ${timeout} ENVIRONMENT PTX_ORDER=${order})
    endforeach()
  endif()
endfunction()

# Leaves the targets of a directory and of all below it out of the default build.
function(mergewise_exclude_from_all directory)
  get_property(targets DIRECTORY ${directory} PROPERTY BUILDSYSTEM_TARGETS)
  set_property(TARGET ${targets} PROPERTY EXCLUDE_FROM_ALL ON)
  get_property(subdirectories DIRECTORY ${directory} PROPERTY SUBDIRECTORIES)
  foreach(subdirectory ${subdirectories})
    mergewise_exclude_from_all(${subdirectory})
  endforeach()
endfunction()

# Without MERGEWISE_ALL_TESTS, the default build has the product and what the first tier needs. Call this after all
# tests are declared.
function(mergewise_select_tiers)
  set(custom "")
  if(NOT MERGEWISE_ALL_TESTS)
    mergewise_exclude_from_all(${PROJECT_SOURCE_DIR}/tests)
    add_custom_target(first_tier ALL)
    add_dependencies(first_tier cpu_tests)
    if(MERGEWISE_BENCHMARKS)
      mergewise_exclude_from_all(${PROJECT_SOURCE_DIR}/bench/micro)
      add_dependencies(first_tier micro_planners)  # The tests of `mergewise ab` run it.
    endif()
    set(hint "This is the first tier of tests. For the others, configure with -DMERGEWISE_ALL_TESTS=ON (ci/README.md).")
    message(STATUS "${hint}")
    set(custom "set(CTEST_CUSTOM_POST_TEST \"echo ${hint}\")\n")
  endif()
  file(CONFIGURE OUTPUT CTestCustom.cmake CONTENT "${custom}")
endfunction()
