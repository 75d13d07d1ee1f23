// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/selftest/selftest.hpp"

#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/core/version.hpp"
#include "bench/measure/selftest/anonymous.hpp"
#include "bench/measure/selftest/steps.hpp"
#include "bench/result/git_revision.hpp"
#include "bench/runtime/backend/cuda_build.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <array>
#include <set>

namespace mergewise::selftest {
namespace {

struct StepKind {
  const char* name;
  Outcome (Steps::*run)();
  double seconds;  // of a budget of two minutes
};

// Most of a step's time goes into starting CUDA and reading libraries. Gloo takes NCCL's time.
constexpr std::array<StepKind, 8> kSteps{{{"devices", &Steps::devices, 20},
                                          {"streams", &Steps::streams, 5},
                                          {"kernels", &Steps::kernels, 10},
                                          {"nccl", &Steps::nccl, 20},
                                          {"gloo", &Steps::gloo, 0},
                                          {"convolution", &Steps::convolution, 15},
                                          {"replay", &Steps::replay, 25},
                                          {"pytorch", &Steps::pytorch, 25}}};

constexpr std::size_t kBlockColumns = 100;

const char* word_of(Verdict verdict) {
  if (verdict == Verdict::kPassed) return "passed";
  return verdict == Verdict::kSkipped ? "skipped" : "failed";
}

Outcome attempt(Steps& steps, const StepKind& step) {
  try {
    return (steps.*step.run)();
  } catch (const std::exception& error) {
    return {Verdict::kFailed, error.what()};
  }
}

std::string hanging(const std::string& head, const std::string& text) {
  const std::size_t width = std::min(output_columns(), kBlockColumns) - head.size();
  return head + join(wrap_words(text, width, width), "\n" + std::string(head.size(), ' ')) + "\n";
}

std::string machine_text(const Machine& machine) {
  if (machine.gpus.empty()) return "GPUs:   no GPU can be used, so only the CPU path was checked\n";
  std::vector<std::string> kinds;
  for (const std::string& gpu : std::set(machine.gpus.begin(), machine.gpus.end())) {
    kinds.push_back(fmt::format("{} x {}", std::ranges::count(machine.gpus, gpu), gpu));
  }
  return hanging("GPUs:   ", join(kinds, "; ") + (machine.emulated ? " (emulated)" : "")) +
         hanging("Driver: ", fmt::format("{}; cuBLAS {}; NCCL {}", machine.driver, machine.cublas,
                                         machine.nccl));
}

}  // namespace

std::vector<std::string> step_names() {
  std::vector<std::string> names;
  for (const StepKind& step : kSteps) names.emplace_back(step.name);
  return names;
}

Report run_steps(const Settings& settings) {
  std::vector<StepKind> chosen;
  double shares = 0;
  for (const StepKind& step : kSteps) {
    const bool named = std::ranges::contains(settings.only, step.name);
    if (!named && !settings.only.empty() && step.run != &Steps::devices) continue;
    chosen.push_back(step);
    shares += step.seconds;
  }
  Steps steps(settings);
  Report report;
  Stamp deadline = now();
  for (const StepKind& step : chosen) {
    if (step.run == &Steps::gloo && settings.only.empty() && !steps.machine().gpus.empty())
      continue;
    settings.announce(step.name);
    deadline += static_cast<Stamp>(settings.budget_ns * step.seconds / shares);
    steps.begin(step.name, deadline);
    const Stamp begun = now();
    const bool stopped = settings.stop_requested() && report.count(Verdict::kFailed) > 0;
    Outcome outcome = stopped ? Outcome{Verdict::kSkipped, "the self-test was interrupted"}
                              : attempt(steps, step);
    // A step that passed reports only our own words and versions.
    if (outcome.verdict != Verdict::kPassed) outcome.detail = anonymous(outcome.detail);
    report.steps.push_back({step.name, outcome, static_cast<Nanoseconds>(now() - begun)});
  }
  report.machine = steps.machine();
  return report;
}

std::ptrdiff_t Report::count(Verdict verdict) const {
  return std::ranges::count_if(steps,
                               [&](const Step& step) { return step.outcome.verdict == verdict; });
}

std::string Report::text() const {
  const CudaBuild cuda = cuda_build();
  const std::string_view commit = git_revision().revision;
  std::string block = fmt::format("mergewise selftest {} (commit {})\n", MERGEWISE_VERSION,
                                  commit.empty() ? "unknown" : commit.substr(0, 10));
  block += hanging("Build:  ", cuda.version.empty()
                                   ? "without CUDA"
                                   : "CUDA " + cuda.version + " for " + join(cuda.targets, " ") +
                                         (cuda.has_one_target() ? " (one GPU target)" : ""));
  block += machine_text(machine) + "\n";
  for (const Step& step : steps) {
    block += hanging(fmt::format("{:12}{:8}{:5.1f} s  ", step.name, word_of(step.outcome.verdict),
                                 step.time_ns / 1e9),
                     step.outcome.detail);
  }
  const auto failed = count(Verdict::kFailed);
  return block + fmt::format("\n{} passed, {} skipped{}\n", count(Verdict::kPassed),
                             count(Verdict::kSkipped),
                             failed > 0 ? fmt::format(", {} failed", failed) : "");
}

std::string Report::json_text() const {
  nlohmann::json document{
      {"schema", "mergewise/selftest/1"}, {"gpus", machine.gpus}, {"text", text()}};
  for (const Step& step : steps) {
    document["steps"].push_back({{"name", step.name},
                                 {"verdict", word_of(step.outcome.verdict)},
                                 {"detail", step.outcome.detail},
                                 {"time_ns", step.time_ns}});
  }
  return document.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace mergewise::selftest
