// SPDX-License-Identifier: Apache-2.0
// `mergewise check` tests whether these ranks, hosts and links are fit for benchmarking.
#include "bench/cli/commands.hpp"
#include "bench/cli/options/device_option.hpp"
#include "bench/cli/options/rank_options.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/launch/fingerprint.hpp"
#include "bench/distributed/launch/launcher.hpp"
#include "bench/loaders/data_directory.hpp"
#include "bench/measure/session/check_session.hpp"
#include "bench/runtime/backend/backend.hpp"
#include "bench/runtime/backend/gpu_module.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include <memory>

namespace mergewise {
namespace {

struct CheckArguments {
  RankArguments rank;
  CheckRequest request;
  std::string budget = "45s";
  std::optional<std::string> cluster;
};

// The ranks choose the sizes of their tests from the file, so they must all have read the same one.
std::string fingerprint_of(const Cluster& cluster) {
  std::string text =
      fmt::format("{} {} {}", cluster.name, cluster.gpus_per_node, line_gbps_of(cluster));
  for (const Measurement& measured : cluster.measurements) {
    for (const auto& [bytes, time] : measured.cost.points)
      text += fmt::format(" {} {}", bytes, time);
  }
  return abbreviate_value(text);
}

ExitCode check_here(CheckArguments arguments) {
  arguments.request.budget_ns = parse_duration(arguments.budget);
  if (arguments.cluster)
    arguments.request.cluster = load_cluster(*arguments.cluster, clusters_directory());
  check_device(device_kind(arguments.request.device));
  const RankIdentity identity = identity_of(arguments.rank);
  check_slurm_job(arguments.rank, identity, false);
  if (const auto& cluster = arguments.request.cluster;
      cluster && cluster->has_network && is_alone(identity)) {
    throw InputError(
        fmt::format("--cluster {} has a network, which needs two or more hosts: start the check "
                    "with a launcher, such as srun",
                    excerpt(cluster->name)));
  }
  const NetworkOptions network = network_of(arguments.rank, NetworkOptions{}.timeout_ns,
                                            device_kind(arguments.request.device));
  note_unused_gpus(device_kind(arguments.request.device), identity);
  const bool takes_gpus = is_alone(identity) && is_gpu(arguments.request.device);
  const int ranks = arguments.rank.ranks.value_or(
      takes_gpus ? static_cast<int>(load_gpu_module().devices().size()) : 1);
  if (is_alone(identity) && ranks > 1) return launch_local_ranks(ranks);
  const bool local = become_rank();
  // The version is left out, since the check itself reports mismatched versions.
  ConfigFingerprint fingerprint{{"its command", "check"},
                                {"the option --device", arguments.request.device}};
  if (const auto& cluster = arguments.request.cluster)
    fingerprint["the option --cluster"] = fingerprint_of(*cluster);
  return run_check(arguments.request, identity,
                   rendezvous_of(arguments.rank, identity, fingerprint), network, local);
}

}  // namespace

void add_check_command(CLI::App& app, Action& action) {
  auto* command = app.add_subcommand(
      "check",
      "Check a cluster for slow or mismatched hosts and links; exits with 3 if it finds a problem");
  const auto arguments = std::make_shared<CheckArguments>();
  add_device_option(*command, arguments->request.device,
                    "With cuda, check the GPUs too and measure the links with NCCL");
  command->add_option("--budget", arguments->budget, "Time limit, e.g. 60s or 10m")
      ->capture_default_str();
  command->add_option("--cluster", arguments->cluster,
                      "Fail if the hosts deliver less than this file of `calibrate`, or than this "
                      "one of `mergewise list clusters`");
  add_format_option(*command, arguments->request.format);
  add_rank_options(*command, arguments->rank,
                   "Start this many local ranks (default: one for each GPU, or 1 on CPUs)");
  command->callback(
      [&action, arguments] { action = [arguments] { return check_here(*arguments); }; });
}

}  // namespace mergewise
