// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/options/network_options.hpp"

#include "bench/cli/options/job_flags.hpp"
#include "bench/cli/options/link_option.hpp"
#include "bench/config/resolve_config.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/tools/simulator/simulation.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

NamedNetworks overridden_networks(NamedNetworks named, const NamedNetworks& flags) {
  // A cluster of the config would keep its name at a rate that is not its own.
  if (!flags.bandwidths_gbps.empty()) return flags;
  if (!flags.clusters.empty()) named.clusters = flags.clusters;
  if (!flags.latencies_us.empty()) named.latencies_us = flags.latencies_us;
  if (named.clusters.empty() && named.bandwidths_gbps.empty()) {
    throw InputError(
        "--network-latency-us alone names no network: add --network-gbps or --cluster");
  }
  return named;
}

}  // namespace

void add_network_options(CLI::App& command, NamedNetworks& networks) {
  command
      .add_option("--cluster", networks.clusters,
                  "Hold each collective to its time on these clusters, of `mergewise list "
                  "clusters` or in files. The running processes then stand for each of --ranks")
      ->delimiter(',')
      ->allow_extra_args(false);
  command
      .add_option("--network-gbps", networks.bandwidths_gbps,
                  "The same for networks of these rates, or for the clusters at these rates")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->check(CLI::Range(RunConfig::Link::kLeastGbps, RunConfig::Link::kMostGbps));
  command
      .add_option("--network-latency-us", networks.latencies_us,
                  "Latencies of one message on those networks (default: the cluster's, else the "
                  "transport's)")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->check(CLI::Range(0.0, RunConfig::Link::kMostUs));
}

void use_network_flags(const std::string& link, const NamedNetworks& networks,
                       RunRequest& request) {
  if (networks != NamedNetworks()) {
    if (!link.empty()) {
      throw InputError(
          "--link does not go with --cluster, --network-gbps or --network-latency-us, which name "
          "other networks: leave out one of them");
    }
    request.networks =
        overridden_networks(request.networks.value_or(NamedNetworks()), checked_networks(networks));
    request.link.reset();
  } else if (as_id(link) == "real") {
    request.flags.link = LinkFlag::kReal;
  } else if (const auto emulated = parse_link(link)) {
    const bool names_ranks = request.flags.ranks || !request.flags.swept_ranks.empty();
    if (request.networks && !names_ranks) {
      throw InputError(
          fmt::format("{}: --link A_US,GBPS would start a process for each of its ranks: change "
                      "its networks with --network-gbps and --network-latency-us, or add --ranks",
                      request.source.string()));
    }
    request.link = emulated;
    request.networks.reset();
    request.flags.link = LinkFlag::kEmulated;
  }
  // Where processes stand for ranks, one number is a job's size too, and starts no processes.
  RunFlags& flags = request.flags;
  if (flags.link == LinkFlag::kReal || !flags.ranks) return;
  if (request.networks) {
    flags.swept_ranks = {*std::exchange(flags.ranks, std::nullopt)};
  } else if (is_for_one_gpu(request) && flags.ranks > 1) {
    request.ranks_of_one_gpu = *std::exchange(flags.ranks, std::nullopt);
  }
}

std::vector<NamedNetwork> networks_for(const RunConfig& config,
                                       const std::vector<LoadedWorkload>& workloads) {
  std::vector<NamedNetwork> networks = load_named_networks(config);
  for (const LoadedWorkload& workload : workloads) {
    check_suits_network(config, workload.workload.name, workload.ratio.has_value(),
                        workload.costs.all_reduce.has_value());
  }
  return networks;
}

}  // namespace mergewise
