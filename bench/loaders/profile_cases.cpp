// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/profile_cases.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/plan_file.hpp"
#include "bench/loaders/unit_notes.hpp"
#include "bench/strategies/ddp.hpp"
#include "bench/strategies/fsdp.hpp"
#include "bench/strategies/given_plan.hpp"
#include "bench/strategies/horovod.hpp"
#include "bench/strategies/registry.hpp"

#include <fmt/format.h>

#include <set>

namespace mergewise {
namespace {

ChoiceConfig with_density(ChoiceConfig compressor, const Profile& profile) {
  for (const OptionSpec& option : compressor_options(compressor.id)) {
    if (option.name != "density" || compressor.options.contains(option.name)) continue;
    if (option.default_value != OptionValue(profile.density))
      compressor.options.set(option.name, profile.density);
  }
  return compressor;
}

}  // namespace

Profile load_profile_of_one_type(const std::filesystem::path& file) {
  Profile profile = load_profile(file);
  for (ProfileTensor& tensor : profile.tensors) {
    if (!tensor.dtype.empty() && tensor.dtype != name_of(profile.grad_dtype)) {
      throw InputError(fmt::format(
          "{}: tensor '{}' is {}, expected the profile's grad_dtype, {}, throughout: only "
          "`mergewise plan --export ddp` keeps several types apart",
          file.string(), tensor.name, excerpt(tensor.dtype), name_of(profile.grad_dtype)));
    }
    tensor.dtype.clear();  // The config's `grad_dtype` may still override the type of all tensors.
  }
  return profile;
}

ProfileCases cases_of(const Profile& profile, const std::vector<ChoiceConfig>& strategies,
                      const std::vector<ChoiceConfig>& compressors) {
  ProfileCases cases{{}, {}, profile.notes};
  std::set<std::string> used;
  for (const ChoiceConfig& strategy : strategies) {
    Options options;
    std::vector<std::string> inherited;
    const auto planner = make_strategy(strategy.id);
    if (planner->id() == kGivenPlan) {
      cases.strategies.push_back(
          {strategy.id,
           options_of_plan_file(strategy, strategies, profile.tensors, cases.notes),
           {"groups"}});
      continue;
    }
    for (const OptionSpec& spec : planner->options()) {
      if (!profile.options.contains(spec.name)) continue;
      options.set(spec.name, profile.options.values().at(spec.name));
      used.insert(spec.name);
      if (!strategy.options.contains(spec.name)) inherited.push_back(spec.name);
    }
    for (const auto& [name, value] : strategy.options.values()) options.set(name, value);
    cases.strategies.push_back({strategy.id, options, inherited});
    for (std::string& note : cap_notes(cases.strategies.back(), profile.tensors))
      cases.notes.push_back(std::move(note));
  }
  for (const auto& [name, value] : profile.options.values()) {
    if (used.contains(name)) continue;
    cases.notes.push_back("the profile's option '" + name + "' is not one of " +
                          (strategies.size() == 1 ? strategies[0].id : "any strategy here") +
                          ": ignored");
  }
  const std::vector<ChoiceConfig> own{{profile.compressor, profile.compressor_options}};
  std::set<std::string> labels;
  for (const ChoiceConfig& given : compressors.empty() ? own : compressors) {
    const ChoiceConfig compressor = with_density(given, profile);
    if (labels.insert(label_of(compressor)).second) cases.compressors.push_back(compressor);
  }
  return cases;
}

ChoiceConfig with_nccl_defaults(ChoiceConfig strategy) {
  if (as_id(strategy.id) == Horovod().id() && !strategy.options.contains(kHorovodCompletion)) {
    strategy.options.set(kHorovodCompletion, std::string("async"));
    strategy.inherited.emplace_back(kHorovodCompletion);
  }
  return strategy;
}

void use_nccl_defaults(std::vector<ChoiceConfig>& strategies) {
  for (ChoiceConfig& strategy : strategies) strategy = with_nccl_defaults(std::move(strategy));
}

ChoiceConfig with_replay_options(ChoiceConfig strategy) {
  if (as_id(strategy.id) != Fsdp().id()) return strategy;
  const Options needed = fsdp_replay_options();
  for (const auto& [name, value] : needed.values()) {
    if (!strategy.options.contains(name)) strategy.options.set(name, value);
  }
  return strategy;
}

ChoiceConfig with_unused_parameters(ChoiceConfig strategy) {
  if (as_id(strategy.id) == Ddp().id() && !strategy.options.contains(kFindUnused)) {
    strategy.options.set(kFindUnused, std::string("true"));
    strategy.inherited.emplace_back(kFindUnused);
  }
  return strategy;
}

}  // namespace mergewise
