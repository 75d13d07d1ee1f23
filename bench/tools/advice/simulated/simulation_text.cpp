// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/advice/simulated/simulation_text.hpp"

#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/screen/cluster_screen.hpp"
#include "bench/screen/measured_screen.hpp"
#include "bench/screen/scaling_screen.hpp"
#include "bench/tools/advice/advice_text.hpp"
#include "bench/tools/simulator/simulation_notes.hpp"
#include "bench/tools/simulator/terminal/simulation_ranking.hpp"
#include "bench/tools/simulator/terminal/simulation_summary.hpp"
#include "bench/verdict/extension_text.hpp"
#include "bench/verdict/headline_text.hpp"
#include "bench/verdict/scaling_tables.hpp"
#include "bench/verdict/step_matrix.hpp"
#include "bench/verdict/summary_tables.hpp"

#include <algorithm>

namespace mergewise {
namespace {

std::string simulated_scores(const Result& result, bool all) {
  std::string text;
  for (const Headline& headline : result.verdict.headlines) {
    const std::string table = scores_table(result.cases, result.verdict, headline.compressor);
    if (!table.empty()) text += table + "\n";
  }
  // A table does not say what it takes to gather 16-bit weights.
  if (all && !text.empty() && std::ranges::any_of(result.verdict.rows, &CaseRow::half_weights))
    text += headlines_text(result.cases, result.verdict) + "\n";
  if (result.verdict.answer.sentences.empty()) return text;
  text += "Verdict:\n";
  for (const std::string& sentence : result.verdict.answer.sentences)
    text += wrapped_line("  " + sentence);
  return text + "\n";
}

Screen ranking_screen(const Result& result, const ScreenPaths& paths) {
  Screen screen = result.verdict.clusters.empty()
                      ? predicted_run_screen(result.cases, result.verdict)
                      : cluster_screen(result.cases, result.verdict);
  screen.tables.append_range(rivals_screen_tables(result.cases, result.verdict));
  screen.warnings[Warning::kModeledCompressorCosts] = modeled_costs_sentence(result.cases);
  screen.warnings[Warning::kScaledCosts] = scaled_costs_sentence(result.cases);
  screen.warnings[Warning::kNoisyNetwork] = join(noisy_network_sentences(result.cases), " ");
  screen.paths = paths;
  return screen;
}

}  // namespace

std::string simulation_text(const Result& result, bool all, const ScreenPaths& paths) {
  const bool scales = has_scaling_tables(result.cases, result.verdict);
  std::string ending;
  for (const ScreenTable& table : rivals_screen_tables(result.cases, result.verdict))
    ending += "\n" + print_table(table, output_columns()).text;
  ending += (ending.empty() ? "" : "\n") + paths.files;
  constexpr std::size_t kMaxListedCases = 100;  // more cases are summarized
  const std::vector<CaseRecord>& cases = result.cases;
  // If one reason skips all cases, the error says everything.
  const auto skipped_alike = [&](const CaseRecord& record) {
    return !record.predicted.step_ns && !is_skipped(record.job.ratio_fit) &&
           record.outcome.reason == cases.front().outcome.reason;
  };
  if (std::ranges::all_of(cases, skipped_alike)) return paths.files;
  const std::string advice = advice_text(*result.advice);
  const bool ranks_clusters = !result.verdict.clusters.empty();
  if (!all && (ranks_clusters || scales || has_step_matrix(cases, result.verdict)))
    return screen_text(ranking_screen(result, paths));
  if (!all && !advice.empty()) {
    std::string noise;
    for (const std::string& sentence : noisy_network_sentences(cases))
      noise += wrapped_line(sentence);
    return skipped_scenarios(result) + advice + noise + ending;
  }
  const bool few = cases.size() <= kMaxListedCases;
  const std::string details =
      advice + fit_to_terminal(few ? simulated_ranking(result)
                                   : simulated_summary(result) +
                                         plan_notes(cases, result.verdict.rows) + "\n");
  if (!ranks_clusters) return details + simulated_scores(result, all) + ending;
  return screen_text(ranking_screen(result, {.files = paths.files}), details);
}

}  // namespace mergewise
