# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_run
  SOURCES budget_test.cpp case_set_test.cpp compressed_set_test.cpp
          ratio_test.cpp records_test.cpp verdict_test.cpp workload_compute_test.cpp
  DEPENDS mergewise::advice mergewise::run
  LABELS unit)
