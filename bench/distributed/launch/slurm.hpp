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

/// Returns the first node of a Slurm node list, such as "n07" for "n[07-09,12],gpu3".
[[nodiscard]] std::string first_node(const std::string& node_list);

/// Returns the NodeAddr from `scontrol show node`, since a node's name need not resolve. Returns
/// the name itself if scontrol is missing, as in a container, or does not answer in ten seconds.
[[nodiscard]] std::string node_address(const std::string& node);

}  // namespace mergewise
