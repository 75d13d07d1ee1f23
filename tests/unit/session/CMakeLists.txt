# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_session
  SOURCES calibration_facts_test.cpp calibration_record_test.cpp compressed_set_test.cpp compression_error_test.cpp
          rank_group_test.cpp ranking_test.cpp records_test.cpp sweep_table_test.cpp workload_compute_test.cpp
  DEPENDS mergewise::session
  LABELS unit)
