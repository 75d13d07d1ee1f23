// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/simulator/simulation_notes.hpp"

#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/tools/simulator/memory_fit.hpp"
#include "bench/verdict/extension_text.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

namespace mergewise {
namespace {

std::string line_unless_empty(const std::string& sentence) {
  return sentence.empty() ? "" : wrapped_line(sentence);
}

bool is_wasteful(const CaseRecord& record) { return record.outcome.flags.has(Flag::kSendsMore); }

bool has_scaled_costs(const CaseRecord& record) {
  return record.outcome.flags.has(Flag::kCostsScaled);
}

// Reasons with the same fix share one footnote.
std::string skipped_text(SimulatedCases cases) {
  std::map<Obstacle, std::size_t> obstacles;
  for (const CaseRecord& record : cases) {
    if (record.outcome.status != CaseStatus::kSkipped) continue;
    Obstacle obstacle =
        record.outcome.obstacle.value_or(Obstacle{.problem = record.outcome.reason});
    // Without the profile's name, an obstacle that all workloads have is given once.
    if (!obstacle.profile.empty())
      obstacle = {"", "the workload " + obstacle.problem, obstacle.fix};
    ++obstacles[obstacle];
  }
  std::vector<std::string> causes;
  std::vector<std::string> fixes;
  for (const auto& [obstacle, count] : obstacles) {
    causes.push_back(fmt::format("Skipped {}: {}{}", counted(count, "case"), obstacle.problem,
                                 obstacle.fix.empty() ? "" : ": "));
    fixes.push_back(obstacle.fix);
  }
  const std::string footnotes = extract_footnotes(fixes);
  std::string text;
  for (std::size_t i = 0; i < causes.size(); ++i) text += wrapped_line(causes[i] + fixes[i]);
  return text + footnotes;
}

// The column of hidden communication would otherwise suggest that it is free.
std::string slowdown_text(SimulatedCases cases) {
  double largest = 0;
  for (const CaseRecord& record : cases) {
    const Prediction& predicted = record.predicted;
    if (predicted.step_ns > 0)
      largest = std::max(largest, predicted.parts.slowdown_ns / predicted.step_ns.value());
  }
  if (largest < 0.01) return "";
  return fmt::format("Hidden communication slows down compute, by up to {:.0f} % of the step.\n",
                     100 * largest);
}

}  // namespace

std::string scenario_text(const CaseRecord& record) {
  return fmt::format("{}{}, compressor {}", setting_label(record),
                     record.job.cluster.empty() ? ", the profile's own costs" : "",
                     record.set.compressor);
}

std::string case_remarks(const CaseRecord& record, const CaseRow& row) {
  std::vector<std::string> remarks;
  if (exceeds_memory(record)) remarks.emplace_back("exceeds memory");
  if (rounds_gradients(record)) remarks.emplace_back("lossy");
  if (!is_ranked(record)) remarks.emplace_back("not ranked");
  std::ranges::move(plan_remarks(record, row), std::back_inserter(remarks));
  if (record.outcome.flags.has(Flag::kSearchLimit)) remarks.emplace_back("search limit");
  if (has_scaled_costs(record)) remarks.emplace_back("costs scaled");
  if (!record.outcome.not_used.empty()) remarks.push_back(record.outcome.not_used);
  if (is_wasteful(record)) remarks.emplace_back("sends more than none");
  // Such a plan comes from a stored result, and its time is not that of FSDP2.
  if (record.planned.plan.kind() == PlanKind::kSharded) remarks.emplace_back("simple schedule");
  return join(remarks);
}

std::string topology_text(SimulatedCases cases) {
  const auto topology = [](const CaseRecord& record) { return record.set.topology; };
  const auto flat = std::ranges::count(cases, "flat", topology);
  const auto hierarchical = std::ranges::count(cases, "hierarchical", topology);
  if (flat + hierarchical == 0) return "";
  if (hierarchical == 0) return "The quantized exchange is flat, among all ranks.\n";
  return wrapped_line(fmt::format(
      "The quantized exchange is hierarchical: the GPUs of a node first sum their gradients.{}",
      flat == 0 ? "" : fmt::format(" In {} it is flat, among all ranks.", counted(flat, "case"))));
}

std::string scaled_costs_sentence(SimulatedCases cases) {
  const auto count = std::ranges::count_if(cases, has_scaled_costs);
  if (count == 0) return "";
  return fmt::format(
      "In {} the costs are scaled: a size, rank count or collective was not measured, "
      "so it is a formula scaled to the nearest measurement. {}",
      counted(count, "case"), join(extension_sentences(cases), " "));
}

std::string modeled_costs_sentence(SimulatedCases cases) {
  std::set<std::string> compressors;
  std::set<std::string> accelerators;
  for (const CaseRecord& record : cases) {
    if (record.set.compression_modelled_on.empty()) continue;
    compressors.insert(record.set.compressor);
    accelerators.insert(record.set.compression_modelled_on);
  }
  if (compressors.empty()) return "";
  return fmt::format(
      "The costs of {} are modeled, not measured: our kernels' launches and bytes on {}.",
      fmt::join(compressors, ", "), fmt::join(accelerators, ", "));
}

std::string scaled_costs_text(SimulatedCases cases) {
  return line_unless_empty(scaled_costs_sentence(cases)) +
         line_unless_empty(join(noisy_network_sentences(cases), " "));
}

std::string modeled_costs_text(SimulatedCases cases) {
  return line_unless_empty(modeled_costs_sentence(cases));
}

std::string remarks_text(SimulatedCases cases) {
  std::string text = modeled_costs_text(cases) + topology_text(cases) + scaled_costs_text(cases) +
                     slowdown_text(cases);
  if (const auto count = std::ranges::count_if(cases, is_wasteful); count > 0) {
    text +=
        wrapped_line(fmt::format("In {}, the compressor sends more bytes than no compression does.",
                                 counted(count, "case")));
  }
  return text + skipped_text(cases);
}

std::string skipped_scenarios(const Result& result) {
  std::vector<CaseRecord> unanswered;
  for (const JobRanking& scenario : result.verdict.rankings) {
    if (scenario.rows.empty()) unanswered.push_back(result.cases[scenario.cases.front()]);
  }
  return skipped_text(unanswered);
}

std::string simulated_assumptions(const CaseRecord& record) {
  const SimulatedCases alone(&record, 1);
  return wrapped_line("Simulated: " + scenario_text(record)) + memory_warning(alone) +
         modeled_costs_text(alone) + scaled_costs_text(alone);
}

}  // namespace mergewise
