# SPDX-License-Identifier: Apache-2.0
mergewise_library(stats
  SOURCES comparison.cpp drift.cpp student.cpp time_ranges.cpp stopping.cpp summary.cpp trimmed_mean.cpp
  DEPENDS mergewise::core)
