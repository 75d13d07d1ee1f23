# SPDX-License-Identifier: Apache-2.0
configure_file(version.hpp.in ${PROJECT_BINARY_DIR}/generated/bench/core/version.hpp @ONLY)
mergewise_library(core
  SOURCES child_process.cpp compressor_spec.cpp compressor_table.cpp dtype.cpp error.cpp launcher_variables.cpp
          median.cpp options.cpp quantity.cpp size_list.cpp standard_output.cpp table.cpp terminal.cpp text.cpp units.cpp
  PRIVATE fmt::fmt)
target_include_directories(mergewise_core PUBLIC $<BUILD_INTERFACE:${PROJECT_BINARY_DIR}/generated>)
