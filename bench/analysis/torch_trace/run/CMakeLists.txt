# SPDX-License-Identifier: Apache-2.0
mergewise_library(torch_trace_run
  SOURCES trace_clocks.cpp trace_files.cpp trace_matches.cpp trace_run.cpp trace_waits.cpp
  DEPENDS mergewise::torch_trace_steps
  PRIVATE fmt::fmt)
