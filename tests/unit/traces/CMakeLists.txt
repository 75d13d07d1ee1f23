# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_traces
  SOURCES torch_trace_faults_test.cpp torch_trace_names_test.cpp torch_trace_test.cpp torch_trace_trainings_test.cpp
  DEPENDS mergewise::traces nlohmann_json::nlohmann_json
  LABELS unit)
