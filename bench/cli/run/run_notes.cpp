// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/run/run_notes.hpp"

#include "bench/core/device_kind.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/device_rules.hpp"
#include "bench/loaders/load_workloads.hpp"
#include "bench/result/untimed.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace mergewise {
namespace {

std::string missing_compressor_note(const RunConfig& config,
                                    const std::vector<LoadedWorkload>& workloads) {
  std::set<std::string> for_compression;
  for (const LoadedWorkload& loaded : workloads) {
    for (const ChoiceConfig& compressor : compressors_of(config, loaded)) {
      if (compressor.id != "none") return "";
      for (const ChoiceConfig& strategy : strategies_of(config, loaded, compressor)) {
        if (strategy.id == "omgs" || strategy.id == "mergecomp")
          for_compression.insert(strategy.id);
      }
    }
  }
  if (for_compression.empty()) return "";
  return fmt::format(
      "{} {} made for compressed gradients, and this run has none: add --compressor topk",
      join_with_and(std::vector(for_compression.begin(), for_compression.end())),
      for_compression.size() > 1 ? "were" : "was");
}

}  // namespace

std::vector<std::string> one_rank_notes(const RunRequest& request, const RunConfig& config) {
  if (std::ranges::max(config.ranks) > 1) return {};
  const bool takes_all =
      !request.ranks || request.ranks->is_all() || request.flags.device == DeviceKind::kCuda;
  return takes_all ? std::vector{one_rank_text(config.device)} : std::vector<std::string>();
}

std::vector<std::string> unusual_case_notes(const RunConfig& config,
                                            const std::vector<LoadedWorkload>& workloads) {
  std::vector<std::string> notes{missing_compressor_note(config, workloads)};
  std::erase(notes, "");
  return notes;
}

}  // namespace mergewise
