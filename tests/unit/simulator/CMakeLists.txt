# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_simulator
  SOURCES cluster_ranking_test.cpp mesh_costs_test.cpp simulation_inputs_test.cpp simulation_test.cpp
  DEPENDS mergewise::simulator
  LABELS unit TIER slow)
