# SPDX-License-Identifier: Apache-2.0
mergewise_library(terminal
  SOURCES costs_text.cpp device_line.cpp placement_summary.cpp progress.cpp run_conditions.cpp
  DEPENDS mergewise::cluster_check mergewise::screen
  PRIVATE fmt::fmt)
