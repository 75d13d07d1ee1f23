# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_calibration
  SOURCES calibrate_compressor_test.cpp calibrate_test.cpp calibration_fit_test.cpp calibration_record_test.cpp
          compression_error_test.cpp overlap_costs_test.cpp
          compute_load_test.cpp rank_group_test.cpp
  DEPENDS mergewise::calibration mergewise::session
  LABELS unit TIER slow)
