// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/calibration/rank_group.hpp"

#include "bench/loaders/workload_profile.hpp"
#include "bench/measure/calibration/calibration_fit.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

// A variant whose largest size falls short of another one's by this factor is not used, because
// plans depend on large sizes.
constexpr Bytes kMaxSizeShortfall = 16;

std::optional<CostModel>& variant_of(CollectiveCost& cost, CostVariant variant) {
  switch (variant) {
    case CostVariant::kIsolated:
      return cost.isolated;
    case CostVariant::kBackToBack:
      return cost.back_to_back;
    case CostVariant::kBesideCompute:
      break;
  }
  return cost.beside_compute;
}

// The largest size that any variant was measured with.
Bytes largest_measured(const MeasuredCosts& measured) {
  Bytes reach = 0;
  for (const MeasuredVariant& variant : measured.variants) {
    if (!variant.points.empty()) reach = std::max(reach, variant.points.back().bytes);
  }
  return reach;
}

}  // namespace

// A slow link that a ratio speeds up stands for the slowed link of several GPUs, whose waits hold
// the same SMs at every rate.
HeldNetwork held_network(const JobShape& shape, const LinkWaits& waits) {
  if (!shape.held) return {};
  const auto time = [](const std::optional<CollectiveCost>& cost) {
    return cost ? HeldNetwork::Time(cost->planning()) : HeldNetwork::Time();
  };
  const RunConfig::Link& link = shape.held->link;
  const RunConfig::Link slowed = with_waits(link, waits);
  const CollectiveCosts costs =
      shape.has_link() ? nominal_costs(slowed, shape.ranks) : shape.held->costs;
  return {.name = shape.has_link()
                      ? fmt::format("an emulated link of {} us and {} Gbit/s", link.a_us, link.gbps)
                      : shape.network().title(),
          .ranks = shape.ranks,
          .gbps = std::min(link.gbps, slowed.gbps),
          .all_reduce = time(costs.all_reduce),
          .reduce_scatter = time(costs.reduce_scatter),
          .all_gather = time(costs.all_gather),
          .all_to_all = time(costs.all_to_all)};
}

std::string unsupported_topology(const std::vector<ChoiceConfig>& compressors,
                                 const std::vector<std::string>& places) {
  for (const ChoiceConfig& choice : compressors) {
    std::string why = unsupported_topology(compressor_spec(choice.id, choice.options), places);
    if (!why.empty()) return why;
  }
  return "";
}

CostModel& part_of(CompressorCost& cost, const std::string& key) {
  if (key == "rounds") return cost.rounds ? *cost.rounds : cost.rounds.emplace();
  if (key == "reduce") return cost.reduce;
  return key == "compress" ? cost.compress : cost.decompress;
}

void store_costs(RankGroup& group, const std::string& label, const CompressorCosts& measured) {
  const auto parts = measured.parts();
  for (const auto& [key, part] : parts) {
    if (part->variants.front().points.empty()) return;
  }
  for (const auto& [key, part] : parts) {
    const std::string name = fmt::format("{} {}", key, label);
    std::erase_if(group.calibrations,
                  [&](const Calibration& known) { return known.collective == name; });
    auto [calibration, fitted] = describe_local(name, part->variants.front());
    calibration.compressor = label;
    calibration.compressor_part = key;
    group.calibrations.push_back(std::move(calibration));
    part_of(group.compressors[label], key) = std::move(fitted);
  }
}

void store_costs(RankGroup& group, Collective collective, const MeasuredCosts& measured) {
  const std::string name = name_of(collective);
  std::erase_if(group.calibrations,
                [&](const Calibration& calibration) { return calibration.collective == name; });
  CollectiveCost cost;
  bool known = false;
  const Bytes reach = largest_measured(measured);
  for (const MeasuredVariant& variant : measured.variants) {
    if (variant.points.empty()) continue;
    auto [calibration, model] =
        describe_calibration(collective, variant, group.ranks, group.connection.gbps);
    const Bytes largest = variant.points.back().bytes;
    if (largest < reach / kMaxSizeShortfall) {
      calibration.used = "nothing";
      calibration.used_line = false;
      calibration.why = fmt::format("measured up to {} only, under another condition up to {}",
                                    human_bytes(largest), human_bytes(reach));
    } else {
      variant_of(cost, variant.variant) = std::move(model);
      known = true;
    }
    group.calibrations.push_back(std::move(calibration));
  }
  cost_of(group.costs, collective).reset();
  if (known) cost_of(group.costs, collective) = std::move(cost);
}

}  // namespace mergewise
