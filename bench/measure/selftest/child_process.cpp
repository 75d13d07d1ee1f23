// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/selftest/child_process.hpp"

#include "bench/core/error.hpp"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <thread>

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

[[noreturn]] void become(Command command, int log) {
  setsid();
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  dup2(open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
  dup2(log, STDOUT_FILENO);
  dup2(log, STDERR_FILENO);
  forget_launcher();
  for (const auto& [name, value] : command.variables) setenv(name.c_str(), value.c_str(), 1);
  std::vector<char*> arguments;
  for (std::string& word : command.words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  execvp(arguments.front(), arguments.data());
  _exit(kNotStarted);
}

// Local ranks have their own process groups, but stay in the child's session. The child has not
// been reaped yet, so no other session can have its number.
void kill_session(pid_t child) {
  kill(child, SIGKILL);
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator("/proc", ignored)) {
    const pid_t process = std::atoi(entry.path().filename().c_str());
    if (process > 0 && getsid(process) == child) kill(process, SIGKILL);
  }
}

Ending wait_for(pid_t child, Stamp deadline, const std::function<bool()>& stop_requested) {
  while (!stop_requested()) {
    siginfo_t info{};
    waitid(P_PID, static_cast<id_t>(child), &info, WEXITED | WNOHANG | WNOWAIT);
    if (info.si_pid != 0)
      return {info.si_code == CLD_EXITED ? Ending::Kind::kExited : Ending::Kind::kCrashed,
              info.si_status};
    if (now() > deadline) return {Ending::Kind::kTimedOut};
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return {Ending::Kind::kInterrupted};
}

}  // namespace

Ending run_child(const Command& command, const std::filesystem::path& log, Stamp deadline,
                 const std::function<bool()>& stop_requested) {
  std::signal(SIGCHLD, SIG_DFL);  // If it were ignored, the child would leave no exit code.
  const int output = open(log.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
  const pid_t child = output < 0 ? -1 : fork();
  if (child == 0) become(command, output);
  const int error = errno;
  close(output);
  if (child < 0)
    throw BackendError("cannot start a process with the log " + log.string() + ": " +
                       std::strerror(error));
  Ending ending = wait_for(child, deadline, stop_requested);
  kill_session(child);
  // A process that hangs in the driver cannot be killed, and must not be waited for.
  waitpid(child, nullptr, WNOHANG);
  std::ifstream file(log);
  for (std::string line; std::getline(file, line);) {
    if (!line.empty()) ending.lines.push_back(line);
  }
  return ending;
}

}  // namespace mergewise::selftest
