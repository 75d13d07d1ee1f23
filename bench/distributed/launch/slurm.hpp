// SPDX-License-Identifier: Apache-2.0
// Reads the nodes and addresses of the Slurm job that this process runs in, and warns if srun was
// forgotten.
#pragma once

#include "bench/distributed/control/rank.hpp"

#include <optional>
#include <string>
#include <vector>

namespace mergewise {

/// This is for a process that no launcher started. If its Slurm job has several nodes or tasks, it
/// returns a note with the srun command to use instead. `words` is the command line.
[[nodiscard]] std::optional<std::string> note_without_srun(const std::vector<std::string>& words,
                                                           const VariableLookup& environment);

/// Returns whether this process belongs to the batch script of a job of several nodes, and not to a
/// step or to an interactive shell.
[[nodiscard]] bool is_batch_script_of_several_nodes(const VariableLookup& environment);

/// Returns the nodes of a Slurm node list, such as "n08", "n09" and "gpu3" for "n[08-09],gpu3".
[[nodiscard]] std::vector<std::string> node_names(const std::string& node_list);

/// Returns each node's NodeAddr from one `scontrol show node`, since its name need not resolve.
/// Returns the name itself if scontrol is missing, as in a container, or does not answer in ten
/// seconds.
[[nodiscard]] std::vector<std::string> node_addresses(const std::string& node_list);
/// The same for a single node.
[[nodiscard]] std::string node_address(const std::string& node);

}  // namespace mergewise
