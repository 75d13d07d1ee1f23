// SPDX-License-Identifier: Apache-2.0
// Determines this process's rank from flags or a launcher's environment variables, and defines the
// rendezvous address and the network options with which the ranks connect.
#pragma once

#include "bench/core/units.hpp"

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// Returns the value of an environment variable, or nullopt if it is not set.
using VariableLookup = std::function<std::optional<std::string>(const std::string&)>;

/// Where a process found its rank.
enum class RankSource { kAlone, kFlags, kTorchVariables, kOpenMpi, kPmi, kSlurm };
/// Returns "alone", "flags", or the variable that has the rank, such as "SLURM_PROCID".
[[nodiscard]] const char* name_of(RankSource source);

/// The position of this process in its job. Each rank is one process.
struct RankIdentity {
  int rank = 0;
  int size = 1;
  int local_rank = 0;  ///< index on this host if the launcher gives one, else `rank`
  RankSource source = RankSource::kAlone;
};

/// The values of --rank, --world-size and --local-rank, where they were given.
struct RankFlags {
  std::optional<int> rank;
  std::optional<int> world_size;
  std::optional<int> local_rank;
};

/// Returns the identity from the first source that has one: the flags; RANK, WORLD_SIZE and
/// LOCAL_RANK; Open MPI; PMI; Slurm. Slurm counts only in one of several srun tasks, and not in the
/// shell of `srun --pty`. Without a source, the process is a single rank.
/// Throws InputError, naming the variables, for an incomplete or impossible identity, for a RANK
/// that torchrun did not set and that contradicts Open MPI or PMI, and under a launcher that
/// provides no identity.
[[nodiscard]] RankIdentity find_identity(const RankFlags& flags, const VariableLookup& variables);

/// True in a task that srun started, and in whatever that task starts.
[[nodiscard]] bool inside_srun(const VariableLookup& environment);

/// Returns a clause that ends the remedy for ranks that share a GPU, or "" outside a Slurm job.
[[nodiscard]] std::string slurm_binding_advice();

/// The settings that must be equal on all ranks. It maps the name of each setting, as an error
/// message shows it, to a short form of its value.
using ConfigFingerprint = std::map<std::string, std::string>;

/// Specifies how the ranks find rank 0: through a directory that all of them see ("file:DIR"), or
/// at an address where rank 0 listens ("tcp:HOST:PORT").
struct Rendezvous {
  enum class Kind { kFile, kTcp } kind = Kind::kFile;
  std::string directory;
  std::string host;
  int port = 0;
  std::vector<std::string> other_hosts{};  ///< further addresses from the launcher to try
  std::string job{};                       ///< only ranks with the same job id connect; may be ""
  ConfigFingerprint fingerprint{};  ///< the rendezvous fails if a rank's differs from rank 0's
  std::function<void(const std::string&)> log{};  ///< prints notes while ranks wait
  std::function<bool()> stop_requested{};         ///< returns true to abort the wait
  /// If it is set, rank 0 may be on any of the hosts that it returns. It may be slow, so a rank
  /// calls it only once, and only if rank 0 has not answered at the hosts above.
  std::function<std::vector<std::string>()> list_all_hosts{};
};
/// Parses "file:DIR" or "tcp:HOST:PORT". Throws InputError for anything else.
[[nodiscard]] Rendezvous parse_rendezvous(const std::string& text);

/// Selects the network over which the ranks communicate, and their timeout.
struct NetworkOptions {
  std::string interface;  ///< a list of interfaces and subnets; if "", `address` decides
  /// The address to bind to. If it is "", local ranks use loopback, and other ranks use the address
  /// that reaches rank 0 (never a 127.x address from a host name).
  std::string address;
  Nanoseconds timeout_ns = 60e9;  ///< for the rendezvous, a silent rank, and collectives
  /// The interface that the user named, for a library such as NCCL that picks its own network. It
  /// is set even when local ranks use loopback.
  std::string library_interface{};
  std::string interface_variable{};   ///< the variable that `interface` comes from; "" for the flag
  bool connectivity_checked = false;  ///< connectivity was already checked, so the check is skipped
  std::function<void(const std::string&)> log{};  ///< prints notes while ranks wait
  /// Gloo connects every pair of ranks, as an all-to-all needs, and not only a ring's neighbours.
  bool all_pairs = false;
};

}  // namespace mergewise
