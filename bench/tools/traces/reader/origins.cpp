// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/reader/origins.hpp"

#include <algorithm>
#include <iterator>
#include <set>
#include <unordered_map>

namespace mergewise::detail {
namespace {

struct ForwardSite {
  const TraceOp* call = nullptr;
  const TraceOp* module = nullptr;
};

/// Maps each sequence number to the forward operation that created its autograd function. That is
/// the last operation with this number.
std::unordered_map<std::int64_t, ForwardSite> forward_sites_of(const TraceEvents& events,
                                                               const TracePass& pass) {
  std::unordered_map<std::int64_t, ForwardSite> sites;
  std::vector<const TraceOp*> open;
  auto next = events.modules.begin();
  const TraceOp* call = nullptr;
  for (const TraceOp* op : pass.forward) {
    for (; next != events.modules.end() && next->start <= op->start; ++next) {
      if (next->thread == op->thread) open.push_back(&*next);
    }
    while (!open.empty() && !open.back()->contains(*op)) open.pop_back();
    if (call == nullptr || op->start >= call->end) call = op;
    sites[op->sequence] = {call, open.empty() ? nullptr : open.back()};
  }
  return sites;
}

}  // namespace

std::string_view bare_name(std::string_view function) {
  if (const auto scope = function.rfind("::"); scope != std::string_view::npos) {
    function.remove_prefix(scope + 2);
  }
  const auto last_letter = function.find_last_not_of("0123456789");
  const std::string_view text = function.substr(0, last_letter + 1);
  constexpr std::string_view kBackward = "Backward";
  return text.ends_with(kBackward) && text.size() > kBackward.size()
             ? text.substr(0, text.size() - kBackward.size())
             : function;
}

bool only_reshapes(std::string_view function) {
  static const std::set<std::string_view> kForms{
      "T",      "Transpose", "Permute",      "View",  "UnsafeView", "Reshape",
      "Expand", "ToCopy",    "ReshapeAlias", "Clone", "Slice"};
  return kForms.contains(bare_name(function));
}

std::vector<GradientOrigin> gradient_origins(const TraceEvents& events, const TracePass& pass) {
  auto sites = forward_sites_of(events, pass);
  std::unordered_map<std::int64_t, std::vector<GradientOrigin>> by_thread;
  for (const TraceOp* node : pass.nodes) {
    auto& earlier = by_thread[node->thread];
    const bool inherits = !earlier.empty() && only_reshapes(events.name_of(*node)) &&
                          !only_reshapes(events.name_of(*earlier.back().producer));
    const TraceOp* producer = inherits ? earlier.back().producer : node;
    earlier.push_back(
        {node, sites[node->sequence].call, producer, sites[producer->sequence].module});
  }
  std::vector<GradientOrigin> origins;
  for (const TraceOp* gradient : pass.gradients) {
    const auto& all = by_thread[gradient->thread];
    const auto after = std::ranges::partition_point(
        all, [&](const auto& origin) { return origin.last->start <= gradient->start; });
    origins.push_back(after == all.begin() ? GradientOrigin{} : *std::prev(after));
  }
  return origins;
}

}  // namespace mergewise::detail
