// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/plan_export/export_ddp.hpp"

#include "bench/core/error.hpp"
#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/profile_cases.hpp"
#include "bench/strategies/ddp.hpp"
#include "bench/strategies/registry.hpp"
#include "bench/tools/plan_export/common_caps.hpp"
#include "bench/tools/plan_export/ddp_reducer.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <variant>

namespace mergewise {
namespace {

/// `collective` is the all-reduce, or what the compressor's hook uses in its place.
void check_ddp_can_send(const MergePlan& plan, Collective collective) {
  const auto is_sent_when_ready = [&](const Group& group) {
    return std::holds_alternative<WhenReady>(group.release) && group.collective == collective;
  };
  if (!plan.chunking && std::ranges::all_of(plan.groups, is_sent_when_ready)) return;
  throw InputError(fmt::format(
      "the plan of '{}' cannot be given to DDP, whose buckets are sent whole when they are ready: "
      "take a plan like that of 'optimal'",
      plan.strategy));
}

/// `order` maps the plan's tensor positions to indices into the profile.
std::vector<TensorList> tensors_by_bucket(const MergePlan& plan, const TensorList& order) {
  std::vector<TensorList> buckets;
  for (const Group& group : plan.groups) {
    buckets.emplace_back(order.begin() + static_cast<std::ptrdiff_t>(group.begin),
                         order.begin() + static_cast<std::ptrdiff_t>(group.end));
  }
  return buckets;
}

/// Returns a list that gives the same buckets and has a cap of at least 1 MiB, as torch.compile
/// requires.
std::vector<Bytes> fit_for_compile(const DdpReducer& reducer, std::vector<Bytes> caps) {
  if (*std::ranges::max_element(caps) >= kMebibyte) return caps;
  const std::vector<TensorList> buckets = reducer.buckets(caps);
  std::vector<Bytes> raised = caps;
  raised.back() = kMebibyte;
  // The last cap is repeated until no type needs it any more.
  while (reducer.buckets(raised) != buckets) raised.insert(raised.end() - 1, caps.back());
  return raised;
}

/// Replaces the plan's buckets by those that DDP builds from the caps.
void follow_caps(const DdpReducer& reducer, const Profile& profile, DdpPlan& plan) {
  TensorList order;
  std::vector<std::size_t> ends;
  for (const TensorList& bucket : reducer.buckets(plan.caps)) {
    order.append_range(bucket);
    ends.push_back(order.size());
  }
  plan.profile = in_order(profile, order);
  const TimeModel model(plan.profile);
  plan.planned.plan = plan_from_ends(plan.planned.plan.strategy, ends, model.collective());
  plan.planned.timeline = predict(model, plan.planned.plan);
}

/// Formats the compressor for --compressor and for the hook, such as "topk,density=0.01".
std::string compressor_argument(const Profile& profile) {
  std::string text = label_of(cases_of(profile, {}, {}).compressors.front());
  std::ranges::replace(text, ' ', ',');
  return text;
}

}  // namespace

bool has_several_types(const Profile& profile) {
  return DdpReducer(profile, false).types().size() > 1;
}

DdpPlan plan_for_ddp(const Profile& profile, const std::string& strategy, Options options,
                     bool find_unused) {
  const bool is_ddp = as_id(strategy) == kDdpBaseline;
  if (is_ddp && find_unused) options.set(kFindUnused, std::string("true"));
  DdpPlan plan;
  plan.given = options;
  plan.find_unused =
      find_unused ||
      resolve(make_strategy(strategy)->options(), options).is_word(kFindUnused, "true");
  if (plan.find_unused && !knows_registration(profile)) {
    plan.notes.emplace_back(
        "not all tensors of the profile say where they were `registered`, so the reverse of the "
        "ready order is assumed; where that is wrong, DDP builds other buckets");
  }
  const DdpReducer reducer(profile, plan.find_unused);
  const TensorList order = reducer.planning_order();
  const TimeModel model(in_order(profile, order));
  Optima optima(model);
  plan.planned = plan_case_for_export(strategy, options, model, optima);
  check_ddp_can_send(plan.planned.plan, model.collective());

  const std::vector<TensorList> buckets = tensors_by_bucket(plan.planned.plan, order);
  if (reducer.types().size() == 1) {
    plan.caps = reducer.caps_of(buckets, 0);
  } else if (is_ddp) {
    plan.caps = ddp_caps(resolve(Ddp().options(), options));
  } else {
    plan.caps = best_common_caps(reducer, buckets);
    plan.notes.push_back(fmt::format(
        "the gradients have {} types, which share one list of caps: this is the best list that was "
        "found, not the plan of '{}', which mixes them",
        reducer.types().size(), plan.planned.plan.strategy));
  }
  plan.caps = fit_for_compile(reducer, plan.caps);
  follow_caps(reducer, profile, plan);
  return plan;
}

std::vector<Bytes> caps_for_ddp(const MergePlan& plan, const Profile& profile) {
  const DdpReducer reducer(profile, false);
  return fit_for_compile(reducer,
                         reducer.caps_of(tensors_by_bucket(plan, reducer.planning_order()), 0));
}

nlohmann::json ddp_document(const DdpPlan& plan) {
  nlohmann::json document{{"schema", kDdpSchema},
                          {"strategy", plan.planned.plan.strategy},
                          {"bucket_cap_mb_list", in_mebibytes(plan.caps)},
                          {kFindUnused, plan.find_unused},
                          {"iteration_ns", plan.planned.timeline.iteration_ns}};
  if (plan.profile.compressor != "none") document["compress"] = compressor_argument(plan.profile);
  for (const Group& group : plan.planned.plan.groups) {
    std::vector<std::string> names;
    Bytes bytes = 0;
    for (std::size_t i = group.begin; i < group.end; ++i) {
      names.push_back(plan.profile.tensors[i].name);
      bytes += plan.profile.tensors[i].bytes;
    }
    document["groups"].push_back(names);
    document["bucket_bytes"].push_back(bytes);
  }
  return document;
}

}  // namespace mergewise
