# SPDX-License-Identifier: Apache-2.0
mergewise_library(run
  SOURCES benchmark_set.cpp budget.cpp calibrated_costs.cpp case_set.cpp expected_time.cpp
          memory_need.cpp needed_collectives.cpp pipeline.cpp
          plan_cases.cpp plan_sensitivity.cpp rank_planners.cpp records.cpp stored_costs.cpp result_writer.cpp set_costs.cpp set_preparer.cpp
          stop_signals.cpp testbed.cpp verified_plans.cpp
  DEPENDS mergewise::backend mergewise::calibration mergewise::cluster_check mergewise::verdict mergewise::ratio mergewise::terminal
  PRIVATE fmt::fmt mergewise::diagnose)
