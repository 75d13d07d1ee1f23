// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/run/resumed_request.hpp"

#include "bench/config/resolve_config.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <fstream>

namespace mergewise {
namespace {

// Until this method, `--device cuda` measured only all GPUs in place of a list of ranks.
constexpr int kLastMethodWithoutRankLists = 10;

nlohmann::json stored_value(const nlohmann::json& result, const std::string& path) {
  const nlohmann::json::json_pointer pointer(path);
  return result.contains(pointer) ? result.at(pointer) : nlohmann::json();
}

std::vector<std::string> keep_earlier_compute(RunRequest& request, const nlohmann::json& result) {
  if (!is_gpu(device_of(request))) return {};
  std::vector<std::string> kept;
  const bool uses_plain_compute = &requested_compute(request) == &request.compute;
  ComputeRequest& compute = uses_plain_compute ? request.compute : request.compute_on_gpus.value();
  const auto keep = [&](auto member, const std::string& key, auto earlier) {
    if (compute.*member || stored_value(result, "/config/compute/" + key) != name_of(earlier))
      return;
    compute.*member = earlier;
    kept.push_back(fmt::format("`{}: {}`", key, name_of(earlier)));
  };
  if (compute_mode_of(request) == ComputeMode::kGemm)
    keep(&ComputeRequest::mode, "mode", ComputeMode::kTimed);
  if (compute_mode_of(request) == ComputeMode::kGemm) {
    keep(&ComputeRequest::precision, "precision", Precision::kTf32);
    keep(&ComputeRequest::precision, "precision", Precision::kFp32);
  }
  keep(&ComputeRequest::priority, "priority", StreamPriority::kNormal);
  return kept;
}

std::vector<std::string> keep_earlier_ranks(RunRequest& request, const nlohmann::json& result) {
  const nlohmann::json ranks = stored_value(result, "/config/ranks");
  if (!ranks.is_array() || ranks.size() != 1 || !ranks.front().is_number_integer()) return {};
  const int earlier = ranks.front();
  const bool emulates_peers = request.link && request.link->ranks > 0;
  const bool had_one_by_default =
      earlier == 1 && !request.ranks && !request.flags.ranks && !emulates_peers;
  const bool had_list_dropped = request.flags.device == DeviceKind::kCuda && request.ranks &&
                                request.ranks->numbers.size() > 1 &&
                                stored_value(result, "/method") <= kLastMethodWithoutRankLists;
  if (!request.flags.swept_ranks.empty() || (!had_one_by_default && !had_list_dropped)) return {};
  request.ranks = RankChoice{.numbers = {earlier}};
  return {fmt::format("`ranks: [{}]`", earlier)};
}

}  // namespace

std::vector<std::string> keep_earlier_defaults(RunRequest& request,
                                               const std::filesystem::path& result) {
  if (std::error_code ignored; !std::filesystem::is_regular_file(result, ignored)) return {};
  const auto document = nlohmann::json::parse(std::ifstream(result), nullptr, false);
  std::vector<std::string> kept = keep_earlier_compute(request, document);
  for (std::string& key : keep_earlier_ranks(request, document)) kept.push_back(std::move(key));
  if (kept.empty()) return {};
  return {"--resume goes on with the earlier run's " + join_with_and(kept)};
}

}  // namespace mergewise
