// SPDX-License-Identifier: Apache-2.0
// Formats the names and times of benchmark cases for terminal tables.
#pragma once

#include "bench/result/result.hpp"

#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// Returns each case's strategy, followed by the options that distinguish it from other cases of
/// that strategy, as in "ddp cap_bytes=1000".
[[nodiscard]] std::vector<std::string> labels_of(std::span<const CaseRecord> set);

/// Returns a label such as "resnet50, batch 64". A dtype other than fp32 adds ", bf16 gradients" or
/// the like.
[[nodiscard]] std::string workload_label(const CaseRecord& record);

/// Names the model, GPU, ranks and cluster, as in "gpt2, batch 8, on a100, 8 ranks, ethernet_10g at
/// 10 Gbit/s".
[[nodiscard]] std::string setting_label(const CaseRecord& record);

/// Formats the median and its confidence interval in milliseconds, as in "7.0 [6.9, 7.2]". With too
/// few samples for an interval it gives "7.0 (4 samples)".
[[nodiscard]] std::string median_text(const Summary& summary, int digits = 1);

/// Returns ", comm_ratio 1.5" for the ratio that the config asks for, or "".
[[nodiscard]] std::string requested_ratio_text(const std::optional<RatioFit>& fit);

/// Returns "; ratio 1.48" for the ratio that the job had, or "" if it sent nothing.
[[nodiscard]] std::string actual_ratio_text(const CaseRecord& record);

/// Returns "", "not for DDP", or "not for DDP, no clipping".
[[nodiscard]] std::string needs_remark(PlanNeeds needs);

/// Returns a remark such as "tuned cap_bytes=4000000", or "" if nothing was tuned.
[[nodiscard]] std::string tuned_remark(const Options& tuned);

/// Returns what a table says about the case's plan: the two remarks above, where they have a text.
[[nodiscard]] std::vector<std::string> plan_remarks(const CaseRecord& record);

/// Returns a line that explains needs_remark() for these strategies, or "" for kDdp.
[[nodiscard]] std::string needs_note(PlanNeeds needs, const std::string& strategies);
/// Returns the line for the flag kSearchLimitFlag.
[[nodiscard]] std::string search_limit_note(const std::string& strategies);
/// Returns those of these lines that concern the cases.
[[nodiscard]] std::string plan_notes(std::span<const CaseRecord> cases);

/// Returns a line on the step that no schedule of all-reduces can beat, or "" if there is none.
[[nodiscard]] std::string bound_line(std::optional<Nanoseconds> bound_ns);
[[nodiscard]] std::string bound_line(std::span<const CaseRecord> job);

}  // namespace mergewise
