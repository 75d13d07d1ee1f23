// SPDX-License-Identifier: Apache-2.0
#include "bench/simulator/advice/deferring_advice.hpp"

#include "bench/core/digest.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/plan_file.hpp"
#include "bench/plan/bound.hpp"
#include "bench/plan/deferral.hpp"
#include "bench/settings/bucket_caps.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

// These are what the call adds to a step on the host. python/README.md has the measurement.
constexpr Nanoseconds kHostTimePerTensor = 20e3;
constexpr Nanoseconds kHostTimePerBucket = 1e6;

constexpr const char* kUnstoredPlan = "plan.json";

Nanoseconds fastest_buckets(const Question& question) {
  Nanoseconds fastest = question.candidates[question.baseline.value()].step_ns;
  for (const Candidate& other : question.candidates) {
    if (other.fits && !other.lossy() && !other.shards() &&
        can_set(other.setting, question.training))
      fastest = std::min(fastest, other.step_ns);
  }
  return fastest;
}

// Returns a clause, or "" if nothing speaks against the call.
std::string obstacle(const Question& question, const Candidate& candidate, std::size_t tensors) {
  if (question.training.has_loss_scale) return "gains nothing under the loss scaling of fp16";
  if (question.training.current.find_unused) return "declines `find_unused_parameters`";
  if (!candidate.fits) return "would need too much memory";
  const Nanoseconds host = kHostTimePerTensor * static_cast<double>(tensors) +
                           kHostTimePerBucket * static_cast<double>(candidate.buckets);
  if (2 * host >= fastest_buckets(question) - candidate.step_ns)
    return fmt::format("could cost the host {} in each step", step_text(host, true));
  return "";
}

}  // namespace

bool may_defer(const Question& question) {
  const Training& training = question.training;
  if (!question.baseline || training.ranks < 2 || training.shards || training.current.rule)
    return false;
  const Candidate& baseline = question.candidates[*question.baseline];
  return baseline.fits && !baseline.lossy();
}

bool deferring_pays(const Question& question, Nanoseconds step,
                    std::optional<Nanoseconds> other_buckets) {
  const Nanoseconds baseline = question.candidates[question.baseline.value()].step_ns;
  const Nanoseconds to_beat = std::min(fastest_buckets(question), other_buckets.value_or(baseline));
  return to_beat - step >= kMinDeferringGain * baseline;
}

DdpSetting deferring_setting(const Training& training) {
  return {.checkpointing = training.current.checkpointing,
          .rule = ChoiceConfig{kDeferredGatherStrategy, {}}};
}

double deferring_bytes(const Profile& profile) {
  double gradients = 0;
  for (const ProfileTensor& tensor : profile.tensors)
    gradients += static_cast<double>(tensor.bytes);
  return 2 * gradients;
}

void offer_deferring(Question& question, Candidate candidate, const MergePlan& plan,
                     const Profile& profile, bool stores_plan) {
  candidate.ends = plan.ends();
  candidate.buckets = candidate.ends.size();
  if (const std::string why = obstacle(question, candidate, profile.tensors.size()); !why.empty()) {
    question.withheld =
        fmt::format("The lossless `{}` {} {}, but `defer_updates`, which runs it, {}.",
                    kDeferredGatherStrategy, candidate.predicted ? "would save" : "saves",
                    percent_text(saving(candidate.step_ns,
                                        question.candidates[question.baseline.value()].step_ns)),
                    why);
    return;
  }
  candidate.deferring_bytes = deferring_bytes(profile);
  if (stores_plan) {
    *candidate.plan = plan_file_document(plan, profile);
    // The name follows from the content, so no later run replaces a plan that a training uses.
    candidate.plan_file = fmt::format(
        "plan-{:08x}.json",
        digest_of(candidate.plan->dump(-1, ' ', false, nlohmann::json::error_handler_t::replace)));
  }
  question.candidates.push_back(std::move(candidate));
}

void add_predicted_deferring(Question& question, const Profile& profile, bool detailed) {
  const Candidate& baseline = question.candidates[question.baseline.value()];
  const TimeModel model(profile);
  if (!model.has_cost(Collective::kReduceScatter) || !model.has_cost(Collective::kAllGather) ||
      !deferring_pays(question, iteration_bound(model).value_or(0)))
    return;
  Candidate candidate{.setting = deferring_setting(question.training),
                      .peak = baseline.peak,
                      .compute_ns = baseline.compute_ns};
  MergePlan plan;
  try {
    plan = plan_of(model, candidate.ddp());
  } catch (const UnsupportedError&) {
    return;  // The profile does not say how many ranks there are.
  }
  candidate.step_ns = predict_iteration(model, plan);
  if (is_plain(plan) || !deferring_pays(question, candidate.step_ns)) return;
  if (detailed) candidate.timeline = predict(model, plan);
  if (candidate.peak) {
    candidate.peak->unsharded_gradients += deferring_bytes(profile);
    candidate.fits = leaves_headroom(*candidate.peak);
  }
  offer_deferring(question, std::move(candidate), plan, profile, detailed);
}

std::string deferring_call(const Candidate& candidate, const Training& training) {
  return fmt::format(
      "mergewise.defer_updates(model, {}, plan=\"{}\")",
      training.framework() == Framework::kTrainer ? "trainer.create_optimizer()" : "optimizer",
      candidate.plan_file.empty() ? kUnstoredPlan : candidate.plan_file);
}

std::string deferring_code(const Candidate& candidate, const Training& training) {
  std::string code = training.rules().has_own_loop ? "" : "import mergewise\n";
  if (training.framework() == Framework::kTrainer) code += "# Call this before trainer.train().\n";
  if (training.framework() == Framework::kAccelerate)
    code += "# Call this after accelerator.prepare().\n";
  if (training.framework() == Framework::kLightning)
    code += "# Call this in configure_optimizers(), with the network inside your module.\n";
  return code + deferring_call(candidate, training);
}

std::string deferring_requirements(const Candidate& candidate, const Training& training) {
  std::string text = fmt::format(
      "It needs up to {} more memory{}.",
      human_bytes(static_cast<Bytes>(candidate.deferring_bytes)),
      training.uses_nccl ? ", and NCCL 2.26 with `NCCL_LAUNCH_ORDER_IMPLICIT=1` on all ranks" : "");
  if (!candidate.plan_file.empty()) return text;
  return text +
         fmt::format(" To get its plan, give this job to `mergewise plan --strategy {} -o {}`.",
                     kDeferredGatherStrategy, kUnstoredPlan);
}

}  // namespace mergewise
