// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/summary_tables.hpp"

#include "bench/core/add_if_new.hpp"
#include "bench/core/size_list.hpp"
#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/cost/cluster.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/verdict/headline_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <set>

namespace mergewise {
namespace {

constexpr std::size_t kMaxNamedJobs = 4;

// The cells of one job, from its headings below the model down to its last strategy.
struct JobColumn {
  std::string model;
  std::vector<std::string> cells{};
  std::size_t width = 0;
};

// A heading of the columns that is shown if it tells two jobs of one model apart.
struct JobHeading {
  const char* name;
  std::function<std::string(const CaseRecord&, const CaseRow&)> of;
};

std::vector<JobHeading> job_headings(std::span<const CaseRecord> cases,
                                     std::span<const JobRanking* const> rankings) {
  const auto ratio = [](const CaseRecord& record) {
    return record.job.ratio_fit ? fmt::format("{}", record.job.ratio_fit->requested) : "-";
  };
  bool batches = false;
  bool ratios = false;
  bool ranks = false;
  std::set<JobKey> seen;
  bool networks = false;
  for (const JobRanking* ranking : rankings) {
    const CaseRecord& record = cases[ranking->cases.front()];
    JobKey at_any_batch = key_of(record.job);
    at_any_batch.batch = 0;
    at_any_batch.counted_compressor.clear();
    batches = batches || !seen.insert(at_any_batch).second;
    networks = networks || is_on_named_network(record);
    ratios = ratios || record.job.ratio_fit;
    ranks = ranks || record.job.ranks != cases[rankings[0]->cases.front()].job.ranks;
  }
  std::vector<JobHeading> headings;
  if (batches)
    headings.push_back({"batch", [](const CaseRecord& job, const CaseRow&) {
                          return std::to_string(job.job.batch);
                        }});
  const auto shown_ratio = [ratio](const CaseRecord& job, const CaseRow& row) {
    return row.missed_ratio ? ratio_text(*row.missed_ratio) : ratio(job);
  };
  if (ratios) headings.push_back({"ratio", shown_ratio});
  if (ranks)
    headings.push_back({"ranks", [](const CaseRecord& job, const CaseRow&) {
                          return std::to_string(job.job.ranks);
                        }});
  if (networks)
    headings.push_back({"network", [](const CaseRecord& job, const CaseRow&) {
                          return network_title(job.job.cluster, job.job.gbps, job.job.latency_us);
                        }});
  return headings;
}

// Strategies with a score come first, in the order of their scores.
std::vector<std::string> sorted_labels(const Scores* scores,
                                       std::span<const JobRanking* const> rankings) {
  std::vector<std::string> labels;
  if (scores != nullptr) {
    for (const ScoredStrategy& row : scores->rows) labels.push_back(row.label);
  }
  for (const JobRanking* ranking : rankings) {
    for (const RankedCase& row : ranking->rows) {
      add_if_new(labels, row.label);
    }
  }
  return labels;
}

std::string signed_percent(double change) {
  const std::string digits = fixed(100 * change, std::abs(change) < 0.9995 ? 1 : 0);
  return digits.starts_with('-') ? digits : "+" + digits;
}

std::string short_step(Nanoseconds step) {
  int digits = step < 1e6 ? 3 : 1;
  if (step >= 100e6) digits = 0;
  return fixed(step / 1e6, digits);
}

std::string job_cell(const JobRanking& ranking, const std::string& label, bool as_changes) {
  const auto row = std::ranges::find(ranking.rows, label, &RankedCase::label);
  if (row == ranking.rows.end()) return "-";
  std::string mark = row->leads && ranking.standing < Standing::kTooFewSamples ? "*" : "";
  if (row->noisy && !mark.empty()) mark = "?";
  return mark + (as_changes && row->change ? signed_percent(row->change->value)
                                           : short_step(row->step_ns));
}

// A model's name stands over all its columns. It widens the first of them if it is longer.
std::string columns_text(const std::vector<std::string>& names, std::size_t name_width,
                         std::span<JobColumn> columns) {
  std::string text(name_width, ' ');
  for (std::size_t begin = 0, end = 0; begin < columns.size(); begin = end) {
    std::size_t width = 0;
    for (; end < columns.size() && columns[end].model == columns[begin].model; ++end)
      width += columns[end].width;
    const std::size_t needed = std::max(width, columns[begin].model.size() + 1) + 1;
    columns[begin].width += needed - width;
    text += fmt::format("{:>{}}", columns[begin].model, needed);
  }
  text += "\n";
  for (std::size_t line = 0; line < names.size(); ++line) {
    text += fmt::format("{:<{}}", names[line], name_width);
    for (const JobColumn& column : columns)
      text += fmt::format("{:>{}}", column.cells[line], column.width);
    text += "\n";
  }
  return text;
}

std::string wrapped_columns(const std::vector<std::string>& names, std::vector<JobColumn> columns) {
  const std::size_t name_width = std::ranges::max(names, {}, &std::string::size).size();
  std::vector<std::string> tables;
  for (std::size_t begin = 0, end = 0; begin < columns.size(); begin = end) {
    std::string table;
    for (; end < columns.size(); ++end) {
      const auto wanted = std::span(columns).subspan(begin, end + 1 - begin);
      std::vector<JobColumn> copy(wanted.begin(), wanted.end());
      std::string wider = columns_text(names, name_width, copy);
      if (end > begin && wider.find('\n') > output_columns()) break;
      table = std::move(wider);
    }
    tables.push_back(std::move(table));
  }
  return join(tables, "\n");
}

std::string score_cell(const std::optional<StepChange>& change, bool with_interval) {
  if (!change) return "baseline";
  if (!with_interval || !change->interval) return change_text(change->value);
  return fmt::format("{} [{}, {}]", change_text(change->value),
                     signed_percent(change->interval->low), signed_percent(change->interval->high));
}

// Returns the overall scores, and those of each `comm_ratio` that covers only some of the jobs.
std::vector<const Scores*> shown_scores(const StrategyVerdict& verdict, const Scores& overall) {
  std::vector<const Scores*> shown{&overall};
  for (const Scores& scores : verdict.scores) {
    if (scores.compressor == overall.compressor && scores.rankings != overall.rankings)
      shown.push_back(&scores);
  }
  return shown;
}

// Returns "4 jobs", or "3 of 4 jobs" if the score lacks some.
std::string job_count_text(const Scores& scores) {
  const auto all = std::ssize(scores.rankings) + std::ssize(scores.left_out_rankings);
  return (scores.left_out_rankings.empty() ? "" : fmt::format("{} of ", scores.rankings.size())) +
         counted(all, "job");
}

std::string scores_heading(const Scores& scores) {
  std::string text = fmt::format("{}: the score is the geometric mean of {} against DDP's default",
                                 compressor_phrase(scores.compressor), job_count_text(scores));
  if (!scores.latency_ns) return text;
  const std::string least = human_time(scores.latency_ns->first);
  const std::string greatest = human_time(scores.latency_ns->second);
  return text + ", at a latency of " + least + (least == greatest ? "" : " to " + greatest);
}

}  // namespace

std::string left_out_of_score_text(std::span<const CaseRecord> cases,
                                   const StrategyVerdict& verdict, const Scores& scores) {
  std::vector<std::string> parts;
  if (!scores.left_out_strategies.empty())
    parts.push_back(join_with_and(scores.left_out_strategies) + ", with no time in any job");
  if (const std::size_t count = scores.left_out_rankings.size(); count > 0) {
    std::vector<std::string> jobs(count);
    for (std::size_t k = 0; k < std::min(count, kMaxNamedJobs); ++k)
      jobs[k] = job_name(cases, verdict, verdict.rankings[scores.left_out_rankings[k]].cases[0]);
    parts.push_back(join_with_and(jobs, kMaxNamedJobs) + ", where a strategy has no usable time");
  }
  return parts.empty() ? "" : "The score leaves out " + join(parts, ", and ") + ".";
}

std::string missed_ratios_text(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                               std::span<const Scores> scores) {
  std::vector<std::string> jobs;
  for (const Scores& own : scores) {
    if (own.comm_ratio) continue;
    for (const std::size_t k : own.rankings) {
      const std::size_t first = verdict.rankings[k].cases.front();
      const auto ratio = verdict.rows[first].missed_ratio;
      if (!ratio) continue;
      const std::string label = counted_compressor(cases[first].job.ratio_fit);
      add_if_new(jobs,
                 fmt::format("{}{} (it has {}{})", job_name(cases, verdict, first),
                             label.empty() || label == "none" ? "" : " of " + label,
                             verdict.launches > 1
                                 ? (ratio < requested_ratio(cases[first].job.ratio_fit) ? "down to "
                                                                                        : "up to ")
                                 : "",
                             ratio_text(*ratio)));
    }
  }
  if (jobs.empty()) return "";
  return "The score of a ratio leaves out the jobs that miss it by over a tenth: " +
         join_with_and(jobs, kMaxNamedJobs) + ".";
}

std::string strategies_by_jobs(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                               const std::string& compressor) {
  std::vector<const JobRanking*> rankings;
  for (const JobRanking& ranking : verdict.rankings) {
    if (ranking.compressor == compressor && !ranking.rows.empty()) rankings.push_back(&ranking);
  }
  if (rankings.empty()) return "";
  const std::vector<std::string> labels =
      sorted_labels(verdict.overall_scores(compressor), rankings);
  const bool as_changes = labels.size() > 1 && std::ranges::all_of(rankings, [](const auto* job) {
                            return job->baseline.has_value();
                          });
  const std::vector<JobHeading> headings = job_headings(cases, rankings);
  std::vector<std::string> names;
  for (const JobHeading& heading : headings) names.emplace_back(heading.name);
  names.append_range(labels);
  std::vector<JobColumn> columns;
  for (const JobRanking* ranking : rankings) {
    const CaseRecord& record = cases[ranking->cases.front()];
    JobColumn& column = columns.emplace_back(JobColumn{record.job.model});
    for (const JobHeading& heading : headings)
      column.cells.push_back(heading.of(record, verdict.rows[ranking->cases.front()]));
    for (const std::string& label : labels)
      column.cells.push_back(job_cell(*ranking, label, as_changes));
    column.width = std::ranges::max(column.cells, {}, &std::string::size).size() + 1;
  }
  const bool has_noisy = std::ranges::any_of(
      rankings, [](const JobRanking* job) { return job->standing == Standing::kNoisy; });
  return wrapped_line(compressor_phrase(compressor) +
                      (as_changes ? ": % against DDP's default (in ms)" : ": steps in ms") +
                      (labels.size() > 1 ? "; * the best, or tied with it" : "") +
                      (has_noisy ? "; ? too noisy to place" : "")) +
         wrapped_columns(names, std::move(columns));
}

std::string scores_table(std::span<const CaseRecord> cases, const StrategyVerdict& verdict,
                         const std::string& compressor) {
  const Scores* const overall = verdict.overall_scores(compressor);
  if (overall == nullptr || overall->rows.size() < 2) return "";
  const std::vector<const Scores*> shown = shown_scores(verdict, *overall);
  const bool predicted = verdict.basis == VerdictBasis::kPredicted;
  std::vector<std::string> header{"strategy", predicted ? "score" : "score [95 %]"};
  for (const Scores* scores : std::span(shown).subspan(1))
    header.push_back(
        fmt::format("ratio {} ({})", scores->comm_ratio.value_or(0), job_count_text(*scores)));
  const bool hides =
      std::ranges::any_of(overall->rows, [](const auto& row) { return row.hidden.has_value(); });
  const bool compresses = hides && compressor != "none";
  if (hides) header.emplace_back("hidden");
  if (compresses) header.emplace_back("compression");
  header.emplace_back("remarks");
  std::vector<std::vector<std::string>> rows;
  if (overall->bound_change) {
    std::vector<std::string>& row =
        rows.emplace_back(1, bound_label(cases[overall->rows[0].cases[0]]));
    for (const Scores* scores : shown)
      row.push_back(scores->bound_change ? change_text(*scores->bound_change) : "-");
    row.resize(header.size() - 1);
    row.emplace_back(predicted ? "" : "against predicted DDP");
  }
  for (const ScoredStrategy& strategy : overall->rows) {
    std::vector<std::string>& row = rows.emplace_back(1, strategy.label);
    for (const Scores* scores : shown) {
      const auto own = std::ranges::find(scores->rows, strategy.label, &ScoredStrategy::label);
      row.push_back(own == scores->rows.end() ? "-" : score_cell(own->change, scores == overall));
    }
    if (hides) row.push_back(hidden_text(strategy.hidden, strategy.proven_slowdown));
    if (compresses)
      row.push_back(strategy.compression_ns ? human_time(*strategy.compression_ns) : "-");
    const std::size_t first = strategy.cases.front();
    std::vector<std::string> remarks{
        needs_remark(strategy.needs, cases[first], verdict.rows[first])};
    // The strategy that tunes DDP's cap has that word in its name.
    const auto& tuned = verdict.rows[first].tuned;
    if (!tuned.empty() && !tuned.contains(kBucketCapMb)) remarks.emplace_back("tuned");
    std::erase(remarks, "");
    row.push_back(join(remarks));
  }
  std::string text =
      wrapped_line(scores_heading(*overall)) + format_table(header, rows, 1, LastColumn::kRemarks);
  // The screen of measured cases has these as warnings.
  if (!predicted) return text;
  for (const std::string& note : {left_out_of_score_text(cases, verdict, *overall),
                                  missed_ratios_text(cases, verdict, {overall, 1})}) {
    if (!note.empty()) text += wrapped_line(note);
  }
  return text;
}

}  // namespace mergewise
