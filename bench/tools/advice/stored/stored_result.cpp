// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/stored/stored_result.hpp"

#include "bench/core/error.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/diagnose/case_diagnosis.hpp"
#include "bench/result/environment.hpp"
#include "bench/result/result_reader.hpp"
#include "bench/tools/advice/advice_files.hpp"
#include "bench/tools/advice/advice_text.hpp"
#include "bench/tools/advice/result_advice.hpp"
#include "bench/tools/advice/simulated/advised_simulation.hpp"
#include "bench/tools/simulator/stored_simulation.hpp"
#include "bench/verdict/rows.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

bool has_other_advice(const nlohmann::json& advice, std::optional<Framework> framework) {
  if (!framework || advice.is_null()) return false;
  const nlohmann::json& settings = advice.at("settings");
  return std::ranges::any_of(settings, [&](const nlohmann::json& setting) {
    return setting.value("framework", "") != rules_of(*framework).id;
  });
}

nlohmann::json advice_for(const Result& result, std::optional<Framework> framework) {
  if (!result.advice->is_null() && !has_other_advice(*result.advice, framework))
    return *result.advice;
  return advice_json(advise_on(
      result, {.framework = framework, .one_compressor = !result.recommendation->is_null()}));
}

// A simulation stores only what its own framework can set, so another one needs a new simulation.
nlohmann::json for_framework(const std::filesystem::path& file,
                             std::optional<Framework> framework) {
  nlohmann::json document = read_result_document(file);
  if (!document.value("simulated", false) ||
      !has_other_advice(document.value("advice", nlohmann::json()), framework))
    return document;
  nlohmann::json again;
  try {
    again = to_json(
        simulate_and_advise(stored_simulation(document, file, framework), usable_cpu_count()));
  } catch (const InputError& error) {
    throw UnsupportedError(
        fmt::format("--framework: give the flag to `mergewise simulate`, because the stored job "
                    "cannot be repeated ({})",
                    error.what()));
  }
  const auto bytes = "/cases/0/workload/bytes"_json_pointer;
  if (again.at("method") != document.value("method", 1) || again.at(bytes) != document.at(bytes)) {
    for (nlohmann::json& setting : again["advice"]["settings"])
      setting["notes"].push_back(
          "The job was simulated again, with another release or a changed model.");
  }
  return again;
}

// Names the file if `read` finds it damaged.
auto reading(const std::filesystem::path& file, const auto& read) {
  try {
    return read();
  } catch (const nlohmann::json::exception& error) {
    throw DamagedResult(file, error);
  } catch (const InputError& error) {
    throw DamagedResult(file, error);
  }
}

DiagnosedResult diagnosed(nlohmann::json document, const std::filesystem::path& file,
                          std::optional<Framework> framework) {
  Result result = result_from(document);
  for (CaseRecord& record : result.cases) record.diagnosis = {};
  diagnose_cases(result.cases, result.profiles, result.simulated);
  nlohmann::json cases = nlohmann::json::array();
  std::int64_t without = 0;
  for (std::size_t i = 0; i < result.cases.size(); ++i) {
    nlohmann::json& stored = document["cases"][i];
    nlohmann::json named{{"diagnosis", *result.cases[i].diagnosis}};
    for (const char* key : {"workload", "strategy", "options", "compressor", "ranks", "cluster",
                            "accelerator", "gbps", "status"}) {
      named[key] = stored.value(key, nlohmann::json());
    }
    cases.push_back(std::move(named));
    if (result.cases[i].diagnosis->is_null()) {
      ++without;
      stored.erase("diagnosis");
    } else {
      stored["diagnosis"] = *result.cases[i].diagnosis;
    }
  }
  std::string text =
      diagnosis_tables(result.cases, rows_of(StepEvidence(result.cases, result.simulated)));
  if (!text.empty() && without > 0) {
    text += fmt::format("Left out: {} without a timeline.\n", counted(without, "case"));
  }
  document["advice"] = advice_for(result, framework);
  if (!text.empty())
    text = fit_to_terminal(text) + "\n" + advice_text(with_plan_paths(document["advice"], file));
  nlohmann::json diagnosis{{"schema", "mergewise/diagnosis/1"}, {"cases", std::move(cases)}};
  for (const char* key : {"step_ns", "late_rank", "bucket_cap_mb_list", "predicted_step_ns"}) {
    diagnosis[key] = nullptr;
  }
  DiagnosedResult found{{}, {}, std::move(text)};
  *found.result = std::move(document);
  *found.diagnosis = std::move(diagnosis);
  return found;
}

}  // namespace

void complete_advice(Result& result, const std::filesystem::path& file) {
  reading(file, [&] {
    *result.advice = with_plan_paths(advice_for(result, std::nullopt), file);
    static_cast<void>(advice_text(*result.advice));  // Damage must show here, with the file's name.
  });
}

DiagnosedResult stored_advice(const std::filesystem::path& file,
                              std::optional<Framework> framework) {
  return reading(file, [&] {
    const nlohmann::json advice =
        advice_for(result_from(for_framework(file, framework)), framework);
    std::string text = advice_text(with_plan_paths(advice, file));
    if (text.empty()) text = advice.at("headline").get<std::string>() + "\n";
    DiagnosedResult found{{}, {}, std::move(text)};
    *found.diagnosis = advice;
    return found;
  });
}

DiagnosedResult diagnose_result(const std::filesystem::path& file,
                                std::optional<Framework> framework) {
  DiagnosedResult found =
      reading(file, [&] { return diagnosed(for_framework(file, framework), file, framework); });
  if (found.text.empty()) {
    throw InputError(fmt::format(
        "{} has no case with a timeline to diagnose: a simulation keeps timelines for up to 500 "
        "cases, and a run for the cases that it timed, so simulate fewer cases or run again",
        file.string()));
  }
  return found;
}

}  // namespace mergewise
