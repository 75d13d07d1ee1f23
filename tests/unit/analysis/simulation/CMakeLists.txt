# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_simulation
  SOURCES mesh_costs_test.cpp simulation_inputs_test.cpp simulation_test.cpp
  DEPENDS mergewise::simulation
  LABELS unit TIER slow)
