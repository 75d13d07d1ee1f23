// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/replayable.hpp"

#include "bench/core/error.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

bool all_are(const MergePlan& plan, std::size_t begin, std::size_t end, Collective collective) {
  return std::all_of(plan.groups.begin() + static_cast<std::ptrdiff_t>(begin),
                     plan.groups.begin() + static_cast<std::ptrdiff_t>(end),
                     [&](const Group& bucket) { return bucket.collective == collective; });
}

/// The gathered buckets must be those that were scattered. Otherwise ranks would send shards that
/// they have not summed.
bool gathers_what_it_scatters(const MergePlan& plan, std::size_t backward) {
  for (std::size_t i = backward; i < plan.groups.size(); ++i) {
    const bool found = std::any_of(
        plan.groups.begin(), plan.groups.begin() + static_cast<std::ptrdiff_t>(backward),
        [&](const Group& scattered) {
          return scattered.begin == plan.groups[i].begin && scattered.end == plan.groups[i].end;
        });
    if (!found) return false;
  }
  return true;
}

bool replayable(const MergePlan& plan, int micro_batches) {
  const std::size_t all = plan.groups.size();
  const std::size_t backward = backward_buckets_of(plan);
  const PlanKind kind = plan.kind();
  if (kind == PlanKind::kChunks || kind == PlanKind::kSharded) return false;
  if (kind == PlanKind::kFsdp2) return never_stalls(plan.sharding.value()) && micro_batches == 1;
  if (kind == PlanKind::kDeferredGathers || kind == PlanKind::kZero) return true;
  if (backward == all) return all_are(plan, 0, all, Collective::kAllReduce);
  return all_are(plan, 0, backward, Collective::kReduceScatter) &&
         all_are(plan, backward, all, Collective::kAllGather) &&
         gathers_what_it_scatters(plan, backward);
}

}  // namespace

std::size_t backward_buckets_of(const MergePlan& plan) {
  if (has_fixed_order(plan)) return plan.groups.size();
  if (const auto norm = norm_index(plan)) return *norm;
  const auto first = std::ranges::find_if(plan.groups, is_before_forward);
  return static_cast<std::size_t>(first - plan.groups.begin());
}

void check_replayable(const MergePlan& plan, const BucketCompressor* compressor,
                      int micro_batches) {
  if (compressor != nullptr) {
    const std::size_t all = plan.groups.size();
    const Collective needed = compressor->collective();
    if (!plan.chunking && backward_buckets_of(plan) == all && all_are(plan, 0, all, needed)) return;
    throw UnsupportedError(fmt::format(
        "the plan of strategy '{}' cannot be replayed with compressor '{}': expected ready buckets "
        "that are each sent by {}, as its messages need it; choose another strategy or compressor",
        plan.strategy, compressor->spec().id, name_of(needed)));
  }
  if (replayable(plan, micro_batches)) return;
  throw UnsupportedError(fmt::format(
      "the plan of strategy '{}' cannot be replayed: expected all-reduces of ready buckets, or "
      "reduce-scatters of ready buckets that are gathered again before the next forward pass; use "
      "`mergewise simulate` to see it in the performance model",
      plan.strategy));
}

}  // namespace mergewise
