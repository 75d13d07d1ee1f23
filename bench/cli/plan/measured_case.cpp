// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/plan/measured_case.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/planning.hpp"
#include "bench/result/memory_flags.hpp"
#include "bench/settings/bucket_caps.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/verdict/step_evidence.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace mergewise {
namespace {

using CasePointers = std::vector<const CaseRecord*>;

// The ratio 0 stands for a job that asks for none.
bool is_of_job(const CaseRecord& record, const CaseQuery& query) {
  const auto allows = [](const auto& values, const auto& value) {
    return values.empty() || std::ranges::contains(values, value);
  };
  const auto names = [](const std::vector<std::string>& words, const std::string& name) {
    return words.empty() || std::ranges::any_of(words, [&](const std::string& word) {
             return spelled_as(word, std::span(&name, 1)) == name ||
                    short_name_of(word) == as_id(name);
           });
  };
  const JobFlags& job = query.job;
  return names(job.models, record.job.model) && names(job.config.clusters, record.job.cluster) &&
         (job.model.accelerator.empty() ||
          names({job.model.accelerator}, record.job.accelerator)) &&
         allows(job.batches, record.job.batch) && allows(job.config.ranks, record.job.ranks) &&
         allows(job.config.bandwidths_gbps, record.job.gbps) &&
         allows(job.config.latencies_us, record.job.latency_us.value_or(0)) &&
         allows(query.ratios, requested_ratio(record.job.ratio_fit).value_or(0));
}

bool has_given_options(const CaseRecord& record, Options given) {
  if (given.values().empty()) return true;
  if (record.choice.strategy == kDdpBaseline && !given.contains("first_cap_bytes") &&
      (given.contains("caps") || given.contains("cap_bytes"))) {
    if (ddp_setting(given).caps != ddp_setting(record.choice.options).caps) return false;
    given.erase("caps");
    given.erase("cap_bytes");
  }
  const std::vector<OptionSpec> specs = make_strategy(record.choice.strategy)->options();
  const Options wanted = resolve(specs, given);
  const Options own = resolve(specs, record.choice.options);
  return std::ranges::all_of(given.values(), [&](const auto& option) {
    return wanted.values().at(option.first) == own.values().at(option.first);
  });
}

std::string option_flags(const CaseRecord& record) {
  Options named = record.choice.named_options.value_or(record.choice.options);
  if (record.choice.options.contains("file"))
    named = Options({{"file", record.choice.options.values().at("file")}});
  if (record.choice.strategy == kDdpBaseline &&
      ddp_setting(record.choice.options).caps.size() == 1) {
    for (const char* name : {"caps", "cap_bytes", "first_cap_bytes"}) named.erase(name);
    named.set("bucket_cap_mb", cap_mebibytes(ddp_setting(record.choice.options).caps.front()));
  }
  std::vector<std::string> flags;
  for (const auto& [name, value] : named.values())
    flags.push_back("--option " + shell_word(name + "=" + to_string(value)));
  return join(flags, " ");
}

std::vector<std::string> flags_of_case(const CaseRecord& record) {
  std::string compressor = record.set.compressor;
  std::ranges::replace(compressor, ' ', ',');
  return {"--model " + shell_word(record.job.model),
          fmt::format("--comm-ratio {}", requested_ratio(record.job.ratio_fit).value_or(0)),
          fmt::format("--batch {}", record.job.batch),
          fmt::format("--ranks {}", record.job.ranks),
          "--cluster " + shell_word(record.job.cluster),
          "--gpu " + shell_word(record.job.accelerator),
          fmt::format("--network-gbps {}", record.job.gbps),
          fmt::format("--network-latency-us {}", record.job.latency_us.value_or(0)),
          "--compressor " + shell_word(compressor),
          option_flags(record)};
}

// Each line has only the flags that tell cases apart which the flags before them do not.
std::string lines_of_flags(const CasePointers& cases) {
  constexpr std::size_t kMaxLines = 40;
  std::vector<std::vector<std::string>> flags;
  for (const CaseRecord* record : cases) flags.push_back(flags_of_case(*record));
  std::vector<std::string> lines(cases.size());
  const auto distinct = [](const std::vector<std::string>& all) {
    return std::set(all.begin(), all.end()).size();
  };
  for (std::size_t flag = 0; flag < flags.front().size(); ++flag) {
    std::vector<std::string> longer = lines;
    for (std::size_t i = 0; i < lines.size(); ++i) {
      if (!flags[i][flag].empty()) longer[i] += " " + flags[i][flag];
    }
    if (distinct(longer) > distinct(lines)) lines = std::move(longer);
  }
  std::string text;
  for (std::size_t i = 0; i < std::min(lines.size(), kMaxLines); ++i)
    text += "\n " + (lines[i].empty() ? " (no further flag)" : lines[i]);
  return lines.size() > kMaxLines ? text + fmt::format("\n  and {} more", lines.size() - kMaxLines)
                                  : text;
}

template <typename Predicate>
void prefer(CasePointers& cases, const Predicate& is_usual) {
  if (std::ranges::any_of(cases, is_usual))
    std::erase_if(cases, [&](const CaseRecord* record) { return !is_usual(record); });
}

void reject_other_flags(JobFlags job, const std::string& file) {
  job.models.clear();
  job.batches.clear();
  job.model.accelerator.clear();
  job.config.clusters.clear();
  job.config.ranks.clear();
  job.config.bandwidths_gbps.clear();
  job.config.latencies_us.clear();
  if (job.empty()) return;
  throw InputError(fmt::format(
      "{} has its plans already, so flags only choose one: leave out those that describe a job",
      file));
}

}  // namespace

