// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/gpu_probe.hpp"

#include "bench/runtime/backend/gpu_module.hpp"

#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdlib>

namespace mergewise {
namespace {

// A driver that is not persistent takes seconds to start.
constexpr int kGpuProbeTimeoutMs = 10'000;

[[noreturn]] void send_gpu_count(int pipe_end) {
  ::close(STDOUT_FILENO);
  ::close(STDERR_FILENO);
  try {
    const auto count = static_cast<int>(load_gpu_module().devices().size());
    ::_exit(::write(pipe_end, &count, sizeof count) < 0 ? 1 : 0);
  } catch (const std::exception&) {
    ::_exit(1);
  }
}

}  // namespace

// A child process asks. A measurement on CPUs then has none of the driver's threads, and a driver
// that hangs or crashes cannot stop it.
int count_usable_gpus() {
  const char* const visible = std::getenv("CUDA_VISIBLE_DEVICES");
  if (visible != nullptr && *visible == '\0') return 0;
  std::array<int, 2> ends{};
  if (::pipe(ends.data()) != 0) return 0;
  const pid_t child = ::fork();
  if (child == 0) send_gpu_count(ends[1]);
  ::close(ends[1]);
  int count = 0;
  if (child > 0) {
    pollfd answer{ends[0], POLLIN, 0};
    const bool answered = ::poll(&answer, 1, kGpuProbeTimeoutMs) > 0;
    if (answered && ::read(ends[0], &count, sizeof count) <= 0) count = 0;
    if (!answered) ::kill(child, SIGKILL);
    ::waitpid(child, nullptr, answered ? 0 : WNOHANG);
  }
  ::close(ends[0]);
  return count;
}

}  // namespace mergewise
