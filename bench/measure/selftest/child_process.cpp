// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/selftest/child_process.hpp"

#include "bench/core/error.hpp"

#include <unistd.h>

#include <cstdlib>
#include <cstring>

namespace mergewise::selftest {
namespace {

// Under srun or torchrun, a step would otherwise take itself for a rank of that job.
void forget_launcher() {
  std::vector<std::string> names;
  for (char** entry = environ; *entry != nullptr; ++entry)
    names.emplace_back(*entry, std::strcspn(*entry, "="));
  for (const std::string& name : names) {
    for (const char* prefix : {"RANK", "WORLD_SIZE", "LOCAL_RANK", "LOCAL_WORLD_SIZE", "MASTER_",
                               "SLURM_", "OMPI_", "PMI_", "PMIX_", "MPI_LOCAL", "PALS_", "ALPS_",
                               "MV2_", "HOROVOD_", "PET_", "TORCHELASTIC_", "NCCL_COMM_ID"}) {
      if (name.starts_with(prefix)) unsetenv(name.c_str());
    }
  }
}

int become(Command command) {
  dup2(STDERR_FILENO, STDOUT_FILENO);
  forget_launcher();
  for (const auto& [name, value] : command.variables) setenv(name.c_str(), value.c_str(), 1);
  execvp(command.words[0].c_str(), argv_of(command.words).data());
  return kNotStarted;
}

}  // namespace

ChildResult run_child(const Command& command, const std::filesystem::path& log, Stamp deadline,
                      const std::function<bool()>& stop_requested) {
  ChildResult child =
      run_in_fork([&] { return become(command); }, {deadline, stop_requested, "", log});
  if (child.kind == ChildResult::Kind::kNotStarted)
    throw BackendError("cannot start a process with the log " + log.string() + ": " +
                       std::strerror(child.code));
  return child;
}

}  // namespace mergewise::selftest
