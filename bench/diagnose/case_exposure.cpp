// SPDX-License-Identifier: Apache-2.0
#include "bench/diagnose/case_exposure.hpp"

#include "bench/result/untimed.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

namespace mergewise {
namespace {

// Sorts the spans of one step, each stream's in time order, into work and candidates for causes.
class SpanClassifier {
 public:
  SpanClassifier(const MergePlan& plan, const Profile& profile, const TimeModel& model,
                 bool simulated)
      : plan_(plan),
        profile_(profile),
        model_(model),
        simulated_(simulated),
        ends_(plan.ends()),
        fixed_order_(has_fixed_order(plan)),
        gathered_for_backward_(plan.groups.size()) {}

  void add(std::string_view activity, std::size_t group, TimeRange when) {
    if (when.second <= when.first) return;
    end_ = std::max(end_, when.second);
    if (activity == "pack") {
      add_pack(group, when);
    } else if (activity == "unpack") {
      add_unpack(group, when);
    } else if (activity == "wait") {
      step_.known.push_back({Cause::kLateRank, when.first, when.second, bucket_of(group)});
    } else if (activity == "replicas" || (activity == "transfer" && !carries_gradients(group))) {
      step_.known.push_back({Cause::kOtherCollectives, when.first, when.second, bucket_of(group)});
    } else if (activity == "transfer") {
      add_transfer(group, when);
    } else {
      work_.push_back(when);
    }
  }

  [[nodiscard]] CaseExposure explain() const {
    return {!simulated_, end_, explain_exposed(step_, difference({{0, end_}}, union_of(work_)))};
  }

 private:
  [[nodiscard]] bool carries_gradients(std::size_t group) const {
    const Group& planned = plan_.groups[group];
    return !is_norm(planned) && !(plan_.sharding && is_before_forward(planned));
  }

  // An all-gather belongs to the bucket that was reduced with its first tensor, and the norm to the
  // last bucket. Buckets are numbered in the order of sending, as in the timelines.
  [[nodiscard]] std::size_t bucket_of(std::size_t group) const {
    if (fixed_order_) return group;
    const auto found = std::upper_bound(ends_.begin(), ends_.end() - 1, plan_.groups[group].begin);
    return static_cast<std::size_t>(found - ends_.begin());
  }

  [[nodiscard]] Bytes bytes_of(std::size_t group) const {
    return model_.bytes(plan_.groups[group].begin, plan_.groups[group].end);
  }

  // One span covers both packing and compression. A predicted span is divided by the profile's
  // costs. A measured span with a compressor counts entirely as compression.
  void add_overhead(std::size_t group, TimeRange when, Nanoseconds copy, Nanoseconds all) {
    double copied = model_.wire().dense() || plan_.sharding ? 1 : 0;
    if (simulated_ && copied == 0 && all > 0) copied = copy / all;
    const Nanoseconds middle =
        copied >= 1 ? when.second : when.first + copied * (when.second - when.first);
    step_.known.push_back({Cause::kPacking, when.first, middle, bucket_of(group)});
    step_.known.push_back({Cause::kCompression, middle, when.second, bucket_of(group)});
  }

  void add_pack(std::size_t group, TimeRange when) {
    const Group& planned = plan_.groups[group];
    add_overhead(group, when, model_.copy_in(bytes_of(group)),
                 model_.before_send(planned.begin, planned.end));
  }

  // A predicted span ends with the optimizer's update, which is work. A run has no optimizer.
  void add_unpack(std::size_t group, TimeRange when) {
    const Group& planned = plan_.groups[group];
    const Nanoseconds update = profile_.update(bytes_of(group));
    const Nanoseconds rest = plan_.sharding
                                 ? profile_.unpack(bytes_of(group))
                                 : model_.after_send(planned.begin, planned.end) - update;
    if (simulated_ && update > 0) {
      work_.emplace_back(when.first + rest, when.second);
      when.second = std::min(when.second, when.first + rest);
    }
    add_overhead(group, when, model_.copy_out(bytes_of(group)), rest);
  }

  void add_transfer(std::size_t group, TimeRange when) {
    const Group& planned = plan_.groups[group];
    const std::size_t bucket = bucket_of(group);
    if (is_before_forward(planned)) {
      // Sharded parameters are gathered for the backward pass and for the forward pass in turn.
      const bool backward = planned.again_in_backward && !gathered_for_backward_[group];
      gathered_for_backward_[group] = backward;
      step_.known.push_back({backward ? Cause::kOtherCollectives : Cause::kNextForward, when.first,
                             when.second, bucket});
      return;
    }
    if (step_.buckets.size() <= bucket) step_.buckets.resize(bucket + 1);
    BucketTimes& times = step_.buckets[bucket];
    if (times.end > times.start) {  // It was already sent for an earlier micro-batch.
      step_.known.push_back({Cause::kEarlierBuckets, times.start, times.end, bucket});
    }
    times = {bytes_of(group), when.first, when.first, when.second};
  }

  const MergePlan& plan_;
  const Profile& profile_;
  const TimeModel& model_;
  bool simulated_;
  std::vector<std::size_t> ends_;
  bool fixed_order_;
  std::vector<bool> gathered_for_backward_;  // by group
  Nanoseconds end_ = 0;
  std::vector<TimeRange> work_;
  RankStep step_;
};

}  // namespace

bool has_timeline(const CaseRecord& record, bool simulated) {
  if (record.outcome.status == CaseStatus::kFailed || record.outcome.status == CaseStatus::kSkipped)
    return false;
  if (record.planned.plan.groups.empty() || why_untimed(record.outcome.flags)) return false;
  return simulated ? !record.predicted.spans.empty() : !record.recorded.spans.empty();
}

CaseExposure exposure_of(const CaseRecord& record, bool simulated, const Profile& profile,
                         const TimeModel& model) {
  SpanClassifier classifier(record.planned.plan, profile, model, simulated);
  if (simulated) {
    for (const Span& span : record.predicted.spans) {
      classifier.add(span.lane == Lane::kReplicas ? "replicas" : name_of(span.activity), span.index,
                     {span.begin, span.end});
    }
  } else {
    for (const MeasuredSpan& span : record.recorded.spans) {
      classifier.add(span.activity, span.group, {span.begin, span.end});
    }
  }
  return classifier.explain();
}

}  // namespace mergewise
