# SPDX-License-Identifier: Apache-2.0
# Sets the language level, warnings and sanitizers for our own code. Link each of our targets to mergewise_options.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # We have none, and CMake leaves the sources that it scans out of a unity build.

block()
  # Clang takes the standard library of some g++, so the library's version is checked, whatever the compiler.
  try_compile(has_new_library SOURCE_FROM_CONTENT release.cpp
              "#include <version>\nstatic_assert(_GLIBCXX_RELEASE >= 16);\nint main() {}\n" NO_CACHE)
  if(NOT has_new_library OR (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 22))
    message(FATAL_ERROR "  Mergewise needs g++ 16, or clang 22 with its libstdc++, but ${CMAKE_CXX_COMPILER} is version "
                        "${CMAKE_CXX_COMPILER_VERSION}: set CXX and use a new build directory (docs/install.md)")
  endif()
endblock()

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "Build type" FORCE)
endif()

add_library(mergewise_options INTERFACE)
target_compile_features(mergewise_options INTERFACE cxx_std_23)
target_include_directories(mergewise_options INTERFACE ${PROJECT_SOURCE_DIR})
set(warnings
  -Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor -Woverloaded-virtual -Wold-style-cast
  -Wconversion -Wno-sign-conversion
  # g++ assumes that a temporary Node owns the list that it returns, but its document does.
  $<$<CXX_COMPILER_ID:GNU>:-Wno-dangling-reference>
  $<$<BOOL:${MERGEWISE_WERROR}>:-Werror>)
# An older nvcc may warn falsely, as 12.0 does of a variable that is used only in a braced list.
set(cuda_werror $<AND:$<BOOL:${MERGEWISE_WERROR}>,$<VERSION_GREATER_EQUAL:$<CUDA_COMPILER_VERSION>,12.9>>)
# The host code that nvcc generates passes only a subset of the warnings.
set(cuda_warnings -Xcompiler=-Wall,-Wextra,-Wshadow $<${cuda_werror}:-Werror=all-warnings>)
target_compile_options(mergewise_options INTERFACE
  "$<$<COMPILE_LANGUAGE:CXX>:${warnings}>" "$<$<COMPILE_LANGUAGE:CUDA>:${cuda_warnings}>")
# With the checkout's path out of __FILE__, a compiler cache serves other checkouts too.
target_compile_options(mergewise_options INTERFACE "$<$<COMPILE_LANGUAGE:CXX>:-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=>")
# On Arm the compiler would fuse multiplications and additions, which changes how the planners break ties.
target_compile_options(mergewise_options INTERFACE $<$<COMPILE_LANGUAGE:CXX>:-ffp-contract=off>)

# Some linkers, such as conda-forge's, would put our library paths before the NCCL or cuBLAS of LD_LIBRARY_PATH.
if(NOT CMAKE_CROSSCOMPILING)
  add_link_options(LINKER:--enable-new-dtags)
endif()

if(MERGEWISE_SANITIZE)
  # Applied to the link of every target, so that gtest's main carries the runtime too.
  add_compile_options(-fsanitize=${MERGEWISE_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${MERGEWISE_SANITIZE})
  if(MERGEWISE_SANITIZE MATCHES fuzzer)
    # Most comparisons are the sanitizers' own, and tracing them takes half of the fuzzers' time.
    add_compile_options(-fno-sanitize-coverage=trace-cmp,stack-depth,indirect-calls)
  endif()
  # With sanitizers' instrumentation g++ takes the untaken branch of a variant's copy for an uninitialised read.
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
endif()
