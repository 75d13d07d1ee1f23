// SPDX-License-Identifier: Apache-2.0
#include "bench/result/resume.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/result/facts.hpp"
#include "bench/result/run_differences.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <map>
#include <random>
#include <set>

namespace mergewise {
namespace {

// A requeued job may find another build or other hosts. The result lists the environment of each
// start.
constexpr std::string_view kMayDifferOnResuming[]{"interfaces", "nccl_network", "version."};

// Their profiles, calibrations and blocks go with them.
void drop_unfinished_sets(Result& result) {
  std::set<SetKey> unfinished;
  for (const CaseRecord& record : result.cases) {
    const CaseStatus status = record.outcome.status;
    if (status == CaseStatus::kPartial || status == CaseStatus::kFailed)
      unfinished.insert(set_key_of(record));
  }
  std::erase_if(result.cases,
                [&](const CaseRecord& record) { return unfinished.contains(set_key_of(record)); });
  std::set<std::string> profiles;
  std::set<std::string> blocks;
  for (const CaseRecord& record : result.cases) {
    profiles.insert(record.set.profile);
    blocks.insert(block_name(record));
  }
  std::erase_if(result.profiles, [&](const auto& one) { return !profiles.contains(one.first); });
  std::erase_if(result.calibrations,
                [&](const Calibration& one) { return !result.profiles.contains(one.profile); });
  std::erase_if(result.order, [&](const std::string& block) { return !blocks.contains(block); });
}

std::optional<RunDifference> change_since(const Result& finished, const Result& result) {
  nlohmann::json now = facts_of_result(result);
  // The user may have fixed a script that failed, but one name must not stand for two versions.
  if (finished.cases.empty()) now.erase("scripts");
  return difference_of_facts(facts_of_result(finished), now, kMayDifferOnResuming);
}

struct FinishedPart {
  Result result;
  bool is_whole = false;
};

FinishedPart finished_part(const std::filesystem::path& file, const Result& result) {
  const auto reject = [&](const std::string& why, const char* advice) {
    return InputError(fmt::format("cannot resume {}: {}; {}leave out --resume to start anew",
                                  file.string(), why, advice));
  };
  try {
    Result earlier = read_result(file);
    if (!earlier.setup)
      throw reject("it has no `setup`, which `mergewise run` of this version writes", "");
    if (earlier.method != result.method) {
      throw reject(fmt::format("it was measured with `method` {}, and this release has {}",
                               earlier.method, result.method),
                   "finish it with the release that started it, or ");
    }
    const std::size_t stored_cases = earlier.cases.size();
    drop_unfinished_sets(earlier);
    if (const auto change = change_since(earlier, result)) {
      throw reject(
          fmt::format("{} was {} and is now {}", change->field, change->before, change->now),
          "run it as it was, or ");
    }
    const bool is_whole = earlier.cases.size() == stored_cases;
    return {.result = std::move(earlier), .is_whole = is_whole};
  } catch (const DamagedResult& error) {
    throw reject(fmt::format("it is damaged ({})", error.why()), "");
  } catch (const nlohmann::json::exception& error) {
    throw reject(fmt::format("it is damaged ({})", excerpt(error.what(), 200)), "");
  }
}

}  // namespace

std::string new_run_id() {
  std::random_device entropy;
  return fmt::format("{:08x}{:08x}", entropy(), entropy());
}

void sort_sets(std::vector<CaseRecord>& cases, const std::vector<SetKey>& order) {
  std::map<SetKey, std::size_t> places;
  for (const SetKey& key : order) places.emplace(key, places.size());
  std::ranges::stable_sort(cases, {}, [&](const CaseRecord& record) {
    const auto found = places.find(set_key_of(record));
    return found == places.end() ? places.size() : found->second;
  });
}

std::string block_name(const CaseRecord& record) {
  const JobRecord& job = record.job;
  const std::string& sweep = record.choice.sweep;
  const std::string ranks = job.cluster.empty()
                                ? std::to_string(job.running_ranks)
                                : fmt::format("{} on {}", job.ranks,
                                              network_title(job.cluster, job.gbps, job.latency_us));
  return fmt::format("{}/{}/{}/{}{}", job.model, record.choice.strategy, record.set.compressor,
                     ranks, sweep.empty() ? "" : "/" + sweep);
}

void check_same_convolutions(const Result& result, const std::string& model, std::int64_t batch,
                             const GpuCompute& compute) {
  if (result.resumed.empty()) return;
  for (const CaseRecord& record : result.cases) {
    const int before = record.set.compute ? record.set.compute->cudnn_convolutions : 0;
    if (record.job.model != model || record.job.batch != batch ||
        is_skipped(record.job.ratio_fit) || before == compute.cudnn_convolutions)
      continue;
    throw InputError(
        fmt::format("cannot resume: cuDNN ran {} of '{}' and now runs {}, so the cases are not "
                    "comparable; leave out --resume to start anew",
                    counted(before, "convolution"), model, compute.cudnn_convolutions));
  }
}

bool resume_from(Result& result, const std::filesystem::path& file) {
  auto [earlier, is_whole] = finished_part(file, result);
  if (earlier.cases.empty()) {
    result.run_id = earlier.run_id;
    result.fitted_jobs = std::move(earlier.fitted_jobs);
    return false;
  }
  earlier.resumed.push_back({.started = result.started,
                             .environment = result.environment,
                             .kept_cases = earlier.cases.size()});
  earlier.config = result.config;
  earlier.setup = result.setup;
  earlier.complete = false;
  earlier.advice = {};
  result = std::move(earlier);
  return is_whole;
}

}  // namespace mergewise
