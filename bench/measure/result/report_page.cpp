// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/result/report_page.hpp"

#include "bench/core/error.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <string>
#include <thread>

namespace mergewise {
namespace {

constexpr const char* kReportCommand = "mergewise-report";

std::string find_report_command(const std::vector<std::filesystem::path>& directories) {
  for (const std::filesystem::path& directory : directories) {
    if (::access((directory / kReportCommand).c_str(), X_OK) == 0)
      return directory / kReportCommand;
  }
  return kReportCommand;
}

std::vector<char*> as_arguments(std::vector<std::string>& words) {
  std::vector<char*> arguments;
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  return arguments;
}

std::string not_started(const std::string& command, int error) {
  return fmt::format(
      "{} cannot be started ({}): install it with `pip install BUNDLE/*.whl` or `pip "
      "install CLONE`, and put it on PATH",
      command, std::strerror(error));
}

// Its standard output is dropped, since ours may be JSON.
pid_t start_report(std::vector<std::string> words) {
  const std::vector<char*> arguments = as_arguments(words);
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
  pid_t child = -1;
  const int error =
      posix_spawnp(&child, arguments[0], &actions, nullptr, arguments.data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  if (error == 0) return child;
  throw BackendError(not_started(words[0], error));
}

bool wait_for_success(pid_t child, const std::function<bool()>& stop) {
  const auto limit = std::chrono::steady_clock::now() + std::chrono::minutes(10);
  int status = 0;
  while (::waitpid(child, &status, WNOHANG) == 0) {
    if (stop() || std::chrono::steady_clock::now() > limit) ::kill(child, SIGKILL);
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return status == 0;
}

}  // namespace

std::filesystem::path report_file(const std::filesystem::path& result) {
  std::string stem = result.stem();
  const bool ours = stem == "result" || stem.starts_with("result-");
  stem = ours ? "report" + stem.substr(std::strlen("result")) : stem + ".report";
  return result.parent_path() / (stem + ".html");
}

void make_report(const std::filesystem::path& result,
                 const std::vector<std::filesystem::path>& directories,
                 const std::function<bool()>& stop) {
  const std::string command = find_report_command(directories);
  const auto input = std::filesystem::absolute(result);  // A leading '-' would be an option.
  const auto page = report_file(input);
  if (wait_for_success(start_report({command, "html", input, "-o", page}), stop) &&
      std::filesystem::exists(page))
    return;
  throw BackendError(fmt::format("`{} html` failed or was stopped: try it by hand on {}", command,
                                 result.string()));
}

void exec_report_command(std::vector<std::string> arguments,
                         const std::vector<std::filesystem::path>& directories) {
  arguments.insert(arguments.begin(), find_report_command(directories));
  ::execvp(arguments[0].c_str(), as_arguments(arguments).data());
  throw UnsupportedError(not_started(arguments[0], errno));
}

}  // namespace mergewise
