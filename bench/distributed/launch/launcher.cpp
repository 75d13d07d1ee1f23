// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/launch/launcher.hpp"

#include "bench/core/child_process.hpp"
#include "bench/core/standard_output.hpp"
#include "bench/core/units.hpp"
#include "bench/distributed/launch/rendezvous_directory.hpp"

#include <fmt/format.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {
namespace {

constexpr Nanoseconds kGraceNs = 10e9;
constexpr const char* kRendezvousVariable = "MERGEWISE_LOCAL_RENDEZVOUS";
constexpr const char* kOutVariable = "MERGEWISE_LOCAL_OUT";
constexpr const char* kFirstResultVariable = "MERGEWISE_LOCAL_FIRST_RESULT";
constexpr const char* kLauncherVariable = "MERGEWISE_LOCAL_LAUNCHER";

sigset_t watched_signals() {
  sigset_t set;
  sigemptyset(&set);
  for (const int signal : {SIGCHLD, SIGINT, SIGTERM, SIGUSR1, SIGHUP}) sigaddset(&set, signal);
  return set;
}

// Blocks the watched signals while it lives, so that none is lost between two waits.
class BlockedSignals {
 public:
  BlockedSignals() : set_(watched_signals()) { pthread_sigmask(SIG_BLOCK, &set_, &old_); }
  ~BlockedSignals() { pthread_sigmask(SIG_SETMASK, &old_, nullptr); }
  BlockedSignals(const BlockedSignals&) = delete;
  BlockedSignals& operator=(const BlockedSignals&) = delete;

  // Returns the next signal, or 0 after the timeout.
  [[nodiscard]] int wait(Nanoseconds timeout) const {
    const auto whole = static_cast<time_t>(timeout / 1e9);
    const timespec limit{whole, static_cast<long>(timeout - static_cast<double>(whole) * 1e9)};
    const int signal = sigtimedwait(&set_, nullptr, &limit);
    return signal < 0 ? 0 : signal;
  }
  [[nodiscard]] const sigset_t& old() const { return old_; }

 private:
  sigset_t set_;
  sigset_t old_{};
};

struct Child {
  pid_t pid = -1;
  std::optional<int> status;  // as waitpid gives it, once it ended
  bool was_given_up = false;  // We killed it, so its signal is no cause.
};

// Returns a text such as "signal 11 (SIGSEGV, Segmentation fault)".
std::string signal_text(int signal) {
  static const std::map<int, const char*> kNames{{SIGABRT, "SIGABRT"}, {SIGBUS, "SIGBUS"},
                                                 {SIGFPE, "SIGFPE"},   {SIGILL, "SIGILL"},
                                                 {SIGKILL, "SIGKILL"}, {SIGSEGV, "SIGSEGV"}};
  const auto name = kNames.find(signal);
  const std::string meaning = signal == SIGKILL ? "as when memory runs out" : strsignal(signal);
  return fmt::format("signal {} ({}{})", signal,
                     name == kNames.end() ? "" : std::string(name->second) + ", ", meaning);
}

std::vector<std::string> child_environment(int rank, int ranks, const LocalLaunch& launch) {
  const std::map<std::string, std::string> overrides{
      {"RANK", std::to_string(rank)},
      {"WORLD_SIZE", std::to_string(ranks)},
      {"LOCAL_RANK", std::to_string(rank)},
      {kRendezvousVariable, launch.rendezvous.string()},
      {kLauncherVariable, std::to_string(getpid())},
      {kFirstResultVariable, launch.first_result.string()},
      {kOutVariable, launch.out.string()}};
  std::vector<std::string> environment;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string name(*entry, std::strcspn(*entry, "="));
    if (!overrides.contains(name)) environment.emplace_back(*entry);
  }
  for (const auto& [name, value] : overrides) environment.push_back(name + "=" + value);
  // The ranks share the cores, so each gets one BLAS thread unless the user sets the variable.
  if (std::getenv("OPENBLAS_NUM_THREADS") == nullptr) {
    environment.emplace_back("OPENBLAS_NUM_THREADS=1");
  }
  return environment;
}

// The child gets its own process group, so that Ctrl-C reaches it only once, forwarded by us.
pid_t spawn(std::vector<std::string> arguments, std::vector<std::string> environment,
            const sigset_t& signal_mask) {
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK);
  posix_spawnattr_setpgroup(&attributes, 0);
  posix_spawnattr_setsigmask(&attributes, &signal_mask);
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  if (standard_output() != stdout)
    posix_spawn_file_actions_adddup2(&actions, fileno(standard_output()), STDOUT_FILENO);
  pid_t pid = -1;
  const int error = posix_spawn(&pid, "/proc/self/exe", &actions, &attributes,
                                argv_of(arguments).data(), argv_of(environment).data());
  posix_spawn_file_actions_destroy(&actions);
  posix_spawnattr_destroy(&attributes);
  if (error != 0) {
    throw BackendError(
        fmt::format("cannot start a local rank ({}): use fewer ranks", std::strerror(error)));
  }
  return pid;
}

