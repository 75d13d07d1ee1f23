# SPDX-License-Identifier: Apache-2.0
mergewise_library(simulation
  SOURCES assumptions.cpp hardware.cpp kernel_costs.cpp memory_fit.cpp scenario.cpp simulated_advice.cpp
          simulation.cpp simulation_inputs.cpp simulation_query.cpp simulated_cases.cpp
          assumed_links.cpp step_fit.cpp simulation_notes.cpp simulation_ranking.cpp simulation_summary.cpp
          memory_remedy.cpp sharded_candidates.cpp sharded_case.cpp
  DEPENDS mergewise::advice mergewise::loaders mergewise::result mergewise::sharding
  PRIVATE fmt::fmt Threads::Threads)
