// SPDX-License-Identifier: Apache-2.0
// Resolves the flags of `mergewise run` and its config into one value, before any rank starts.
#pragma once

#include "bench/cli/options/model_options.hpp"
#include "bench/cli/options/rank_options.hpp"
#include "bench/cli/options/strategy_command_option.hpp"
#include "bench/cli/run/run_advisor.hpp"
#include "bench/measure/session/run_session.hpp"
#include "bench/settings/framework.hpp"

namespace mergewise {

struct RunArguments {
  std::string config;
  std::vector<std::string> compressors;
  std::string out;
  RankArguments rank;
  int launches = 1;
  std::string budget;
  ModelOptions model;
  ModelLists lists;
  std::vector<std::string> strategies;
  std::vector<std::string> options;
  std::vector<std::string> caps;
  std::optional<int> samples;
  StrategyCommandOptions own;
  std::vector<double> ratios;
  std::string link;
  NamedNetworks networks;
  std::string baseline;
  std::string device;
  std::string nvtx;
  std::string format = "table";
  std::optional<Framework> framework;
  bool report = true;
  bool resume = false;
  bool dry_run = false;
  bool verbose = false;
  bool uses_limits = true;  ///< whether the config's budget and limits of the samples apply
};

struct ResolvedRun {
  const RunSettings settings;
  const RankIdentity identity;
  const int ranks;  ///< how many are started
  const NetworkOptions network;
  const SessionOptions options;
  const JobOwner owner;
};

/// Prints its notes once for the whole job. Throws InputError or UnsupportedError.
[[nodiscard]] ResolvedRun resolve_run(const RunArguments& arguments);

}  // namespace mergewise
