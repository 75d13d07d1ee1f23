# SPDX-License-Identifier: Apache-2.0
mergewise_library(sharding
  SOURCES fsdp_code.cpp mesh_costs.cpp peak_memory.cpp sharded_advice.cpp sharding_block.cpp switches.cpp
  DEPENDS mergewise::advice mergewise::result mergewise::strategies mergewise::workloads
  PRIVATE fmt::fmt)
