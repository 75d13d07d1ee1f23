// SPDX-License-Identifier: Apache-2.0
// Defines the verdict on the strategies of a result: their order, their ties, and their changes
// against DDP's default buckets. The terminal, the report and the exports only lay it out.
//
// A job is one model on one cluster with one number of ranks. A member that names a case is an
// index into the result's cases.
#pragma once

#include "bench/core/units.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/result/case_row.hpp"
#include "bench/result/cluster_ranking.hpp"
#include "bench/stats/comparison.hpp"

#include <nlohmann/json_fwd.hpp>

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// What the steps of a verdict are, and what noise its intervals cover.
enum class VerdictBasis {
  kMeasured,   ///< medians of one run, with the noise of its samples
  kPredicted,  ///< predictions, which have no intervals
  kLaunches,   ///< geometric means of several runs' steps, with the noise between these runs
};

/// A step divided by a baseline's step, minus 1. A negative change is a gain.
struct StepChange {
  double value = 0;
  std::optional<Interval> interval{};  ///< 95 %; nothing for predictions and too few samples
  Ordering ordering = Ordering::kNoDifference;
};

/// The order is from the strongest statement to the weakest.
enum class Standing { kWinner, kTie, kNoisy, kTooFewSamples, kAlone, kUnranked };
/// Returns "winner", "tie", "inconclusive", "too_few_samples", "alone" or "unranked".
[[nodiscard]] const char* name_of(Standing standing);

/// One reason for a gain. The causes that are named need not add up to it.
struct GainCause {
  enum class Kind {
    kCommunication,  ///< The collectives take less time.
    kOverlap,        ///< More of them runs while the compute stream works.
    kCompute,        ///< The rest: compression, copies and slowed layers.
  };
  Kind kind = Kind::kCommunication;
  Nanoseconds saved_ns = 0;  ///< It is negative for a cause that takes some of the gain away.
};

/// What the rows of a ranking and of a score have in common.
struct RankedStrategy {
  std::string label;      ///< the id, with the options that tell it from others of that id
  std::size_t place = 1;  ///< Strategies that cannot be told apart share it.
  bool leads = false;     ///< No other row is measurably faster.
  /// It leads only because its comparison with the fastest, or with a machine-bound case, is
  /// inconclusive.
  bool noisy = false;
  PlanNeeds needs = PlanNeeds::kDdp;  ///< the most that any of its plans needs
  /// Against DDP's default with the same compressor. That baseline itself has none.
  std::optional<StepChange> change{};
};

struct RankedCase : RankedStrategy {
  std::size_t index = 0;  ///< the case
  std::optional<std::size_t> same_plan_as{};
  Nanoseconds step_ns = 0;
  std::optional<Interval> interval_ns{};
  /// Against the ranking's `job_baseline`, where that is not its `baseline`.
  std::optional<StepChange> job_change{};
  std::optional<StepChange> versus{};  ///< against the ranking's `versus_baseline`
  std::vector<GainCause> causes{};  ///< of a measurable gain in `change`; the largest comes first
};

/// The strategies of one job with one compressor.
struct JobRanking {
  std::size_t job = 0;  ///< Jobs are numbered in the order of their first cases.
  std::string compressor{};
  std::vector<std::size_t> cases{};  ///< They are consecutive, and include those without a row.
  Standing standing = Standing::kUnranked;
  std::optional<std::size_t> baseline{};  ///< DDP's default with this compressor
  /// DDP's default without compression, or else with the job's first compressor that has one.
  std::optional<std::size_t> job_baseline{};
  /// The case that --baseline names, with this compressor, or else uncompressed, or else with any.
  std::optional<std::size_t> versus_baseline{};
  std::optional<Nanoseconds> bound_ns{};  ///< iteration_bound(), unless a measured step beat it
  std::optional<double> bound_change{};   ///< against the prediction for `baseline`
  /// The fastest plan comes first, and cases with one plan stand together. Cases that exceed the
  /// GPU's memory come last.
  std::vector<RankedCase> rows{};
  /// The cases whose step this machine has set, and not their named network. Their true step is
  /// shorter, so any of them may be the fastest. Only one that beats all other cases has a row.
  std::vector<std::size_t> machine_bound{};
  /// The case that a table names as the fastest: DDP's default in a tie, or else the first row.
  /// Without rows, it is the best of `machine_bound`.
  std::optional<std::size_t> leader{};

  /// Returns null if the case has no row here.
  [[nodiscard]] const RankedCase* row_of(std::size_t index) const;
};

/// A strategy's `change` is here the geometric mean over the jobs.
struct ScoredStrategy : RankedStrategy {
  std::vector<std::size_t> cases{};  ///< one for each of the score's rankings
  /// The means over these cases: the share of the communication that compute hides, and the time
  /// that compression and decompression take of the compute stream.
  std::optional<double> hidden{};
  std::optional<Nanoseconds> compression_ns{};
  std::optional<double> compute_slowdown{};  ///< the mean of its rows' values
  std::optional<double> proven_slowdown{};   ///< the same, unless noise explains it
};

/// The strategies of one compressor over several jobs.
struct Scores {
  std::string compressor{};
  std::optional<double> comm_ratio{};   ///< the requested ratio of its jobs; nothing for all jobs
  std::vector<std::size_t> rankings{};  ///< indices into StrategyVerdict::rankings
  /// Each lacks the time of a scored strategy, or has missed `comm_ratio`.
  std::vector<std::size_t> left_out_rankings{};
  std::vector<std::string> left_out_strategies{};  ///< the labels of those without any time
  Standing standing = Standing::kUnranked;
  std::optional<double> bound_change{};
  /// The least and the greatest latency of a collective in its jobs.
  std::optional<std::pair<Nanoseconds, Nanoseconds>> latency_ns{};
  std::vector<ScoredStrategy> rows{};  ///< The best comes first.
};

