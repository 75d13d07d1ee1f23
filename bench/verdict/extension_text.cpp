// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/extension_text.hpp"

#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

namespace mergewise {
namespace {

std::string ranks_phrase(const std::set<int>& ranks) {
  std::vector<std::string> numbers;
  for (const int count : ranks) numbers.push_back(std::to_string(count));
  return join_with_and(numbers) + " ranks";
}

}  // namespace

std::vector<std::string> extension_sentences(std::span<const CaseRecord> cases) {
  struct Ranks {
    std::set<int> measured;
    std::set<int> extended;
  };
  std::map<std::string, Ranks> by_cluster;
  for (const CaseRecord& record : cases) {
    const JobRecord& job = record.job;
    if (!record.outcome.flags.has(Flag::kCostsScaled) || job.measured_ranks.empty()) continue;
    Ranks& ranks = by_cluster[job.cluster];
    ranks.measured.insert_range(job.measured_ranks);
    if (!ranks.measured.contains(job.ranks)) ranks.extended.insert(job.ranks);
  }
  std::vector<std::string> sentences;
  for (const auto& [cluster, ranks] : by_cluster) {
    std::string text = fmt::format("The network of {} was measured on {}", excerpt(cluster),
                                   ranks_phrase(ranks.measured));
    if (ranks.extended.empty()) {
      text += ", but not with every collective and size that is sent here.";
    } else {
      const bool is_larger = *ranks.extended.rbegin() > *ranks.measured.rbegin();
      text += fmt::format(". Its times for {} are estimates from those{}.",
                          ranks_phrase(ranks.extended),
                          is_larger ? ", and a larger real network is often slower" : "");
    }
    sentences.push_back(std::move(text));
  }
  return sentences;
}

std::vector<std::string> noisy_network_sentences(std::span<const CaseRecord> cases) {
  std::map<std::string, double> noise_of;
  for (const CaseRecord& record : cases) {
    if (record.job.network_noise > 0) noise_of[record.job.cluster] = record.job.network_noise;
  }
  std::vector<std::string> sentences;
  for (const auto& [cluster, noise] : noise_of) {
    sentences.push_back(
        fmt::format("The times of {} varied by {:.0f} % in its calibration, and no interval here "
                    "includes that: "
                    "calibrate again, on quiet hosts and with a larger --budget.",
                    excerpt(cluster), 100 * noise));
  }
  return sentences;
}

}  // namespace mergewise
