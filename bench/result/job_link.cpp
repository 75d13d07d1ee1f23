// SPDX-License-Identifier: Apache-2.0
#include "bench/result/job_link.hpp"

#include "bench/core/text.hpp"
#include "bench/plan/link_rate.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

namespace mergewise {
namespace {

bool has_fitted_link(const CaseRecord& record) {
  return record.job.ratio_fit && !is_skipped(record.job.ratio_fit) && record.timed.summary;
}

}  // namespace

std::optional<Nanoseconds> fitted_latency(const CaseRecord& record) {
  if (!has_fitted_link(record)) return std::nullopt;
  if (record.set.overlapped_latency_ns) return record.set.overlapped_latency_ns;
  if (record.timed.link) return record.timed.link->a_us * 1e3;
  return record.set.collective_latency_ns;
}

std::optional<double> fitted_gbps(const CaseRecord& record, const Profile& profile) {
  if (!has_fitted_link(record)) return std::nullopt;
  if (record.timed.link) return record.timed.link->gbps;
  const std::vector<std::string>& hosts = record.set.hosts;
  const auto ranks_per_host = hosts.empty() ? 1 : std::ranges::count(hosts, hosts.front());
  return counted_gbps(record.job.ratio_fit.value(), profile, static_cast<int>(ranks_per_host));
}

std::optional<double> fitted_gbps(const CaseRecord& record, const Profiles& profiles) {
  const auto profile = profiles.find(record.set.profile);
  return profile == profiles.end() ? std::nullopt : fitted_gbps(record, profile->second);
}

std::string fitted_latency_text(std::span<const CaseRecord> cases) {
  constexpr double kAlike = 0.95;
  std::vector<Nanoseconds> latencies;
  for (const CaseRecord& record : cases) {
    if (const auto latency = fitted_latency(record)) latencies.push_back(*latency);
  }
  if (latencies.empty()) return "";
  const auto [least, greatest] = std::ranges::minmax(latencies);
  return (least >= kAlike * greatest ? "" : human_time(least) + " to ") + human_time(greatest);
}

std::string rate_text(double gbps) {
  return gbps < 100 ? fmt::format("{:.3g}", gbps) : fixed(gbps, 0);
}

}  // namespace mergewise
