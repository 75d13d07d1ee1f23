// SPDX-License-Identifier: Apache-2.0
// A trace does not identify tensors, so it cannot show that a layer's output reaches the loss. A
// frozen prefix is therefore what runs directly before the trained layers and looks like a model.
#include "bench/tools/traces/reader/frozen_prefix.hpp"

#include "bench/core/text.hpp"
#include "bench/tools/traces/reader/layers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <limits>

namespace mergewise::detail {
namespace {

using TraceLayers = std::vector<const TraceOp*>;

/// Fewer plain matmuls than this are more likely to compute labels or to transform the data.
constexpr std::ptrdiff_t kMinPrefixMatmuls = 3;
/// Matmuls that are left out get a note if they take more than this share of the forward pass.
constexpr double kShareWorthANote = 0.1;

/// Returns the sorted times that a frozen prefix cannot span.
std::vector<Nanoseconds> prefix_limits(const TraceEvents& events,
                                       const std::vector<TracePass>& passes) {
  std::vector<Nanoseconds> limits{std::numeric_limits<Nanoseconds>::lowest()};
  const std::int64_t thread = passes.front().forward.front()->thread;
  for (const auto* list : {&events.steps, &events.updates, &events.nodes}) {
    for (const TraceOp& span : *list) limits.insert(limits.end(), {span.start, span.end});
  }
  for (const TraceOp& span : events.phases) {
    if (span.thread == thread) limits.insert(limits.end(), {span.start, span.end});
  }
  for (const TracePass& pass : passes) limits.push_back(pass.forward.back()->end);
  std::ranges::sort(limits);
  return limits;
}

/// Returns a thread's layers and matmuls between `from` and `to`, without nested ones.
TraceLayers layers_between(const TraceEvents& events, std::int64_t thread, Nanoseconds from,
                           Nanoseconds to) {
  TraceLayers layers;
  auto op = std::ranges::partition_point(events.layers,
                                         [&](const TraceOp& layer) { return layer.start < from; });
  for (; op != events.layers.end() && op->start < to; ++op) {
    if (op->thread != thread || op->end > to) continue;
    if (!layers.empty() && op->contains(*layers.back())) layers.pop_back();
    if (layers.empty() || !layers.back()->contains(*op)) layers.push_back(&*op);
  }
  return layers;
}

/// Returns whether the layers' output has the width of their input, as in the last block of a deep
/// stack.
bool can_be_stacked(const TraceEvents& events, const TraceLayers& layers) {
  const TraceShape data = layer_arguments(events, *layers.front()).data;
  for (const TraceShape& weight : layer_arguments(events, *layers.back()).weights) {
    if (weight.empty()) continue;
    return !data.empty() && std::find(data.begin() + 1, data.end(), weight.front()) != data.end();
  }
  return false;
}

/// Where the last run of all trained layers in `before` ends, or its beginning if it has none.
/// Such a run is another pass of the whole model, as in an evaluation.
TraceLayers::const_iterator after_other_passes(const TraceEvents& events, const TraceLayers& before,
                                               TraceLayers trained) {
  const auto has_no_weights = [&](const TraceOp* op) {
    return layer_arguments(events, *op).weights.empty();
  };
  std::erase_if(trained, has_no_weights);
  TraceLayers weighted = before;
  std::erase_if(weighted, has_no_weights);
  if (trained.empty() || (weighted.size() > trained.size() && can_be_stacked(events, trained))) {
    return before.begin();
  }
  const auto run =
      std::find_end(weighted.begin(), weighted.end(), trained.begin(), trained.end(),
                    [&](const TraceOp* a, const TraceOp* b) {
                      return a->name == b->name && layer_arguments(events, *a).weights ==
                                                       layer_arguments(events, *b).weights;
                    });
  if (run == weighted.end()) return before.begin();
  return std::next(std::ranges::find(before, run[std::ssize(trained) - 1]));
}

struct PrefixSearch {
  TraceLayers frozen_prefix;
  bool other_pass = false;  ///< an earlier pass of the whole model was left out
  bool matmuls = false;     ///< slow matmuls were left out
};

PrefixSearch search_prefix(const TraceEvents& events, const TracePass& pass, Nanoseconds limit) {
  const TraceOp& first = *pass.forward.front();
  const TraceLayers before = layers_between(events, first.thread, limit, first.start);
  if (before.empty()) return {};
  const auto own = after_other_passes(
      events, before, layers_between(events, first.thread, first.start, pass.start));
  const auto layer = std::find_if(own, before.end(),
                                  [&](const TraceOp* op) { return is_layer(events.name_of(*op)); });
  const auto begin = layer - own >= kMinPrefixMatmuls ? own : layer;
  Nanoseconds left_out = 0;
  for (auto op = own; op != begin; ++op) left_out += (*op)->end - (*op)->start;
  const Nanoseconds start = begin == before.end() ? first.start : (*begin)->start;
  return {TraceLayers(begin, before.end()), own != before.begin(),
          left_out > kShareWorthANote * (pass.forward.back()->end - start)};
}

}  // namespace

void find_frozen_prefixes(const TraceEvents& events, std::vector<TracePass>& passes,
                          std::vector<std::string>& notes) {
  const std::vector<Nanoseconds> limits = prefix_limits(events, passes);
  std::vector<PrefixSearch> searches;
  for (TracePass& pass : passes) {
    const auto next = std::ranges::upper_bound(limits, pass.forward.front()->start);
    const PrefixSearch& search =
        searches.emplace_back(search_prefix(events, pass, *std::prev(next)));
    if (!search.frozen_prefix.empty()) pass.frozen_prefix = search.frozen_prefix.front();
  }
  // The medians hide what fewer than half of the passes have.
  const auto is_usual = [&](const auto& has) {
    return 2 * std::ranges::count_if(searches, has) >= std::ssize(searches);
  };
  const auto has_prefix = [](const PrefixSearch& search) { return !search.frozen_prefix.empty(); };
  if (is_usual(has_prefix)) {
    const TraceLayers& frozen_prefix =
        std::find_if(searches.rbegin(), searches.rend(), has_prefix)->frozen_prefix;
    notes.push_back(
        fmt::format("the forward time includes {} frozen or no_grad {} before the first trained "
                    "one, from {} on",
                    frozen_prefix.size(), frozen_prefix.size() == 1 ? "layer" : "layers",
                    excerpt(events.name_of(*frozen_prefix.front()))));
  }
  if (is_usual([](const PrefixSearch& search) { return search.other_pass; })) {
    notes.emplace_back(
        "the forward time leaves out an earlier pass through layers of the same shapes, taken for "
        "an evaluation: if it is a frozen teacher, a real step takes longer");
  }
  if (is_usual([](const PrefixSearch& search) { return search.matmuls; })) {
    notes.emplace_back(
        "the forward time leaves out matmuls before the first layer, taken for data "
        "preparation: if they are frozen layers, a real step takes longer");
  }
}

}  // namespace mergewise::detail
