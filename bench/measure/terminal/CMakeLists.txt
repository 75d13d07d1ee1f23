# SPDX-License-Identifier: Apache-2.0
mergewise_library(terminal
  SOURCES costs_text.cpp device_line.cpp placement_summary.cpp progress.cpp
  DEPENDS mergewise::cluster_check
  PRIVATE fmt::fmt)
