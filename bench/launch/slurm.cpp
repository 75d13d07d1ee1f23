// SPDX-License-Identifier: Apache-2.0
#include "bench/launch/slurm.hpp"

#include "bench/control/host_name.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

namespace mergewise {

std::optional<std::string> note_without_srun(const std::vector<std::string>& words,
                                             const VariableLookup& environment) {
  const std::string nodes = environment("SLURM_JOB_NUM_NODES").value_or("1");
  const std::string tasks = environment("SLURM_NTASKS").value_or("1");
  if (nodes == "1" && tasks == "1") return std::nullopt;
  std::string line = "srun";
  for (std::size_t i = 0; i < words.size(); ++i) {
    // These start local ranks, and are refused under a launcher.
    const std::string option = words[i].substr(0, words[i].find('='));
    if (option != "--ranks" && option != "--launches") {
      line += " " + shell_word(words[i]);
    } else if (option == words[i]) {
      ++i;
    }
  }
  return fmt::format(
      "this Slurm job has {}, but without srun only local ranks on {} are measured; to use the "
      "job's, write: {}",
      nodes == "1" ? tasks + " tasks" : nodes + " nodes", host_name(), line);
}

}  // namespace mergewise
