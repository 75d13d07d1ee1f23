// SPDX-License-Identifier: Apache-2.0
// The bucket nearest to the input is ready last and needed first, so neither of its halves
// overlaps with compute. In the authors' code, an empty bucket takes a layer of any size.
#include "bench/strategies/dear.hpp"

#include "bench/strategies/size_search.hpp"

#include <algorithm>

namespace mergewise {
namespace {

constexpr Bytes kDearCap = Bytes{25} << 20;

/// Returns the first tensor of each bucket, with the buckets in forward order. In the loop, [begin,
/// end) is the next layer that may join the open bucket. `next_cap` receives the smallest larger
/// cap that gives other buckets.
std::vector<std::size_t> bucket_begins(const TimeModel& model, Bytes cap,
                                       std::optional<Bytes>& next_cap, Decisions* decisions) {
  const std::vector<std::size_t>& ends = model.layer_ends();
  std::vector<std::size_t> begins;
  std::size_t bucket_end = model.tensor_count();
  for (std::size_t layer = ends.size() - 1; layer > 0; --layer) {
    const std::size_t end = ends[layer - 1];
    const std::size_t begin = layer == 1 ? 0 : ends[layer - 2];
    const Bytes together = model.bytes(begin, bucket_end);
    const bool merged = together < cap;
    if (!merged) {
      next_cap = std::min(next_cap.value_or(together + 1), together + 1);
      begins.push_back(end);
      bucket_end = end;
    }
    if (decisions == nullptr) continue;
    decisions->push_back(
        {.border = end,
         .merged = merged,
         .left = "bytes of the bucket with the next layer in forward order",
         .right = "cap_bytes",
         .left_value = static_cast<double>(together),
         .right_value = static_cast<double>(cap),
         .unit = "bytes",
         .why = merged ? "the layer fits below the cap" : "the layer would reach the cap"});
  }
  begins.push_back(0);
  if (decisions != nullptr) std::ranges::reverse(*decisions);
  return begins;
}

SizedPlan dear_plan(const TimeModel& model, const Options& complete, Decisions* decisions) {
  const bool all = complete.is_word("prefetch", "all");
  std::optional<Bytes> next_cap;
  const std::vector<std::size_t> begins =
      bucket_begins(model, complete.integer("cap_bytes"), next_cap, decisions);
  const std::size_t count = begins.size();
  MergePlan plan{"dear", {}, std::nullopt};
  plan.groups.reserve(2 * count);
  const auto end_of = [&](std::size_t i) { return i == 0 ? model.tensor_count() : begins[i - 1]; };
  for (std::size_t i = count; i-- > 0;) {
    plan.groups.push_back({begins[i], end_of(i), Collective::kReduceScatter, WhenReady{}});
  }
  for (std::size_t i = 0; i < count; ++i) {
    BeforeForward release;
    if (i > 0 && !all) release.issued_with = count + i - 1;
    plan.groups.push_back({begins[i], end_of(i), Collective::kAllGather, release});
  }
  return {std::move(plan), next_cap};
}

}  // namespace

std::vector<OptionSpec> Dear::do_options() const {
  return {{.name = "cap_bytes",
           .kind = OptionKind::kInteger,
           .summary = "a bucket is closed before a layer that would bring it to this many bytes; "
                      "tuned: the cap with the best prediction",
           .default_value = kDearCap,
           .choices = {kTuned}},
          {.name = "prefetch",
           .kind = OptionKind::kInteger,
           .summary = "buckets gathered ahead of the forward pass; all: back to back",
           .default_value = std::int64_t{1},
           .minimum = 1,
           .maximum = 1,
           .choices = {"all"}}};
}

std::vector<Collective> Dear::do_collectives(const TimeModel& model) const {
  model.require_dense("strategy 'dear'");
  return {Collective::kReduceScatter, Collective::kAllGather};
}

MergePlan Dear::do_plan(const Task& task) const {
  static_cast<void>(task.model.require_ranks("strategy 'dear'"));
  return plan_with_size(task.model, task.options, "cap_bytes", dear_plan, task.decisions);
}

}  // namespace mergewise
