# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_cost
  SOURCES algorithm_test.cpp cluster_test.cpp cost_model_test.cpp fitted_cost_test.cpp line_fit_test.cpp measured_cluster_test.cpp osu_traces_test.cpp
    kernel_costs_test.cpp profile_test.cpp segment_fit_test.cpp two_rounds_test.cpp wire_test.cpp
  DEPENDS mergewise::cost mergewise::workloads fmt::fmt
  LABELS unit)
