// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/launch/slurm.hpp"

#include "bench/core/text.hpp"
#include "bench/distributed/net/host_name.hpp"
#include "bench/distributed/net/socket.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>

namespace mergewise {
namespace {

constexpr Stamp kScontrolLimit = 10'000'000'000;

std::string read_to_end(int fd, Stamp until) {
  std::string text;
  std::array<char, 4096> chunk{};
  std::vector<pollfd> fds{{fd, POLLIN, 0}};
  while (now() < until) {
    detail::poll_until(fds, until);
    if (fds[0].revents == 0) continue;
    const ssize_t got = read(fd, chunk.data(), chunk.size());
    if (got <= 0) break;
    text.append(chunk.data(), static_cast<std::size_t>(got));
  }
  return text;
}

// Returns the output of `scontrol show node`, or "" if it cannot be started.
std::string show_node(std::string node) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return "";
  const detail::Descriptor reading(ends[0]);
  detail::Descriptor writing(ends[1]);
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, writing.get(), STDOUT_FILENO);
  posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
  std::array<std::string, 3> words{"scontrol", "show", "node"};
  const std::array<char*, 5> arguments{words[0].data(), words[1].data(), words[2].data(),
                                       node.data(), nullptr};
  pid_t pid = -1;
  const int error = posix_spawnp(&pid, "scontrol", &actions, nullptr, arguments.data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return "";
  writing.close();
  std::string text = read_to_end(reading.get(), now() + kScontrolLimit);
  kill(pid, SIGKILL);
  waitpid(pid, nullptr, 0);
  return text;
}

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
  const std::string text = show_node(node);
  const std::size_t key = text.find(kKey);
  if (key == std::string::npos) return node;
  const std::size_t begin = key + kKey.size();
  return text.substr(begin, text.find_first_of(" \n", begin) - begin);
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
