# SPDX-License-Identifier: Apache-2.0
mergewise_library(plan
  SOURCES blocks.cpp bound.cpp changed_costs.cpp chunks.cpp comm_ratio.cpp contention.cpp deferral.cpp
          fsdp_schedule.cpp merge_plan.cpp messages.cpp micro_batches.cpp min_latency.cpp next_forward.cpp plan_hash.cpp
          plan_json.cpp queueing.cpp speed_response.cpp time_model.cpp timeline.cpp unmeasured.cpp zero_schedule.cpp
  DEPENDS mergewise::cost
  PRIVATE fmt::fmt nlohmann_json::nlohmann_json)
