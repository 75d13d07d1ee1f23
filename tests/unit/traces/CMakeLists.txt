# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_traces_reader
  SOURCES faults_test.cpp names_test.cpp import_test.cpp training_loops_test.cpp
  DEPENDS mergewise::traces_reader nlohmann_json::nlohmann_json
  LABELS unit TIER slow)
