// SPDX-License-Identifier: Apache-2.0
#include "bench/plan/unmeasured.hpp"

#include "bench/cost/measured_cluster.hpp"
#include "bench/cost/two_rounds.hpp"
#include "bench/plan/messages.hpp"

#include <algorithm>

namespace mergewise {

bool sends_unmeasured(const MergePlan& plan, const TimeModel& model, const Cluster& cluster,
                      int ranks) {
  if (cluster.measurements.empty()) return false;
  const WireFormat& wire = model.wire();
  // No imported log has several groups that communicate at the same time.
  if (plan.sharding && plan.sharding->replicas > 1) return true;
  const auto scaled = [&](Collective collective, Bytes bytes) {
    return is_scaled(cluster, collective, ranks, bytes);
  };
  if (wire.dense()) {
    return std::ranges::any_of(messages_of(model, plan), [&](const Message& message) {
      // The norm's few bytes cost only the latency, which every measurement includes.
      return message.bytes > kNormBytes && scaled(message.collective, message.input_bytes());
    });
  }
  // nccl-tests has no test of the hierarchical exchange's rounds between nodes.
  if (is_hierarchical(wire.spec(), cluster, ranks)) return true;
  return std::ranges::any_of(plan.groups, [&](const Group& group) {
    const Bytes message = model.wire_bytes(group.begin, group.end);
    if (wire.spec().bits == 0) return scaled(model.collective(), message / wire.messages());
    const Bytes share = share_bytes(wire, message, ranks);
    return scaled(Collective::kAllToAll, share * ranks) || scaled(Collective::kAllGather, share);
  });
}

}  // namespace mergewise
