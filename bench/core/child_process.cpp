// SPDX-License-Identifier: Apache-2.0
#include "bench/core/child_process.hpp"

#include <fcntl.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <fstream>
#include <map>
#include <optional>
#include <thread>

namespace mergewise {
namespace {

// The three standard streams of a child. They are files and not pipes, so neither side can block,
// not even if a grandchild keeps them open.
class ChildStreams {
 public:
  explicit ChildStreams(const ChildOptions& options) {
    for (int stream = 0; stream < 3; ++stream) {
      const int file =
          stream == STDERR_FILENO && !options.log.empty()
              ? ::open(options.log.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0666)
              : ::memfd_create("mergewise", MFD_CLOEXEC);
      // If one of our standard streams is closed, the new file got that stream's descriptor.
      files_[stream] = file < 0 ? file : ::fcntl(file, F_DUPFD_CLOEXEC, 3);
      if (files_[stream] < 0) error_ = errno;
      if (file >= 0) ::close(file);
    }
    if (error_ == 0 && ::pwrite(files_[0], options.input.data(), options.input.size(), 0) !=
                           std::ssize(options.input))
      error_ = ENOSPC;
  }
  ~ChildStreams() {
    for (const int file : files_) {
      if (file >= 0) ::close(file);
    }
  }
  ChildStreams(const ChildStreams&) = delete;
  ChildStreams& operator=(const ChildStreams&) = delete;

  [[nodiscard]] int error() const { return error_; }
  [[nodiscard]] int file(int stream) const { return files_[stream]; }
  [[nodiscard]] Bytes size(int stream) const {
    struct stat status{};
    return ::fstat(files_[stream], &status) == 0 ? status.st_size : 0;
  }
  [[nodiscard]] std::string text(int stream) const {
    const Bytes written = size(stream);
    std::string text(written > kMaxChildOutput ? 4096 : written, '\0');
    text.resize(std::max<ssize_t>(
        ::pread(files_[stream], text.data(), text.size(), written - std::ssize(text)), 0));
    return text;
  }

 private:
  std::array<int, 3> files_{};
  int error_ = 0;
};

// Kills the child, its descendants and the session that it leads. The child has not been reaped
// yet, so nothing else can have its number.
void kill_family(pid_t child) {
  ::kill(child, SIGSTOP);
  std::vector<pid_t> family{child};
  std::multimap<pid_t, pid_t> children;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator("/proc", ignored)) {
    const pid_t process = std::atoi(entry.path().filename().c_str());
    if (process <= 0 || process == child) continue;
    std::string line;
    std::getline(std::ifstream(entry.path() / "stat"), line);
    // The line begins with "PID (NAME) STATE PARENT".
    const std::size_t name_end = line.rfind(") ");
    if (::getsid(process) == child) {
      family.push_back(process);
    } else if (name_end != std::string::npos && name_end + 4 < line.size()) {
      children.emplace(std::atoi(&line[name_end + 4]), process);
    }
  }
  for (std::size_t i = 0; i < family.size(); ++i) {
    ::kill(family[i], SIGKILL);
    for (auto [entry, end] = children.equal_range(family[i]); entry != end; ++entry)
      family.push_back(entry->second);
  }
}

ChildResult await_child(pid_t child, const ChildStreams& streams, const ChildOptions& options) {
  using Kind = ChildResult::Kind;
  for (int pause_ms = 1; !options.stop_requested || !options.stop_requested();
       pause_ms = std::min(pause_ms + 1, 10)) {
    siginfo_t info{};
    ::waitid(P_PID, static_cast<id_t>(child), &info, WEXITED | WNOHANG | WNOWAIT);
    if (streams.size(STDOUT_FILENO) + streams.size(STDERR_FILENO) > kMaxChildOutput)
      return {Kind::kTooMuchOutput};
    if (info.si_pid != 0)
      return {info.si_code == CLD_EXITED ? Kind::kExited : Kind::kCrashed, info.si_status};
    if (now() > options.deadline) return {Kind::kTimedOut};
    std::this_thread::sleep_for(std::chrono::milliseconds(pause_ms));
  }
  return {Kind::kInterrupted};
}

// `start` sets the child's id, and returns 0 or an errno.
ChildResult supervise(const std::function<int(const ChildStreams&, pid_t&)>& start,
                      const ChildOptions& options) {
  std::signal(SIGCHLD, SIG_DFL);  // If it were ignored, the child would leave no exit code.
  const ChildStreams streams(options);
  pid_t child = -1;
  const int error = streams.error() != 0 ? streams.error() : start(streams, child);
  if (error != 0) return {ChildResult::Kind::kNotStarted, error};
  ChildResult result;
  try {
    result = await_child(child, streams, options);
  } catch (...) {
    kill_family(child);
    throw;
  }
  if (result.kind != ChildResult::Kind::kExited || ::getsid(child) == child) kill_family(child);
  // A process that hangs in a driver cannot be killed, and must not be waited for.
  for (int ms = 0; ms < 200 && ::waitpid(child, nullptr, WNOHANG) == 0; ++ms)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  result.output = streams.text(STDOUT_FILENO);
  result.errors = streams.text(STDERR_FILENO);
  return result;
}

// Libraries such as Gloo open their sockets without FD_CLOEXEC. Other files stay open, because the
// user's shell may have opened them for the command.
void close_sockets(posix_spawn_file_actions_t& actions) {
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", ignored)) {
    const int file = std::atoi(entry.path().filename().c_str());
    struct stat status{};
    if (file > STDERR_FILENO && ::fstat(file, &status) == 0 && S_ISSOCK(status.st_mode))
      posix_spawn_file_actions_addclose(&actions, file);
  }
}

