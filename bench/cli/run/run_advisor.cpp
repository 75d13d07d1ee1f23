// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/run/run_advisor.hpp"

#include "bench/loaders/shipped_configs.hpp"
#include "bench/result/untimed.hpp"
#include "bench/tools/advice/advice_files.hpp"
#include "bench/tools/advice/advice_text.hpp"
#include "bench/tools/advice/result_advice.hpp"
#include "bench/tools/simulator/memory_fit.hpp"

#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

JsonMember advice_of_run(const Result& result, const AdviceRequest& request) {
  const std::vector<SettingAdvice> settings = advise_on(result, request);
  JsonMember advice;
  *advice = advice_json(settings);
  const auto has_one_rank = [](const CaseRecord& record) {
    return sends_nothing(record.outcome.flags);
  };
  if (settings.empty() && std::ranges::all_of(result.cases, has_one_rank))
    (*advice)["headline"] = "There is no advice, since one rank sends nothing.";
  return advice;
}

}  // namespace

Advisor run_advisor(const AdviceRequest& request, JobOwner owner) {
  return {training_fits, [request](const Result& result) { return advice_of_run(result, request); },
          [](const Result& result, const ResultDirectory& directory) {
            return write_advice_files(*result.advice, directory, " (for defer_updates)");
          },
          [](const Result& result, const std::filesystem::path& file) {
            return advice_text(with_plan_paths(*result.advice, file), AdviceLength::kBrief);
          },
          [request, owner](const Result& result) {
            return asked_advice(result, request.framework.has_value(), owner);
          }};
}

JobOwner owner_of_stored(const std::string& name) {
  const bool is_shipped = std::ranges::contains(shipped_configs(), name, &ShippedConfig::id);
  return is_shipped ? JobOwner::kMergewise : JobOwner::kUser;
}

std::optional<ScreenAdvice> asked_advice(const Result& result, bool names_framework,
                                         JobOwner owner) {
  const bool is_asked =
      names_framework || (owner == JobOwner::kUser && !result.verdict.has_several_jobs());
  if (!is_asked || result.advice->is_null()) return std::nullopt;
  std::optional<ScreenAdvice> advice = screen_advice(*result.advice);
  if (!advice && names_framework) advice = {.sentence = result.advice->at("headline")};
  return advice;
}

}  // namespace mergewise
