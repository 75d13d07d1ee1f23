// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/selftest/child_process.hpp"

#include "bench/core/error.hpp"
#include "bench/core/launcher_variables.hpp"

#include <unistd.h>

#include <cstdlib>
#include <cstring>

namespace mergewise::selftest {
namespace {

int become(Command command) {
  dup2(STDERR_FILENO, STDOUT_FILENO);
  for (const std::string& name : launcher_variables()) unsetenv(name.c_str());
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
