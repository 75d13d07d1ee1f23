// SPDX-License-Identifier: Apache-2.0
#include "bench/analysis/diagnose/case_remedy.hpp"

#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <iterator>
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
  // next forward pass is not read in full.
  const bool stored = is_before_forward(record.plan.groups.back());
  BaselineStep baseline{exposed.step_ns,
                        stored ? *record.predicted_ns : predict_iteration(model, record.plan)};
  if (exposed.measured) {
    baseline.cost_ns = exposed.exposure.exposed_ns - exposed.exposure.of(Cause::kLateRank);
    // A model that overestimates this plan would promise a step that no plan reaches.
    if (baseline.modelled_ns > baseline.step_ns && baseline.step_ns > 0) {
      baseline.scale = baseline.step_ns / baseline.modelled_ns;
    }
  }
  return baseline;
}

// The tables above these texts count in ms, and seconds would lose digits.
std::string case_time(Nanoseconds time) {
  return time < 1e9 ? human_time(time) : fixed(time / 1e6, 1) + " ms";
}

std::string buckets_text(std::size_t count) {
  return counted(static_cast<std::int64_t>(count), "bucket");
}

std::string tensor_text(const Profile& profile, std::size_t tensor) {
  return fmt::format("`{}`", excerpt(profile.tensors[tensor].name));
}

// The kind of a change of buckets, and its verb phrase.
std::pair<const char*, std::string> change_of(const MergePlan& plan,
                                              const std::vector<std::size_t>& ends,
                                              const Profile& profile) {
  const auto when_ready = [](const Group& g) {
    return std::holds_alternative<WhenReady>(g.release);
  };
  if (!std::all_of(plan.groups.begin(), plan.groups.end(), when_ready)) {
    return {"reschedule",
            fmt::format("All-reduce {} as they become ready", buckets_text(ends.size()))};
  }
  const std::vector<std::size_t> before = plan.ends();
  if (ends.size() < before.size()) return {"merge", "Merge into " + buckets_text(ends.size())};
  if (ends.size() > before.size()) return {"split", "Split into " + buckets_text(ends.size())};
  std::vector<std::size_t> moved;
  std::set_difference(ends.begin(), ends.end(), before.begin(), before.end(),
                      std::back_inserter(moved));
  return {"move_boundary",
          moved.size() == 1 ? "Move a boundary to after " + tensor_text(profile, moved.front() - 1)
                            : fmt::format("Move {} boundaries", moved.size())};
}

std::optional<Remedy> remedy_by(const CompressorChoice& choice, const CaseRecord& record,
                                const BaselineStep& baseline, const Profile& profile) {
  auto better = choice.best ? better_buckets(choice.model, *choice.best, baseline) : std::nullopt;
  if (!better) return std::nullopt;
  const std::string buckets = buckets_text(better->ends.size());
  std::pair<const char*, std::string> change;
  if (choice.compressor == record.compressor) {
    change = change_of(record.plan, better->ends, profile);
  } else if (choice.model.wire().dense()) {
    change = {"uncompressed", fmt::format("Send {} uncompressed", buckets)};
  } else {
    change = {"compress", fmt::format("Compress {} with {}", buckets, excerpt(choice.compressor))};
  }
  return Remedy{change.first,
                fmt::format("{}: predicted gain {}.", change.second,
                            time_and_share(better->gain_ns, baseline.step_ns)),
                better->gain_ns, choice.compressor, std::move(better->ends)};
}

using WireFilter = bool (*)(const WireFormat&);

bool is_uncompressed(const WireFormat& wire) { return wire.dense(); }
bool is_compressed(const WireFormat& wire) { return !wire.dense(); }
bool is_int8(const WireFormat& wire) { return wire.compressor() == "int8"; }
bool halves(const WireFormat& wire) {
  return wire.compressor() == "bf16" || wire.compressor() == "fp16";
}
bool keeps_the_loss(const WireFormat& wire) { return is_int8(wire) || halves(wire); }

// The fastest of the other choices that pass the filter; null if there is none.
const CompressorChoice* fastest_other(const CompressorChoices& choices, WireFilter wanted) {
  const CompressorChoice* fastest = nullptr;
  Nanoseconds min_time = 0;
  for (const CompressorChoice& other : choices.others) {
    if (!other.best || !wanted(other.model.wire())) continue;
    const Nanoseconds time = predict_iteration(other.model, *other.best);
    if (fastest != nullptr && time >= min_time) continue;
    fastest = &other;
    min_time = time;
  }
  return fastest;
}

std::optional<Remedy> bf16_remedy(const CaseRecord& record, const BaselineStep& baseline,
                                  const CompressorChoices& choices) {
  const auto has_16_bits = [](const CompressorChoice& other) { return halves(other.model.wire()); };
  if (std::ranges::any_of(choices.others, has_16_bits)) return std::nullopt;
  if (is_before_forward(record.plan.groups.back())) return std::nullopt;
  // Faster transfers would also bring Horovod's cycles forward, so a bound must leave them out.
  const auto bound =
      bf16_bound(choices.profile, plan_from_ends(record.strategy, record.plan.ends()), baseline);
  if (!bound) return std::nullopt;
  return Remedy{"bf16_bound",
                fmt::format("Sending the same buckets as bf16 gains at most {}.",
                            time_and_share(*bound, baseline.step_ns)),
                *bound, "bf16", record.plan.ends()};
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
  if (!choices.own.best) return "The best buckets are not known for this profile.";
  if (is_before_forward(record.plan.groups.back()))
    return "No plan that only all-reduces buckets gains 2 %.";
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
  if (remedy.kind == "none" || !record.summary || !(record.summary->median > 0)) return;
  const double error = std::abs(*record.predicted_ns / record.summary->median - 1);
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
  if (record.plan.sharded)
    return nothing_because("Other buckets are not predicted for sharded parameters.");
  if (!record.predicted_ns || !model.has_transfer_cost()) {
    return nothing_because("There is no cost model to predict a gain with.");
  }
  const BaselineStep baseline = baseline_step(record, exposed, model);
  const auto by = [&](const CompressorChoice* choice) {
    return choice == nullptr ? std::nullopt : remedy_by(*choice, record, baseline, choices.profile);
  };
  std::optional<Remedy> first = by(&choices.own);
  if (auto dense = by(fastest_other(choices, is_uncompressed));
      dense && (!first || dense->gain_ns > first->gain_ns)) {
    first = std::move(dense);
  }
  const std::optional<Remedy> fastest = by(fastest_other(choices, is_compressed));
  // A stronger compressor has shorter steps, but may need more of them. So int8 comes first
  // wherever it helps, unless 16 bits are faster still.
  const std::optional<Remedy> int8 = by(fastest_other(choices, is_int8));
  const bool int8_helps = int8 && baseline.worth(int8->gain_ns - (first ? first->gain_ns : 0));
  std::optional<Remedy> lossy = int8_helps ? by(fastest_other(choices, keeps_the_loss)) : fastest;
  if (!first && lossy) {
    first = std::exchange(lossy, int8_helps ? fastest : std::nullopt);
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
