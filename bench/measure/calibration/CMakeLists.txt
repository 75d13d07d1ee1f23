# SPDX-License-Identifier: Apache-2.0
mergewise_library(calibration
  SOURCES calibrate.cpp calibrate_compressor.cpp calibrate_two_rounds.cpp calibration_fit.cpp calibration_record.cpp
          calibrator.cpp cluster_file.cpp compression_error.cpp compute_load.cpp overlap_costs.cpp rank_group_calibrator.cpp rank_group.cpp
  DEPENDS mergewise::timing mergewise::backend mergewise::cluster_check
  PRIVATE fmt::fmt)
