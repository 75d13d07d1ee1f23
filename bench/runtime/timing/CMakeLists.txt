# SPDX-License-Identifier: Apache-2.0
mergewise_library(timing
  SOURCES lockstep.cpp overlap_check.cpp plan_benchmark.cpp search_evaluator.cpp timed_case.cpp
  DEPENDS mergewise::replay
  PRIVATE fmt::fmt)
