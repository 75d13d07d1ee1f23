// SPDX-License-Identifier: Apache-2.0
// Defines the options of the commands that run on several ranks, and turns them into this process's
// rank, the rendezvous and the network options.
#pragma once

#include "bench/config/config_keys.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/distributed/control/rank.hpp"
#include "bench/distributed/launch/launcher.hpp"

#include <optional>
#include <string>

namespace CLI {
class App;
}

namespace mergewise {

struct RankArguments {
  std::optional<int> ranks;  ///< the number of local ranks to start
  std::vector<int> swept;    ///< the values of --ranks if it has several; `ranks` is then empty
  RankFlags identity;
  std::string rendezvous;
  std::string interface;
  std::string address;
  std::string timeout;  ///< as typed; "" if it was not given
};

/// Stores the values of --ranks. Throws InputError if one is repeated.
void use_ranks(const std::vector<int>& values, RankArguments& arguments);

/// Adds `--ranks` with the help text `ranks_help`, `--timeout`, and the options for use under a
/// launcher. With `takes_list`, `--ranks` may have several values.
void add_rank_options(CLI::App& command, RankArguments& arguments, const std::string& ranks_help,
                      int max_ranks = kMaxLocalRanks, bool takes_list = false);

/// Determines this process's rank. Throws InputError for an incomplete identity, and for --ranks
/// under a launcher.
[[nodiscard]] RankIdentity identity_of(const RankArguments& arguments);
/// Prints the srun line if this process is alone in a larger Slurm job. In the batch script of
/// several nodes, it throws that line as an InputError, unless --ranks or anything else asks for
/// local ranks.
void check_slurm_job(const RankArguments& arguments, const RankIdentity& identity,
                     bool asks_for_local_ranks);
/// Returns whether neither flags nor a launcher gave this process a rank. It must then start local
/// ranks itself.
[[nodiscard]] bool is_alone(const RankIdentity& identity);
/// Returns this job's rendezvous, including the fingerprint that all ranks must share. Throws
/// InputError if there are several ranks and no rendezvous address is known.
[[nodiscard]] Rendezvous rendezvous_of(const RankArguments& arguments, const RankIdentity& identity,
                                       const ConfigFingerprint& fingerprint = {});
/// Returns the network options. `timeout_ns` applies unless --timeout was given. GLOO_SOCKET_IFNAME
/// counts only on CPUs.
[[nodiscard]] NetworkOptions network_of(const RankArguments& arguments, Nanoseconds timeout_ns,
                                        DeviceKind device);

/// Prepares this process to work as a rank. It installs the handlers for stop signals, and makes a
/// local rank exit with its parent. Returns true for a local rank.
bool become_rank();

}  // namespace mergewise
