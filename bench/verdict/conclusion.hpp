// SPDX-License-Identifier: Apache-2.0
// Decides which strategy won a run with each compressor, and splits its gain into causes. A job is
// one model on one number of ranks. Every index refers to the result's cases.
#pragma once

#include "bench/result/comparisons.hpp"

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// The three parts add up to the difference of two medians. A positive part is time saved.
struct GainParts {
  Nanoseconds communication_ns = 0;  ///< The collectives take less time.
  Nanoseconds overlap_ns = 0;        ///< More of them runs while the compute stream works.
  Nanoseconds compute_ns = 0;        ///< The rest: compression, copies and slowed layers.
  /// How far the gain in the recorded timelines is from that of the medians. It is never negative.
  Nanoseconds uncertainty_ns = 0;
};

/// A case against a baseline.
struct StepGain {
  std::size_t of = 0;
  std::size_t over = 0;
  Ordering ordering = Ordering::kTooFewSamples;
  Nanoseconds saved_ns = 0;
  double saved_share = 0;            ///< of the baseline's step
  std::optional<GainParts> parts{};  ///< only if both have a timeline
};

/// The order is from the strongest statement to the weakest.
enum class Standing { kWinner, kTie, kNoisy, kTooFewSamples, kAlone };

struct JobConclusion {
  std::vector<std::size_t> cases;  ///< the timed ones; never empty
  /// The cases that are not measurably slower than the fastest plan, which comes first.
  std::vector<std::size_t> leaders{};
  Standing standing = Standing::kAlone;
  std::optional<StepGain> over_ddp{};  ///< of the fastest plan, if DDP's buckets were timed
  /// Against no compression. Both sides have DDP's buckets if they can, and else their fastest
  /// plan.
  std::optional<StepGain> from_compression{};
};

struct CompressorConclusion {
  std::string compressor;
  std::vector<JobConclusion> jobs{};
  Standing standing = Standing::kAlone;
  /// One case of each strategy that leads in the most jobs, and the number of those jobs.
  std::vector<std::size_t> winners{};
  std::size_t jobs_led = 0;
  std::optional<StepGain>
      largest_gain{};  ///< the largest measurable one of a winner over DDP's buckets
};

[[nodiscard]] bool same_job(const CaseRecord& a, const CaseRecord& b);
/// A set is a job with one compressor.
[[nodiscard]] bool same_set(const CaseRecord& a, const CaseRecord& b);

/// Returns a conclusion for each compressor with timed cases, in the order of the cases. Cases that
/// send nothing, or that change NCCL's settings, are left out.
[[nodiscard]] std::vector<CompressorConclusion> conclude_run(std::span<const CaseRecord> cases);

/// Returns what tells each case's strategy from the others of its job and compressor, as
/// labels_of() does. DDP's default is always plain `ddp`.
[[nodiscard]] std::vector<std::string> strategy_labels(std::span<const CaseRecord> cases);

}  // namespace mergewise
