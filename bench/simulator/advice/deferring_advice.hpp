// SPDX-License-Identifier: Apache-2.0
// Decides whether the advice offers `mergewise.defer_updates`, which gives a stock DDP the schedule
// of `deferred_gather`, and writes the lines for that call.
#pragma once

#include "bench/cost/profile.hpp"
#include "bench/simulator/advice/advice.hpp"

#include <optional>
#include <string>

namespace mergewise {

/// Returns whether the job runs under DDP, and has an uncompressed baseline to compare with.
[[nodiscard]] bool may_defer(const Question& question);

/// Returns whether this step saves kMinDeferringGain of the baseline's more than the fastest
/// lossless candidate, and than `other_buckets` if they are given. may_defer() must hold.
[[nodiscard]] bool deferring_pays(const Question& question, Nanoseconds step,
                                  std::optional<Nanoseconds> other_buckets = {});

/// Returns the setting of the call for this training.
[[nodiscard]] DdpSetting deferring_setting(const Training& training);

/// Returns the bytes that the call adds on each rank in its first steps, where they are most.
[[nodiscard]] double deferring_bytes(const Profile& profile);

/// Adds the candidate, which has the times and the memory of `plan`, if the call can run that plan
/// in this job at a profit. Otherwise it says why not in the question's `withheld`. The result
/// stores the plan only if `stores_plan`. deferring_pays() must hold.
void offer_deferring(Question& question, Candidate candidate, const MergePlan& plan,
                     const Profile& profile, bool stores_plan);

/// Plans the call from the uncompressed profile, and offers it if it pays. Only a `detailed`
/// candidate has its plan and its timeline. may_defer() must hold.
void add_predicted_deferring(Question& question, const Profile& profile, bool detailed);

/// Returns the call with the candidate's plan, as one line.
[[nodiscard]] std::string deferring_call(const Candidate& candidate, const Training& training);

/// Returns that call with the lines that it needs, without a final newline.
[[nodiscard]] std::string deferring_code(const Candidate& candidate, const Training& training);

/// Returns sentences on what the call needs, and on how to get a plan that was not stored.
[[nodiscard]] std::string deferring_requirements(const Candidate& candidate,
                                                 const Training& training);

}  // namespace mergewise