// Returns 0 or an errno. With a `group`, the child is isolated in it, and 0 makes a new one. It
// does not fork, which is unsafe for a rank whose memory is registered for RDMA.
int spawn_child(std::vector<std::string>& words, const std::array<int, 3>& streams,
                std::optional<pid_t> group, pid_t& child) {
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  for (int stream = 0; stream < 3; ++stream)
    posix_spawn_file_actions_adddup2(&actions, streams[stream], stream);
  if (group) close_sockets(actions);
  // A rank ignores SIGPIPE, on which a shell's pipelines rely.
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigaddset(&signals, SIGPIPE);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setpgroup(&attributes, group.value_or(0));
  constexpr short kFlags = POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF;
  constexpr short kIsolatedFlags = kFlags | POSIX_SPAWN_SETPGROUP;
  posix_spawnattr_setflags(&attributes, group ? kIsolatedFlags : kFlags);
  const int error =
      posix_spawnp(&child, words[0].c_str(), &actions, &attributes, argv_of(words).data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  posix_spawnattr_destroy(&attributes);
  return error;
}

// Kills a process group when this object or this process ends. No handler sees SIGKILL, so a shell
// in the group waits for the end of a pipe that only we can write to. That member also keeps the
// group's number from being used again.
class GroupGuard {
 public:
  GroupGuard() = default;
  ~GroupGuard() {
    if (watcher_ > 0) {
      ::kill(-group_, SIGKILL);
      ::waitpid(watcher_, nullptr, 0);
    }
    if (pipe_[1] >= 0) ::close(pipe_[1]);
  }
  GroupGuard(const GroupGuard&) = delete;
  GroupGuard& operator=(const GroupGuard&) = delete;

  // Returns 0, or an errno after killing the group and reaping its leader.
  [[nodiscard]] int watch(pid_t group, int output) {
    group_ = group;
    std::vector<std::string> words{"/bin/sh", "-c",
                                   "trap '' HUP INT TERM; read -r line; kill -s KILL 0"};
    const int error = ::pipe2(pipe_.data(), O_CLOEXEC) != 0
                          ? errno
                          : spawn_child(words, {pipe_[0], output, output}, group, watcher_);
    if (pipe_[0] >= 0) ::close(pipe_[0]);
    if (error == 0) return 0;
    watcher_ = -1;
    ::kill(-group, SIGKILL);
    ::waitpid(group, nullptr, 0);
    return error;
  }

 private:
  pid_t group_ = -1;
  pid_t watcher_ = -1;
  std::array<int, 2> pipe_{-1, -1};
};

}  // namespace

ChildResult run_program_as_child(std::vector<std::string> words, const ChildOptions& options) {
  GroupGuard guard;
  const auto start = [&](const ChildStreams& streams, pid_t& child) {
    const std::array files{streams.file(0), streams.file(1), streams.file(2)};
    if (!options.isolated) return spawn_child(words, files, std::nullopt, child);
    const int error = spawn_child(words, files, 0, child);
    return error != 0 ? error : guard.watch(child, streams.file(STDERR_FILENO));
  };
  return supervise(start, options);
}

ChildResult run_in_fork(const std::function<int()>& work, const ChildOptions& options) {
  const auto start = [&](const ChildStreams& streams, pid_t& child) {
    child = ::fork();
    if (child != 0) return child < 0 ? errno : 0;
    ::setsid();
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    for (int stream = 0; stream < 3; ++stream) ::dup2(streams.file(stream), stream);
    try {
      ::_exit(work());
    } catch (...) {
      ::_exit(1);
    }
  };
  return supervise(start, options);
}

std::vector<char*> argv_of(std::vector<std::string>& words) {
  std::vector<char*> argv;
  for (std::string& word : words) argv.push_back(word.data());
  argv.push_back(nullptr);
  return argv;
}

std::vector<std::string> last_lines(std::string_view text, std::size_t most) {
  std::vector<std::string> lines;
  while (lines.size() < most) {
    text = text.substr(0, text.find_last_not_of(" \t\r\n") + 1);
    if (text.empty()) break;
    const std::size_t begin = text.rfind('\n') + 1;
    lines.emplace_back(text.substr(begin));
    text = text.substr(0, begin);
  }
  std::ranges::reverse(lines);
  return lines;
}

}  // namespace mergewise
