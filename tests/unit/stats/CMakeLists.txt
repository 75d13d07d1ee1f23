# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_stats
  SOURCES comparison_test.cpp drift_test.cpp time_ranges_test.cpp stopping_test.cpp summary_test.cpp
  DEPENDS mergewise::stats
  LABELS unit)