const CaseRecord& measured_case(const Result& result, const CaseQuery& query,
                                const std::string& file) {
  reject_other_flags(query.job, file);
  std::vector<std::string> strategies;
  CasePointers of_strategy;
  for (const CaseRecord& record : result.cases) {
    add_if_new(strategies, record.choice.strategy);
  }
  const std::string strategy = spelled_as(query.strategy, strategies);
  for (const CaseRecord& record : result.cases) {
    if (record.choice.strategy == strategy && !is_swept(record)) of_strategy.push_back(&record);
  }
  if (of_strategy.empty()) {
    throw InputError(fmt::format("{} has {}: give one of them with --strategy", file,
                                 join_with_and(strategies)));
  }
  const std::string compressor =
      query.compressor.empty() ? "" : label_of(parse_compressor(query.compressor.back()));
  CasePointers found = of_strategy;
  std::erase_if(found, [&](const CaseRecord* record) {
    return !is_of_job(*record, query) || !has_given_options(*record, query.options) ||
           (!compressor.empty() && record->set.compressor != compressor &&
            !(query.compressor.back() == compressor &&
              record->set.compressor.starts_with(compressor + " ")));
  });
  if (found.empty()) {
    throw InputError(
        fmt::format("no case of '{}' in {} matches the flags, expected one of these:{}",
                    excerpt(query.strategy), file, lines_of_flags(of_strategy)));
  }
  prefer(found, [&](const CaseRecord* record) {
    return record->set.compressor == (compressor.empty() ? "none" : compressor);
  });
  prefer(found, [&](const CaseRecord* record) {
    return record->choice.named_options &&
           record->choice.named_options->values().size() == query.options.values().size();
  });
  prefer(found, [](const CaseRecord* record) { return !gathers_16_bit_weights(*record); });
  prefer(found, [](const CaseRecord* record) { return !rounds_gradients(*record); });
  if (found.size() > 1) {
    throw InputError(fmt::format("{} has {} plans of '{}': choose one with these flags:{}", file,
                                 found.size(), excerpt(query.strategy), lines_of_flags(found)));
  }
  const CaseRecord& record = *found.front();
  if (record.planned.plan.groups.empty() || record.planned.plan.kind() == PlanKind::kSharded) {
    throw InputError(fmt::format(
        "{} has no whole plan of '{}'{}: make one with --model or --profile", file,
        excerpt(query.strategy),
        record.outcome.reason.empty() ? "" : " (" + excerpt(record.outcome.reason, 200) + ")"));
  }
  return record;
}

}  // namespace mergewise
