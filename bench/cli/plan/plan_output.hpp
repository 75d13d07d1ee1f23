// SPDX-License-Identifier: Apache-2.0
// Prints the plan of `mergewise plan`, and writes its file.
#pragma once

#include "bench/cli/options/job_flags.hpp"
#include "bench/cli/options/strategy_command_option.hpp"
#include "bench/loaders/planning.hpp"

#include <nlohmann/json_fwd.hpp>

namespace mergewise {

struct PlanArguments {
  std::string result;
  std::vector<double> ratios;
  std::string profile;
  JobFlags flags;
  std::string strategy;
  std::vector<std::string> options;
  std::vector<std::string> compressor;
  std::string format = "table";
  std::string output;
  std::string export_for;
  StrategyCommandOptions own;
  bool explain = false;
  bool find_unused = false;
};

/// `given` are the options that the strategy got. `exported` is printed instead, unless it is null.
void print_plan(const PlanArguments& arguments, const Options& given, const PlannedCase& planned,
                const TimeModel& model, const Profile& profile, const nlohmann::json& exported);

}  // namespace mergewise
