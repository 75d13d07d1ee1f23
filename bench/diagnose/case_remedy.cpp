// SPDX-License-Identifier: Apache-2.0
#include "bench/diagnose/case_remedy.hpp"

#include "bench/core/text.hpp"
#include "bench/loaders/stream_choice.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

namespace mergewise {
namespace {

constexpr double kMaxTrustedError =
    0.1;  // Above this prediction error, a gain is marked as unsure.
// A tensor counts as ready last if at most this fraction of the backward pass follows it.
constexpr double kReadyLast = 0.01;
constexpr double kLargeTensor = 0.05;  // of all bytes
constexpr double kLargePart = 0.25;    // of the exposed time

BaselineStep baseline_step(const CaseRecord& record, const CaseExposure& exposed,
                           const TimeModel& model) {
  // A stored prediction may be that of an older model, but a stored plan that overlaps with the
  // next forward pass is not read in full. `model` has the costs of the common stream.
  const bool stored = is_before_forward(record.planned.plan.groups.back()) ||
                      record.choice.stream != CommunicationStream::kCommon;
  BaselineStep baseline{exposed.step_ns, stored ? *record.predicted.step_ns
                                                : predict_iteration(model, record.planned.plan)};
  if (exposed.measured) {
    baseline.cost_ns = exposed.exposure.exposed_ns - exposed.exposure.of(Cause::kLateRank);
    // A model that overestimates this plan would promise a step that no plan reaches.
    if (baseline.modeled_ns > baseline.step_ns && baseline.step_ns > 0) {
      baseline.scale = baseline.step_ns / baseline.modeled_ns;
    }
  }
  return baseline;
}

// The tables above these texts count in ms, and seconds would lose digits.
std::string case_time(Nanoseconds time) {
  return time < 1e9 ? human_time(time) : fixed(time / 1e6, 1) + " ms";
}

std::string tensor_text(const Profile& profile, std::size_t tensor) {
  return fmt::format("`{}`", excerpt(profile.tensors[tensor].name));
}

const char* kind_of_change(const CaseRecord& record, const Candidate& better) {
  if (better.compressor() != record.set.compressor)
    return better.lossy() ? "compress" : "uncompressed";
  const auto when_ready = [](const Group& g) {
    return std::holds_alternative<WhenReady>(g.release);
  };
  if (!std::ranges::all_of(record.planned.plan.groups, when_ready)) return "reschedule";
  const std::size_t before = record.planned.plan.ends().size();
  if (better.buckets == before) return "move_boundary";
  return better.buckets < before ? "merge" : "split";
}

Remedy remedy_by(const Candidate& better, const CaseRecord& record, Nanoseconds step_ns) {
  const Nanoseconds gain = step_ns - better.step_ns;
  std::string detail = counted(std::ssize(better.ends), "bucket");
  if (better.compressor() != record.set.compressor)
    detail += better.lossy() ? ", lossy" : ", uncompressed";
  return {kind_of_change(record, better),
          fmt::format("Predicted gain of {} ({}): {}.",
                      excerpt(setting_name(better.setting, {.uses_nccl = false}), 100), detail,
                      time_and_share(gain, step_ns)),
          gain, better.ddp().compressor, better.ends};
}

// The case itself comes first. The other steps are its own, less their predicted gain.
std::vector<Candidate> candidates_for(const CaseRecord& record, const BaselineStep& baseline,
                                      const CompressorChoices& choices) {
  std::vector<Candidate> all{{DdpSetting{.compressor = record.set.compressor}, baseline.step_ns}};
  const auto add = [&](const CompressorChoice& choice) {
    for (const Candidate& candidate : choice.candidates) {
      all.emplace_back(candidate).step_ns = baseline.step_ns - baseline.gain(candidate.step_ns);
    }
  };
  add(choices.own);
  std::ranges::for_each(choices.others, add);
  return all;
}

bool halves(const WireFormat& wire) {
  return wire.compressor() == "bf16" || wire.compressor() == "fp16";
}

std::optional<Remedy> bf16_remedy(const CaseRecord& record, const BaselineStep& baseline,
                                  const CompressorChoices& choices) {
  const auto has_16_bits = [](const CompressorChoice& other) { return halves(other.model.wire()); };
  if (std::ranges::any_of(choices.others, has_16_bits)) return std::nullopt;
  if (is_before_forward(record.planned.plan.groups.back())) return std::nullopt;
  // Faster transfers would also bring Horovod's cycles forward, so a bound must leave them out.
  const auto bound =
      bf16_bound(on_stream(choices.profile, record.choice.stream),
                 plan_from_ends(record.choice.strategy, record.planned.plan.ends()), baseline);
  if (!bound) return std::nullopt;
  return Remedy{"bf16_bound",
                fmt::format("Sending the same buckets as bf16 gains at most {}.",
                            time_and_share(*bound, baseline.step_ns)),
                *bound, "bf16", record.planned.plan.ends()};
}

// Returns an explanation if one tensor, with no compute after it, causes much of the exposed time.
std::optional<std::string> last_tensor_reason(const CaseExposure& exposed,
                                              const CompressorChoices& choices) {
  const TimeModel& model = choices.own.model;
  const std::size_t count = model.tensor_count();
  std::size_t largest = count - 1;
  for (std::size_t i = count; i > 0; --i) {
    if (model.ready(i - 1) < (1 - kReadyLast) * model.ready(count - 1)) break;
    if (model.bytes(i - 1) > model.bytes(largest)) largest = i - 1;
  }
  const double share = static_cast<double>(model.bytes(largest)) /
                       static_cast<double>(std::max<Bytes>(model.bytes(0, count), 1));
  if (share < kLargeTensor ||
      model.transfer(largest, largest + 1) < kLargePart * exposed.exposure.exposed_ns) {
    return std::nullopt;
  }
  return fmt::format("{} is {:.0f} % of all bytes and ready last; merging cannot hide it.",
                     tensor_text(choices.profile, largest), share * 100);
}

std::string why_no_buckets_help(const CaseRecord& record, const CaseExposure& exposed,
                                const CompressorChoices& choices) {
  const Cause largest = exposed.exposure.largest();
  const bool on_the_network = largest == Cause::kEarlierBuckets || largest == Cause::kLastTransfer;
  if (largest == Cause::kLateRank) return "Buckets will not help while rank 0 waits for another.";
  if (!record.predicted.optimal_ns) return "The best buckets are not known for this profile.";
  if (has_fixed_order(record.planned.plan) && record.predicted.bound_ns > 0) {
    return fmt::format(
        "No setting of DDP's buckets is 2 % faster, and other buckets in another order are "
        "predicted to gain at most {}.",
        time_and_share(std::max(*record.predicted.step_ns - *record.predicted.bound_ns, 0.0),
                       *record.predicted.step_ns));
  }
  if (is_before_forward(record.planned.plan.groups.back()))
    return "No setting of DDP's buckets is 2 % faster.";
  if (!on_the_network) return "No other buckets gain 2 %.";
  if (const auto reason = last_tensor_reason(exposed, choices)) return *reason;
  const TimeModel& model = choices.own.model;
  const Nanoseconds sending = model.transfer(0, model.tensor_count());
  const Nanoseconds backward = model.ready(model.tensor_count() - 1);
  if (sending <= backward) return "No other buckets gain 2 %.";
  return fmt::format("Sending takes {}, and the backward pass can hide only {}.",
                     case_time(sending), case_time(backward));
}

void mark_if_unsure(Remedy& remedy, const CaseRecord& record) {
  if (remedy.kind == "none" || !record.timed.summary || !(record.timed.summary->median > 0)) return;
  const double error = std::abs(*record.predicted.step_ns / record.timed.summary->median - 1);
  if (error > kMaxTrustedError) {
    remedy.text += fmt::format(" Unsure: this case's own prediction is {:.0f} % off.", error * 100);
  }
}

Remedies nothing_because(std::string reason) { return {{"none", std::move(reason)}, {}}; }

}  // namespace

std::string time_and_share(Nanoseconds time, Nanoseconds step) {
  const double percent = step > 0 ? time / step * 100 : 0;
  return fmt::format("{} ({} %)", case_time(time), fixed(percent, percent < 9.95 ? 1 : 0));
}

Remedies remedies_for(const CaseRecord& record, const CaseExposure& exposed,
                      const CompressorChoices& choices) {
  const TimeModel& model = choices.own.model;
  if (record.planned.plan.sharded)
    return nothing_because("Other buckets are not predicted for sharded parameters.");
  if (!record.predicted.step_ns || !model.has_transfer_cost()) {
    return nothing_because("There is no cost model to predict a gain with.");
  }
  const BaselineStep baseline = baseline_step(record, exposed, model);
  const std::vector<Candidate> all = candidates_for(record, baseline, choices);
  const bool computes_in_fp16 = choices.profile.param_dtype == DType::kFloat16 ||
                                (record.set.compute && record.set.compute->precision == "fp16");
  const Choice choice =
      choose(all, 0, {.ranks = record.job.ranks, .has_loss_scale = computes_in_fp16}, {kMinGain});
  const auto by = [&](std::size_t index) {
    return index == 0 ? std::nullopt
                      : std::optional(remedy_by(all[index], record, baseline.step_ns));
  };
  const auto step = [&](std::size_t index) { return all[index].step_ns; };
  const std::size_t fastest = choice.lossy.empty() ? 0 : std::ranges::min(choice.lossy, {}, step);
  const bool compresses = choice.advised != choice.lossless;
  std::optional<Remedy> first = by(choice.lossless.value());
  std::optional<Remedy> lossy = by(compresses ? choice.advised.value() : fastest);
  if (!first && compresses) {
    first = std::exchange(lossy, by(fastest));
    first->instead = why_no_buckets_help(record, exposed, choices);
  }
  if (!lossy && (!first || first->kind != "compress"))
    lossy = bf16_remedy(record, baseline, choices);
  if (lossy && !baseline.worth(lossy->gain_ns - (first ? first->gain_ns : 0))) lossy.reset();
  if (!first) {
    first = Remedy{"none", baseline.worth(exposed.exposure.exposed_ns)
                               ? why_no_buckets_help(record, exposed, choices)
                               : "That is too little to act on."};
  }
  mark_if_unsure(*first, record);
  return {std::move(*first), std::move(lossy)};
}

}  // namespace mergewise
