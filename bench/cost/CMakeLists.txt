# SPDX-License-Identifier: Apache-2.0
mergewise_library(cost
  SOURCES algorithm.cpp cluster.cpp cluster_loader.cpp cost_model.cpp fitted_cost.cpp kernel_costs.cpp line_fit.cpp link_kind.cpp measured_cluster.cpp profile.cpp profile_loader.cpp robust_line.cpp segment_fit.cpp slowed_costs.cpp two_rounds.cpp wire.cpp
  DEPENDS mergewise::config nlohmann_json::nlohmann_json
  PRIVATE fmt::fmt)