class Children {
 public:
  ~Children() { signal_all(SIGKILL); }

  void start(int ranks, const LocalLaunch& launch, const sigset_t& signal_mask) {
    const std::vector<std::string> words = own_command_line();
    for (int rank = 0; rank < ranks; ++rank) {
      children_.push_back(
          {spawn(words, child_environment(rank, ranks, launch), signal_mask), std::nullopt});
    }
  }

  void signal_all(int signal) const {
    for (const Child& child : children_) {
      if (!child.status) kill(child.pid, signal);
    }
  }

  void give_up() {
    for (Child& child : children_) child.was_given_up = child.was_given_up || !child.status;
    signal_all(SIGKILL);
  }

  void reap() {
    for (Child& child : children_) {
      int status = 0;
      if (!child.status && waitpid(child.pid, &status, WNOHANG) == child.pid) child.status = status;
    }
  }

  [[nodiscard]] bool all_ended() const {
    for (const Child& child : children_) {
      if (!child.status) return false;
    }
    return true;
  }

  [[nodiscard]] bool none_can_run() const {
    for (const Child& child : children_) {
      if (child.status) continue;
      siginfo_t info{};
      waitid(P_PID, static_cast<id_t>(child.pid), &info, WSTOPPED | WNOHANG | WNOWAIT);
      if (info.si_pid == 0) return false;
    }
    return true;
  }

  [[nodiscard]] bool any_failed() const {
    for (const Child& child : children_) {
      if (child.status && *child.status != 0) return true;
    }
    return false;
  }

  [[nodiscard]] ExitCode exit_code() const {
    std::string killed;
    std::optional<ExitCode> code;
    for (std::size_t rank = 0; rank < children_.size(); ++rank) {
      const int status = children_[rank].status.value_or(0);
      if (WIFSIGNALED(status)) {
        if (children_[rank].was_given_up) continue;
        killed += fmt::format("{}rank {} by {}", killed.empty() ? "" : ", ", rank,
                              signal_text(WTERMSIG(status)));
      } else if (WEXITSTATUS(status) != 0 && !code) {
        code = static_cast<ExitCode>(WEXITSTATUS(status));
      }
    }
    // The other ranks have said that they lost these, but cannot know why.
    const char* const lead = code ? "Killed" : "mergewise: the local ranks were killed";
    if (!killed.empty()) fmt::print(stderr, "{}: {}\n", lead, killed);
    return code.value_or(killed.empty() ? ExitCode::kOk : ExitCode::kRunFailed);
  }

 private:
  std::vector<Child> children_;
};

}  // namespace

std::vector<std::string> own_command_line() {
  std::ifstream file("/proc/self/cmdline");
  std::vector<std::string> words;
  for (std::string word; std::getline(file, word, '\0');) words.push_back(word);
  if (words.empty()) {
    throw BackendError("cannot read /proc/self/cmdline to start local ranks: mount /proc");
  }
  return words;
}

std::optional<LocalLaunch> local_launch() {
  const char* const rendezvous = std::getenv(kRendezvousVariable);
  const char* const out = std::getenv(kOutVariable);
  if (rendezvous == nullptr || out == nullptr) return std::nullopt;
  const char* const first_result = std::getenv(kFirstResultVariable);
  return LocalLaunch{rendezvous, out, first_result == nullptr ? "" : first_result};
}

bool launcher_is_gone() {
  const char* const launcher = std::getenv(kLauncherVariable);
  return launcher != nullptr && std::to_string(getppid()) != launcher;
}

ExitCode launch_local_ranks(int ranks, const std::filesystem::path& out,
                            const std::filesystem::path& first_result) {
  const RendezvousDirectory directory;
  const BlockedSignals signals;
  Children children;
  children.start(ranks, {directory.path(), out, first_result}, signals.old());
  Stamp give_up = 0;
  while (!children.all_ended()) {
    const int signal = signals.wait(0.5e9);
    if (signal != 0 && signal != SIGCHLD) children.signal_all(signal);
    children.reap();
    if (children.any_failed()) {
      if (give_up == 0) give_up = now() + static_cast<Stamp>(kGraceNs);
      // A stopped rank cannot end by itself.
      if (now() > give_up || children.none_can_run()) children.give_up();
    }
  }
  return children.exit_code();
}

}  // namespace mergewise
