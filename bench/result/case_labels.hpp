// SPDX-License-Identifier: Apache-2.0
// Formats the names, times and rows of benchmark cases for tables.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// Returns a label such as "resnet50, batch 64". A dtype other than fp32 adds ", bf16 gradients" or
/// the like.
[[nodiscard]] std::string workload_label(const CaseRecord& record);

/// Names the model, GPU, ranks and cluster, as in "gpt2, batch 8, on a100, 8 ranks, ethernet_10g at
/// 10 Gbit/s".
[[nodiscard]] std::string setting_label(const CaseRecord& record);

/// Returns the row's label with the case's compressor and its swept setting of NCCL, if it has any.
[[nodiscard]] std::string case_name(const CaseRecord& record, const CaseRow& row);

/// Returns the case's model, with whatever tells its job from the others of the verdict.
[[nodiscard]] std::string job_name(std::span<const CaseRecord> cases,
                                   const StrategyVerdict& verdict, std::size_t index);

/// Returns the cell of a column "+/-" for an interval that reaches so far below and above a figure
/// of this size. That is the longer side, or both sides of a wide and lopsided one: "+9.2/-4.1".
[[nodiscard]] std::string margin_text(double below, double above, double size, int digits);

/// Formats the median and its confidence interval in milliseconds, as in "7.0 [6.9, 7.2]". With too
/// few samples for an interval it gives "7.0 (4 samples)".
[[nodiscard]] std::string median_text(const Summary& summary, int digits = 1);

/// Returns ", comm_ratio 1.5" for the ratio that the config asks for, or "".
[[nodiscard]] std::string requested_ratio_text(const std::optional<RatioFit>& fit);

/// Returns remarks such as "link slowed 8.00 times" on what was changed to reach a ratio.
[[nodiscard]] std::vector<std::string> adaptation_remarks(const CaseRow& row);

/// Returns "; ratio 1.48" for the ratio that the job had, and these remarks. Returns "" if it sent
/// nothing.
[[nodiscard]] std::string actual_ratio_text(const CaseRecord& record, const CaseRow& row);

/// Returns "", "needs defer_updates", "not for DDP", or "not for DDP, no clipping". `needs` is the
/// most that a strategy's plans need, and the other arguments are those of any of its cases.
[[nodiscard]] std::string needs_remark(PlanNeeds needs, const CaseRecord& record,
                                       const CaseRow& row);
/// Returns whether mergewise.defer_updates provides these needs of the case's strategy.
[[nodiscard]] bool needs_defer_updates(PlanNeeds needs, const CaseRecord& record,
                                       const CaseRow& row);

/// Both return a text such as "cap_bytes=4000000 unit=layer", or "". A slash separates the values
/// that several launches chose.
[[nodiscard]] std::string options_text(const Options& options);
[[nodiscard]] std::string tuned_text(const CaseRow& row);

/// Returns "64 ranks", or "64 ranks (2 running)" if fewer processes stood for them.
[[nodiscard]] std::string ranks_text(const JobRecord& job);
/// Returns that with the job's network, if it names one.
[[nodiscard]] std::string ranks_and_network(const JobRecord& job);
/// Both return the cell of a table, which is "-" if the value is unknown.
[[nodiscard]] std::string buckets_text(const CaseRow& row);
[[nodiscard]] std::string hidden_text(const CaseRow& row);
/// Like hidden_text(), with the interval if the share has one: "86 % [84, 88]".
[[nodiscard]] std::string hidden_interval_text(const CaseRow& row);
/// Returns whether the interval of the hidden share is wider than 10 points, or whether an older
/// result has flagged that share.
[[nodiscard]] bool has_uncertain_share(const CaseRow& row);
/// Slower compute hides more, so a slowdown of over 2 % is shown wherever such a share is. A share
/// that is printed as 0 % cannot be too high.
[[nodiscard]] bool is_notably_slowed(std::optional<double> hidden,
                                     std::optional<double> compute_slowdown);
[[nodiscard]] std::string hidden_text(std::optional<double> hidden,
                                      std::optional<double> compute_slowdown);
/// Returns a ratio or a factor with about three digits.
[[nodiscard]] std::string ratio_text(double value);

/// Returns the status with its reason, or "" if the case is ok.
[[nodiscard]] std::string status_remark(const CaseRow& row);

/// Returns the options that the row's label does not show, without those that were tuned.
[[nodiscard]] Options fixed_options_beyond_label(const CaseRow& row);

/// Returns what a table says about the case's plan: what it needs beyond DDP, the options that its
/// label lacks, and what was tuned.
[[nodiscard]] std::vector<std::string> plan_remarks(const CaseRecord& record, const CaseRow& row);

/// Returns whether the case has a plan of the built-in `deferred_gather` that defers something.
[[nodiscard]] bool runs_with_defer_updates(const CaseRecord& record, const CaseRow& row);

/// A line for a table that has such a plan.
inline constexpr const char* kDeferUpdatesNote =
    "DDP runs deferred_gather with the experimental mergewise.defer_updates, which can clip by the "
    "global norm.\n";

/// Returns a line that explains needs_remark() for these strategies, or "" for kDdp.
[[nodiscard]] std::string needs_note(PlanNeeds needs, const std::string& strategies);
/// Returns the line for compressed plans that need kNoClipping.
[[nodiscard]] std::string no_runtime_note(const std::string& strategies);
/// Returns the line for the flag Flag::kSearchLimit.
[[nodiscard]] std::string search_limit_note(const std::string& strategies);
/// Returns those of these lines that concern the cases.
[[nodiscard]] std::string plan_notes(std::span<const CaseRecord> cases,
                                     std::span<const CaseRow> rows);

/// Names the bound of the case's job and compressor in a table, by what it bounds.
[[nodiscard]] std::string bound_label(const CaseRecord& record);
/// Returns a line on the step that no schedule with this compressor can beat, or "" without one.
[[nodiscard]] std::string bound_line(std::optional<Nanoseconds> bound_ns,
                                     const std::string& compressor);
/// Returns that line for the first of these rankings of one job, for that without compression, and
/// for those with a plan that DDP cannot follow.
[[nodiscard]] std::string bound_lines(std::span<const CaseRecord> cases,
                                      std::span<const JobRanking> rankings);

/// Returns a sentence on each density that a compressor's label does not show, or "".
[[nodiscard]] std::string densities_text(std::span<const CaseRecord> cases,
                                         std::span<const CaseRow> rows);

}  // namespace mergewise
