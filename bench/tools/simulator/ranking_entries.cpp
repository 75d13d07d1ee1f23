// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/ranking_entries.hpp"

#include "bench/strategies/dtype_option.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace mergewise {
namespace {

constexpr std::array<std::pair<const char*, const char*>, 3> kOnceInAStep{
    {{"sync", "last"}, {"reshard_after_forward", "false"}, {"reshard_after_backward", "false"}}};

bool is_listed(const ChoiceConfig& entry, const std::vector<ChoiceConfig>& entries) {
  return std::ranges::contains(entries, entry);
}

}  // namespace

void gather_in_available_type(std::vector<ChoiceConfig>& entries,
                              const SimulatedWorkload& workload) {
  if (workload.has_bf16 && workload.profile.param_dtype != DType::kFloat16) return;
  for (ChoiceConfig& entry : entries) {
    ChoiceConfig in_fp16 = entry;
    for (const char* type : {detail::kParamDtype, detail::kReduceDtype}) {
      if (entry.options.is_word(type, "bf16")) in_fp16.options.set(type, std::string("fp16"));
    }
    if (!is_listed(in_fp16, entries)) entry = std::move(in_fp16);
  }
}

void add_16_bit_reduction(std::vector<ChoiceConfig>& entries) {
  const auto sums_in_fp32 = std::ranges::find_if(entries, [](const ChoiceConfig& entry) {
    return entry.id == "fsdp" && detail::names_16_bits(entry.options, detail::kParamDtype) &&
           !entry.options.contains(detail::kReduceDtype);
  });
  if (sums_in_fp32 == entries.end()) return;
  ChoiceConfig rounding = *sums_in_fp32;
  rounding.options.set(detail::kReduceDtype, rounding.options.word(detail::kParamDtype));
  if (!is_listed(rounding, entries)) entries.push_back(std::move(rounding));
}

void communicate_once(ChoiceConfig& entry) {
  const bool names_other_sync =
      entry.options.contains("sync") && !entry.options.is_word("sync", "last");
  if (entry.id != "fsdp" || names_other_sync) return;
  for (const auto& [name, value] : kOnceInAStep) {
    if (entry.options.contains(name)) continue;
    entry.options.set(name, std::string(value));
    entry.inherited.emplace_back(name);
  }
}

std::optional<ChoiceConfig> communicating_as_named(ChoiceConfig entry) {
  bool was_changed = false;
  for (const auto& [name, value] : kOnceInAStep) {
    if (std::erase(entry.inherited, name) == 0) continue;
    entry.options.erase(name);
    was_changed = true;
  }
  return was_changed ? std::optional(std::move(entry)) : std::nullopt;
}

}  // namespace mergewise
