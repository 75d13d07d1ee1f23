// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/run/needed_collectives.hpp"

#include "bench/cost/two_rounds.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/strategies/registry.hpp"

#include <algorithm>

namespace mergewise {
namespace {

std::vector<Collective> dense_collectives(const RunConfig& config, const LoadedWorkload& job) {
  const TimeModel model(times_of(job.workload));
  std::vector<Collective> all;
  for (const ChoiceConfig& choice : strategies_of(config, job, {"none", {}})) {
    const auto strategy = make_strategy(choice.id);
    std::ranges::copy(strategy->collectives(model, choice.options), std::back_inserter(all));
    std::ranges::copy(strategy->optional_collectives(), std::back_inserter(all));
  }
  // A command runs after the calibration, and its plan may split buckets.
  if (!job.commands.empty())
    all.insert(all.end(), {Collective::kReduceScatter, Collective::kAllGather});
  return all;
}

}  // namespace

// A rank contributes a shard of the uncompressed gradients to an all-gather, or a whole compressed
// message, or a share of one.
std::vector<NeededCollective> needed_collectives(const RunSettings& settings,
                                                 const RankGroup& group, Bytes largest) {
  if (group.ranks == 1) return {};
  const Bytes element = size_of(settings.config.grad_dtype);
  // One uncompressed message can take minutes on a link for compressed ones. A job with a ratio
  // needs its time anyway, because tracking judges the network by it.
  const bool has_ratio = std::ranges::any_of(
      settings.workloads, [](const LoadedWorkload& job) { return job.ratio.has_value(); });
  std::vector<NeededCollective> needed{{Collective::kAllReduce, has_ratio ? largest : 0}};
  const auto need = [&](Collective collective, Bytes bytes) {
    if (group.refused.contains(collective)) return;
    auto known = std::ranges::find(needed, collective, &NeededCollective::collective);
    if (known == needed.end()) known = needed.insert(known, {collective, 0});
    known->largest = std::max(known->largest, (bytes + element - 1) / element * element);
  };
  std::int64_t tensors = 0;
  for (const LoadedWorkload& job : settings.workloads)
    tensors = std::max(tensors, std::ssize(job.workload.tensors));
  const auto shard = static_cast<Bytes>(
      shard_of(static_cast<std::size_t>(largest / element), 0, group.ranks).count);
  for (const ChoiceConfig& choice : settings.config.compressors) {
    const WireFormat wire(compressor_spec(choice.id, choice.options), element);
    const Bytes message = wire.wire_bytes(largest, tensors);
    need(Collective::kAllReduce, std::min(message, largest));
    if (group.topology(choice).hierarchical()) continue;  // Its exchange is timed as a whole.
    if (wire.spec().bits != 0) {
      const Bytes share = share_bytes(wire, message, group.ranks);
      need(Collective::kAllToAll, share * group.ranks);
      need(Collective::kAllGather, share);
    } else if (wire.collective() != Collective::kAllReduce) {
      need(wire.collective(), message);
    }
    for (const LoadedWorkload& job : settings.workloads) {
      if (!wire.dense() || job.costs.all_reduce) continue;
      for (const Collective collective : dense_collectives(settings.config, job))
        need(collective, collective == Collective::kAllGather ? shard * element : largest);
    }
  }
  return needed;
}

}  // namespace mergewise
