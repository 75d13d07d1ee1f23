// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/launch/slurm.hpp"

#include "bench/core/child_process.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/net/host_name.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace mergewise {
namespace {

constexpr Stamp kScontrolLimit = 10'000'000'000;

}  // namespace

std::string first_node(const std::string& node_list) {
  std::string name;
  for (std::size_t i = 0; i < node_list.size() && node_list[i] != ','; ++i) {
    if (node_list[i] != '[') {
      name += node_list[i];
      continue;
    }
    name += node_list.substr(i + 1, node_list.find_first_of("-,]", i) - i - 1);
    i = std::min(node_list.find(']', i), node_list.size());
  }
  return name;
}

std::string node_address(const std::string& node) {
  constexpr std::string_view kKey = "NodeAddr=";
  const std::string text =
      run_program_as_child({"scontrol", "show", "node", node}, {now() + kScontrolLimit}).output;
  const std::size_t key = text.find(kKey);
  if (key == std::string::npos) return node;
  const std::size_t begin = key + kKey.size();
  return text.substr(begin, text.find_first_of(" \n", begin) - begin);
}

bool is_batch_script_of_several_nodes(const VariableLookup& environment) {
  // A script may set ENVIRONMENT for its own purposes. The shell of salloc has no task's number,
  // unless it is an interactive step.
  const bool is_batch_script = environment("ENVIRONMENT") == "BATCH" ||
                               (environment("SLURM_PROCID") && !environment("SLURM_STEP_ID"));
  return is_batch_script && !inside_srun(environment) &&
         environment("SLURM_JOB_NUM_NODES").value_or("1") != "1";
}

std::optional<std::string> note_without_srun(const std::vector<std::string>& words,
                                             const VariableLookup& environment) {
  const std::string nodes = environment("SLURM_JOB_NUM_NODES").value_or("1");
  const std::string tasks = environment("SLURM_NTASKS").value_or("1");
  if (nodes == "1" && tasks == "1") return std::nullopt;
  // A step such as the shell of `srun --pty` holds the job's resources, for which another one
  // waits.
  const bool in_step = inside_srun(environment);
  std::string line = in_step ? "srun --overlap" : "srun";
  // A step cannot get more CPUs than its job has, and some versions of srun do not inherit them.
  if (const auto cpus = environment("SLURM_CPUS_PER_TASK"))
    line += " --cpus-per-task=" + shell_word(*cpus);
  for (std::size_t i = 0; i < words.size(); ++i) {
    // These options start local ranks, and are rejected under a launcher.
    const std::string option = words[i].substr(0, words[i].find('='));
    if (option != "--ranks" && option != "--launches") {
      line += " " + shell_word(words[i]);
    } else if (option == words[i]) {
      ++i;
    }
  }
  return fmt::format(
      "this Slurm job has {}, but without {} only local ranks on {} are measured; to use the "
      "job's, write: {}",
      nodes == "1" ? tasks + " tasks" : nodes + " nodes",
      in_step ? "an srun for all of them" : "srun", host_name(), line);
}

}  // namespace mergewise
