// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/cluster_groups.hpp"

#include "bench/result/memory_flags.hpp"

#include <fmt/format.h>

#include <map>
#include <tuple>

namespace mergewise {
namespace {

// The order is that of the table.
enum class SentTypes { kAsInDdp, kHalfWeights, kHalfGradients };

SentTypes sent_types(const ClusterEntry& entry, std::span<const CaseRecord> cases) {
  if (entry.is_hook || rounds_gradients(cases[entry.cases.front()]))
    return SentTypes::kHalfGradients;
  return entry.half_weights ? SentTypes::kHalfWeights : SentTypes::kAsInDdp;
}

std::string heading_of(SentTypes types, int bytes) {
  const char* words = "fp32";
  if (types == SentTypes::kHalfWeights) words = "16-bit weights";
  if (types == SentTypes::kHalfGradients) words = "16-bit gradients (lossy)";
  return fmt::format("{} bytes for each parameter, with {}:", bytes, words);
}

}  // namespace

bool hook_has_own_baseline(const ClusterRanking& ranking, std::span<const CaseRecord> cases) {
  if (ranking.baselines.empty()) return false;
  const std::optional<HookStep>& hook = cases[ranking.baselines.front()].predicted.with_hook;
  return hook && hook->uncompressed;
}

std::vector<EntryGroup> entry_groups(const ClusterRanking& ranking,
                                     std::span<const CaseRecord> cases) {
  std::map<std::tuple<SentTypes, int>, EntryGroup> by_bytes;
  for (std::size_t i = 0; i < ranking.entries.size(); ++i) {
    const ClusterEntry& entry = ranking.entries[i];
    const std::optional<int> bytes = entry.bytes_per_parameter;
    const SentTypes types = bytes || !entry.place ? sent_types(entry, cases) : SentTypes::kAsInDdp;
    EntryGroup& group = by_bytes[{types, -bytes.value_or(0)}];
    group.entries.push_back(i);
    if (bytes) group.heading = heading_of(types, *bytes);
    if (entry.is_hook && hook_has_own_baseline(ranking, cases))
      group.heading = "Against DDP's default without a compressor:";
  }
  std::vector<EntryGroup> groups;
  for (auto& [key, group] : by_bytes) groups.push_back(std::move(group));
  return groups;
}

}  // namespace mergewise
