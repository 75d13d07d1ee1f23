# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_config
  SOURCES json_member_test.cpp
          depth_and_size_test.cpp duration_test.cpp garbage_test.cpp json_test.cpp node_test.cpp
          resolve_config_test.cpp run_config_errors_test.cpp run_config_test.cpp
          simulate_config_test.cpp yaml_test.cpp
  DEPENDS mergewise::config fmt::fmt nlohmann_json::nlohmann_json
  LABELS unit TIMEOUT 180)
# With the real registries, so that a new strategy or model needs no change here.
mergewise_test(unit_config_files
  SOURCES shipped_configs_test.cpp
  DEPENDS mergewise::config mergewise::kernels mergewise::loaders mergewise::strategies mergewise::workloads
  LABELS unit)
