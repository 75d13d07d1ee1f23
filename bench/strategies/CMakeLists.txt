# SPDX-License-Identifier: Apache-2.0
mergewise_library(strategies
  SOURCES deferral_search.cpp explain.cpp registry.cpp size_rule.cpp size_search.cpp strategy.cpp
          bytescheduler.cpp ddp.cpp dear.cpp given_plan.cpp horovod.cpp mergecomp.cpp mergecomp_search.cpp mg_wfbp.cpp
          omgs.cpp optimal.cpp optimal_costs.cpp optimal_general.cpp optimal_idle.cpp optimal_narrowing.cpp
          single.cpp tuned.cpp wfbp.cpp
          deepspeed.cpp deferred_gather.cpp fsdp.cpp megatron.cpp priority.cpp robust.cpp saturation.cpp xla.cpp
  DEPENDS mergewise::plan
  PRIVATE fmt::fmt)
