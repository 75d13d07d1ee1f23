// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/options/rank_options.hpp"

#include "bench/cli/commands.hpp"
#include "bench/config/run_config.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/distributed/launch/default_rendezvous.hpp"
#include "bench/distributed/launch/job.hpp"
#include "bench/distributed/launch/launcher.hpp"
#include "bench/distributed/launch/slurm.hpp"
#include "bench/distributed/net/interfaces.hpp"
#include "bench/distributed/net/open_files.hpp"
#include "bench/measure/run/stop_signals.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <sys/prctl.h>

#include <csignal>
#include <cstdlib>
#include <set>

namespace mergewise {
namespace {

std::optional<std::string> environment_variable(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  if (value == nullptr) return std::nullopt;
  return value;
}

Rendezvous rendezvous_address(const RankArguments& arguments, const RankIdentity& identity) {
  if (const auto local = local_launch())
    return parse_rendezvous("file:" + local->rendezvous.string());
  if (!arguments.rendezvous.empty()) return parse_rendezvous(arguments.rendezvous);
  if (const auto place = default_rendezvous(identity, environment_variable, node_address))
    return *place;
  if (identity.size == 1) return {};
  throw InputError(fmt::format(
      "this is rank {} of {} (by {}), but no rendezvous address is known: give --rendezvous "
      "file:DIR (a directory all of them see) or tcp:HOST:PORT, or set MASTER_ADDR and MASTER_PORT",
      identity.rank, identity.size, name_of(identity.source)));
}

}  // namespace

void use_ranks(const std::vector<int>& values, RankArguments& arguments) {
  if (std::set(values.begin(), values.end()).size() < values.size())
    throw InputError("--ranks: a number is given twice, expected once");
  if (values.size() == 1) arguments.ranks = values.front();
  if (values.size() > 1) arguments.swept = values;
}

void add_rank_options(CLI::App& command, RankArguments& arguments, const std::string& ranks_help,
                      int max_ranks, bool takes_list) {
  const auto set_ranks = [&arguments](const std::vector<int>& values) {
    use_ranks(values, arguments);
  };
  CLI::Option* const ranks =
      takes_list ? command.add_option_function<std::vector<int>>("--ranks", set_ranks, ranks_help)
                       ->delimiter(',')
                       ->allow_extra_args(false)
                 : command.add_option("--ranks", arguments.ranks, ranks_help);
  ranks->check(CLI::Range(1, max_ranks));
  command.add_option(
      "--timeout", arguments.timeout,
      "Time after which an unresponsive rank counts as failed (default: the config's "
      "`deadline`, else 60s)");
  constexpr const char* kLauncher =
      "Options with one process per rank, started by a launcher or by hand";
  command
      .add_option("--rank", arguments.identity.rank,
                  "Rank of this process (default: RANK, or the value from Open MPI, PMI or Slurm)")
      ->group(kLauncher);
  command
      .add_option("--world-size", arguments.identity.world_size,
                  "Number of ranks (default: WORLD_SIZE, or the value from Open MPI, PMI or Slurm)")
      ->group(kLauncher);
  command
      .add_option("--local-rank", arguments.identity.local_rank, "Rank of this process on its host")
      ->group(kLauncher);
  command
      .add_option("--rendezvous", arguments.rendezvous,
                  "Rendezvous: file:DIR or tcp:HOST:PORT (default: MASTER_ADDR and MASTER_PORT, "
                  "else derived from mpirun or srun)")
      ->group(kLauncher);
  command
      .add_option(
          "--interface", arguments.interface,
          "Network interface, subnet or list of them, e.g. eth0 or ib0,10.1.0.0/16 (default on "
          "CPUs: GLOO_SOCKET_IFNAME). NCCL uses it unless NCCL_SOCKET_IFNAME is set, "
          "but still sends data over InfiniBand unless NCCL_IB_DISABLE=1")
      ->group(kLauncher);
  command
      .add_option("--address", arguments.address,
                  "Address of this host, as an alternative to --interface")
      ->group(kLauncher);
}

RankIdentity identity_of(const RankArguments& arguments) {
  RankIdentity identity = find_identity(arguments.identity, environment_variable);
  if (arguments.ranks && !is_alone(identity) && !local_launch()) {
    throw InputError(fmt::format(
        "--ranks {} starts local ranks itself, but this process already is rank {} of {} (by {}): "
        "leave --ranks out under a launcher",
        *arguments.ranks, identity.rank, identity.size, name_of(identity.source)));
  }
  return identity;
}

void check_slurm_job(const RankArguments& arguments, const RankIdentity& identity,
                     bool asks_for_local_ranks) {
  if (!is_alone(identity) || !environment_variable("SLURM_JOB_ID")) return;
  const auto note = note_without_srun(own_command_line(), environment_variable);
  if (!note) return;
  const bool is_on_purpose = asks_for_local_ranks || arguments.ranks || !arguments.swept.empty();
  if (!is_on_purpose && is_batch_script_of_several_nodes(environment_variable))
    throw InputError(*note);
  print_notes({*note});
}

bool is_alone(const RankIdentity& identity) { return identity.source == RankSource::kAlone; }

Rendezvous rendezvous_of(const RankArguments& arguments, const RankIdentity& identity,
                         const ConfigFingerprint& fingerprint) {
  Rendezvous rendezvous = rendezvous_address(arguments, identity);
  const auto local = local_launch();
  // The directory of local ranks has a random name.
  rendezvous.job =
      local ? local->rendezvous.filename().string() : job_of(identity, environment_variable);
  rendezvous.fingerprint = fingerprint;
  // Local ranks are certain to arrive, so they finish the rendezvous and then stop with one
  // message.
  if (local) return rendezvous;
  rendezvous.log = [](const std::string& note) { print_notes({note}); };
  rendezvous.stop_requested = stop_requested;
  return rendezvous;
}

NetworkOptions network_of(const RankArguments& arguments, Nanoseconds timeout_ns,
                          DeviceKind device) {
  if (!arguments.timeout.empty()) timeout_ns = parse_duration(arguments.timeout);
  NetworkOptions network{arguments.interface, arguments.address, timeout_ns};
  if (network.address.size() > 2 && network.address.starts_with('[') &&
      network.address.ends_with(']')) {
    network.address = network.address.substr(1, network.address.size() - 2);
  }
  if (local_launch() || find_identity(arguments.identity, environment_variable).size == 1) {
    // Local ranks and a single rank never bind to the interface, so a wrong name is checked here. A
    // launcher's ranks check it at the rendezvous, where all of them learn of the error.
    if (!network.interface.empty()) {
      network.library_interface = detail::matching_addresses(network.interface).front().label;
    }
    if (!local_launch()) return network;
    return {"", "127.0.0.1", timeout_ns, network.library_interface};
  }
  // A training run over Gloo takes this network, so that is the one to measure.
  constexpr const char* kGlooVariable = "GLOO_SOCKET_IFNAME";
  const std::string named = environment_variable(kGlooVariable).value_or("");
  if (!is_gpu(device) && network.interface.empty() && network.address.empty() && !named.empty()) {
    network.interface = named;
    network.interface_variable = kGlooVariable;
  }
  network.log = [](const std::string& note) { print_notes({note}); };
  return network;
}

bool become_rank() {
  const bool local = local_launch().has_value();
  if (local) prctl(PR_SET_PDEATHSIG, SIGTERM);
  detail::raise_open_files_limit();
  install_stop_signals();
  // The kernel sends no signal if the parent exited before the prctl() call.
  if (local && launcher_is_gone()) std::raise(SIGTERM);
  return local;
}

}  // namespace mergewise
