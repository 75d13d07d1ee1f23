// SPDX-License-Identifier: Apache-2.0
// Derives the rendezvous address from the environment variables of torchrun, Open MPI or Slurm, for
// when --rendezvous is not given.
#pragma once

#include "bench/distributed/control/rank.hpp"

#include <functional>
#include <optional>
#include <string>

namespace mergewise {

/// Returns the first of these that is known:
/// - MASTER_ADDR, at MASTER_PORT or else at a port that follows from the job. If torchrun's agent
///   listens on MASTER_PORT, the port follows from that one;
/// - under mpirun on one host, a file in its temporary directory;
/// - under mpirun on several, the first node of the Slurm job around it, mpirun's own host, and
///   the first other one where Open MPI names it;
/// - under srun, rank 0's own node. The other ranks try the step's first node, and then all.
/// `address_of` returns the address of a Slurm node. Throws InputError for an invalid MASTER_PORT.
[[nodiscard]] std::optional<Rendezvous> default_rendezvous(
    const RankIdentity& identity, const VariableLookup& environment,
    const std::function<std::string(const std::string&)>& address_of);

}  // namespace mergewise
