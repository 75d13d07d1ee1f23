// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/plan/plan_output.hpp"

#include "bench/cli/commands.hpp"
#include "bench/cli/plan/plan_document.hpp"
#include "bench/core/size_list.hpp"
#include "bench/core/table.hpp"
#include "bench/core/terminal.hpp"
#include "bench/core/text.hpp"
#include "bench/describe/explanation.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/profile_cases.hpp"
#include "bench/plan/deferral.hpp"
#include "bench/plan/fsdp_schedule.hpp"
#include "bench/plan/messages.hpp"
#include "bench/result/case_labels.hpp"
#include "bench/strategies/registry.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

/// Returns each bucket's transfer time, summed over all its chunks and phases.
std::vector<Nanoseconds> transfers(const PlannedCase& planned) {
  std::vector<Nanoseconds> times(planned.plan.groups.size());
  for (const Span& span : planned.timeline.spans) {
    if (span.activity == Activity::kTransfer) times[span.index] += span.end - span.begin;
  }
  return times;
}

/// Returns a text such as " with topk density=0.01", or "" for uncompressed gradients.
std::string compressor_text(const Profile& profile) {
  if (profile.compressor == "none") return "";
  return " with " + label_of(cases_of(profile, {}, {}).compressors.front());
}

std::string plan_summary(const PlannedCase& planned, const Profile& profile) {
  const Timeline& timeline = planned.timeline;
  const std::string distance = distance_text(planned);
  const std::size_t groups = bucket_count(planned.plan);
  const std::string tuned = options_text(planned.plan.tuned);
  const char* const tuned_as = planned.plan.tuned.contains(kBucketCapMb) ? " to " : ", tuned ";
  const std::string slowed =
      timeline.slowdown_ns >= 1 ? " slowed down by " + human_time(timeline.slowdown_ns) : "";
  return fmt::format(
      "compute {}, communication {} of which exposed {}\n{}{}: {} of {} tensors, iteration "
      "{}{}{}\n",
      human_time(timeline.compute_ns) + slowed, human_time(timeline.comm_busy_ns),
      human_time(timeline.exposed_ns), planned.plan.strategy,
      (tuned.empty() ? "" : tuned_as + tuned) + compressor_text(profile),
      groups == 1 ? "one bucket" : fmt::format("{} buckets", groups), profile.tensors.size(),
      human_time(timeline.iteration_ns), distance.empty() ? "" : ", ", distance);
}

std::string bucket_table(const PlannedCase& planned, const TimeModel& model) {
  const std::vector<Nanoseconds> sent = transfers(planned);
  std::vector<std::vector<std::string>> rows;
  for (std::size_t i = 0; i < planned.plan.groups.size(); ++i) {
    const Group& group = planned.plan.groups[i];
    rows.push_back({fmt::format("{}", i + 1),
                    is_norm(group) ? "the norm" : fmt::format("{}..{}", group.begin, group.end - 1),
                    name_of(group.collective),
                    human_bytes(buffer_bytes(model, planned.plan, group)),
                    human_time(model.ready(group.end - 1)), human_time(sent[i])});
  }
  return format_table({"bucket", "tensors", "collective", "size", "ready after", "transfer"}, rows,
                      3);
}

std::string unit_text(const MergePlan& plan, const UnitCollective& sent) {
  std::vector<std::string> ranges;
  for (const std::size_t bucket : sent.message.groups)
    ranges.push_back(fmt::format("{}..{}", plan.groups[bucket].begin, plan.groups[bucket].end - 1));
  constexpr std::size_t kMaxRanges = 3;
  if (ranges.size() > kMaxRanges) {
    ranges.erase(ranges.begin() + 1, ranges.end() - 1);
    ranges.insert(ranges.begin() + 1, "...");
  }
  return (sent.is_root ? "root: " : "") + (ranges.empty() ? "frozen weights" : join(ranges));
}

// FSDP2 sends the parts of its root together, and may send a unit several times.
std::string unit_table(const MergePlan& plan, const TimeModel& model) {
  std::vector<std::vector<std::string>> rows;
  for (const UnitCollective& sent : fsdp_collectives(model, plan)) {
    const Message& message = sent.message;
    rows.push_back({unit_text(plan, sent), name_of(message.collective), human_bytes(message.bytes),
                    std::to_string(message.calls),
                    human_time(static_cast<double>(message.calls) * sent.duration)});
  }
  return format_table({"tensors", "collective", "size", "calls", "transfer"}, rows, 2);
}

nlohmann::json units_json(const MergePlan& plan, const TimeModel& model) {
  nlohmann::json all = nlohmann::json::array();
  for (const Message& sent : messages_of(model, plan)) {
    all.push_back({{"collective", name_of(sent.collective)},
                   {"buckets", sent.groups},
                   {"bytes", sent.bytes},
                   {"calls", sent.calls}});
  }
  return all;
}

}  // namespace

void print_plan(const PlanArguments& arguments, const Options& given, const PlannedCase& planned,
                const TimeModel& model, const Profile& profile, const nlohmann::json& exported) {
  nlohmann::json document = plan_document(planned, profile);
  if (planned.plan.sharding) document["collectives"] = units_json(planned.plan, model);
  if (lacks_zero_waits(planned.plan) && arguments.own.commands.empty())
    print_notes({kZeroWaitsLeftOut});
  Decisions decisions;
  if (arguments.explain && arguments.own.commands.empty() && !planned.options.contains("file")) {
    decisions = make_strategy(arguments.strategy)->explain(model, given).second;
    document["decisions"] = explanation_json(decisions, profile);
  }
  if (!arguments.output.empty()) write_file(arguments.output, document.dump(2) + "\n");
  if (!exported.is_null()) {
    fmt::print("{}\n", exported.dump(2));
  } else if (arguments.format == "json") {
    fmt::print("{}\n", document.dump(2));
  } else {
    std::string text =
        (planned.plan.sharding ? unit_table(planned.plan, model) : bucket_table(planned, model)) +
        "\n" +
        (planned.plan.kind() == PlanKind::kDeferredGathers
             ? kDeferUpdatesNote
             : needs_note(needs_of(planned.plan), planned.plan.strategy)) +
        (updates_by_bucket(planned.plan) && !model.wire().dense()
             ? no_runtime_note(planned.plan.strategy)
             : "") +
        (planned.plan.search_limited ? search_limit_note(planned.plan.strategy) : "") +
        (gathered_dtype(planned.plan, profile.grad_dtype)
             ? ""
             : bound_line(planned.bound_ns, profile.compressor)) +
        plan_summary(planned, profile);
    if (planned.plan.sharded && model.has_frozen_weights())
      text += "The all-gathers also send the frozen weights.\n";
    if (arguments.explain) text += "\n" + explanation_text(planned, decisions, profile);
    fmt::print("{}", fit_to_terminal(text));
  }
}

}  // namespace mergewise