/// The fastest strategy among those that need less than the winner.
struct RunnerUp {
  std::size_t index = 0;  ///< one of its cases
  std::optional<StepChange> change{};
};

/// How a strategy fares in the single jobs, whose mean can hide a loss. The changes are fractions.
struct ChangeRange {
  double least = 0;
  double greatest = 0;
  std::optional<std::size_t> worst_loss{};  ///< the case, if any is clearly slower
};

/// Which strategy won with one compressor. A job of one rank sends nothing, and does not count.
struct Headline {
  enum class Rule {
    kJob,      ///< the ranking of the only job
    kScore,    ///< the scores over all jobs
    kJobsLed,  ///< the number of jobs in which a strategy leads, where there are no scores
  };
  std::string compressor{};
  Standing standing = Standing::kUnranked;
  Rule rule = Rule::kJob;
  std::size_t jobs = 1;
  std::size_t jobs_led = 0;
  std::size_t jobs_won = 0;  ///< those among them in which the first leader has no equal
  /// One case of each leading strategy. It is never empty, and the first is the one to name.
  std::vector<std::size_t> leaders{};
  /// That of the first leader. In a result of one job, it is against the job's baseline.
  std::optional<StepChange> change{};
  std::optional<ChangeRange> range{};  ///< of the first leader, over several jobs
  /// The machine-bound cases that may be faster than the leader of their job.
  std::vector<std::size_t> machine_bound{};
  /// If the first leader cannot clip, this is the fastest strategy that can.
  std::optional<RunnerUp> for_clipping{};
  /// If DDP cannot follow the first leader, this is the fastest strategy that it can follow.
  std::optional<RunnerUp> for_ddp{};
  /// If the first leader gathers 16-bit weights, this is the fastest strategy that does not.
  std::optional<RunnerUp> for_fp32{};
};

/// The step of the strategy that --baseline names against one rival, in the jobs that have both.
struct RivalChange {
  std::size_t own = 0;    ///< a case of that strategy
  std::size_t rival = 0;  ///< a case of the rival
  std::size_t jobs = 0;
  std::size_t faster_jobs = 0;  ///< those in which the strategy is measurably faster
  std::size_t slower_jobs = 0;
  std::size_t bound_jobs = 0;  ///< those with a machine-bound step, which the next two leave out
  std::optional<StepChange> mean{};  ///< the geometric mean
  std::optional<ChangeRange> range{};
  /// The same two for the rival's step against that strategy's, which a table shows by its name.
  std::optional<StepChange> rival_mean{};
  std::optional<ChangeRange> rival_range{};
  bool is_distrusted = false;  ///< The mean rests on a time that is not trusted.
};

/// The best single bucket size of DDP in one job, without compression.
struct JobSetting {
  std::size_t baseline = 0;             ///< DDP's default
  std::optional<std::size_t> best{};    ///< nothing if no other size was compared
  std::vector<double> bucket_cap_mb{};  ///< its size; launches may have tuned different ones
  std::optional<StepChange> change{};   ///< against the baseline
  bool is_advised = false;              ///< That change is a gain, and both times are trusted.
};

/// What a result of several jobs says first.
struct Answer {
  std::vector<std::string> sentences{};  ///< at most three
  /// It leaves out the jobs with a ratio, and all but the most ranks on each network.
  std::vector<JobSetting> settings{};
};

struct StrategyVerdict {
  VerdictBasis basis = VerdictBasis::kMeasured;
  std::size_t launches = 1;
  std::size_t jobs = 0;
  std::size_t skipped_jobs = 0;        ///< those among them that cannot reach their ratio
  std::vector<CaseRow> rows{};         ///< one for each case
  std::vector<JobRanking> rankings{};  ///< in the order of the cases; each case is in one of them
  /// For each compressor, those over all jobs come first, and then those of each requested ratio.
  std::vector<Scores> scores{};
  std::vector<Headline> headlines{};       ///< That without compression comes first.
  std::vector<ClusterRanking> clusters{};  ///< only if a config was predicted on described hardware
  Answer
      answer{};  ///< It is empty for one job, and beside `clusters`, which conclude for themselves.

  /// Sentences that every output shows with the figures: from which ranks a network is extended,
  /// and to which speed of the machine the steps are corrected.
  std::vector<std::string> conditions{};

  std::string versus{};  ///< the label of the strategy that --baseline names, or ""
  /// By that strategy's compressor, and then by the rival's. The strongest rival comes first.
  std::vector<RivalChange> rivals{};

  /// A skipped job has no figures, so a single job beside it is shown like a single job alone.
  [[nodiscard]] bool has_several_jobs() const { return jobs - skipped_jobs > 1; }
  /// Returns the ranking that has this case.
  [[nodiscard]] const JobRanking& ranking_of(std::size_t index) const;
  /// Returns the scores of this compressor over all jobs, or null.
  [[nodiscard]] const Scores* overall_scores(const std::string& compressor) const;
  /// Returns the change that an output shows, so that all its percentages have one baseline. That
  /// is the job's baseline in a result of one job, and else that of each compressor.
  [[nodiscard]] std::optional<StepChange> shown_change(const RankedCase& row) const;
  [[nodiscard]] std::optional<std::size_t> shown_baseline(const JobRanking& ranking) const;
};

/// Returns the `verdict` of a result file, which docs/reference/formats.md defines.
[[nodiscard]] nlohmann::json to_json(const StrategyVerdict& verdict);

}  // namespace mergewise
