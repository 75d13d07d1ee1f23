// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/exporter.hpp"

#include "bench/config/node.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/data_directory.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <sstream>
#include <thread>

namespace mergewise {
namespace {

// The interpreter need not have Mergewise, and gets none of the packages next to ours. The current
// directory leaves the search path, because it may be a download from the hub.
constexpr const char* kExporterScript = R"(import sys
sys.path[:] = filter(None, sys.path)
from importlib import util
package = sys.argv.pop(1)
if package:
    spec = util.spec_from_file_location("mergewise_export", package)
    sys.modules[spec.name] = util.module_from_spec(spec)
    spec.loader.exec_module(sys.modules[spec.name])
from mergewise_export.cli import main
sys.exit(main())
)";

// Returns "" unless the binary is in a checkout or in a wheel.
std::string own_exporter_package() {
  const auto packages = source_directory().empty()
                            ? program_file().parent_path().parent_path().parent_path()
                            : source_directory() / "python";
  const auto file = packages / "mergewise_export/__init__.py";
  return ::access(file.c_str(), R_OK) == 0 ? file.string() : "";
}

std::vector<std::filesystem::path> directories_on_path() {
  const char* setting = std::getenv("PATH");
  std::istringstream list(setting != nullptr ? setting : "/bin:/usr/bin");
  std::vector<std::filesystem::path> directories;
  for (std::string one; std::getline(list, one, ':');) directories.emplace_back(one);
  return directories;
}

std::string find_executable(const std::string& name,
                            const std::vector<std::filesystem::path>& directories) {
  for (const auto& directory : directories) {
    std::error_code unreadable;
    const auto file = std::filesystem::absolute(directory / name, unreadable);
    if (std::filesystem::is_regular_file(file, unreadable) && ::access(file.c_str(), X_OK) == 0)
      return file;
  }
  return "";
}

// Returns the first Python in these directories whose environment has PyTorch, or else "".
std::string python_with_torch(const std::vector<std::filesystem::path>& directories) {
  for (const auto& directory : directories) {
    std::string python = find_executable("python3", {directory});
    if (python.empty()) continue;
    std::error_code unreadable;
    for (const auto& version :
         std::filesystem::directory_iterator(directory / "../lib", unreadable)) {
      if (std::filesystem::exists(version.path() / "site-packages/torch", unreadable))
        return python;
    }
  }
  return "";
}

std::vector<char*> exporter_argv(std::vector<std::string>& words) {
  std::vector<char*> argv;
  for (std::string& word : words) argv.push_back(word.data());
  argv.push_back(nullptr);
  return argv;
}

[[noreturn]] void reject_exporter(const std::string& program) {
  throw MissingPackage(program +
                       " cannot be started: install it next to PyTorch with `pip install "
                       "BUNDLE/*.whl` or `pip install CLONE`, and put it on PATH, or set "
                       "MERGEWISE_PYTHON to the Python that you train with");
}

pid_t spawn_exporter(std::vector<std::string> words, const std::filesystem::path& output,
                     const std::filesystem::path& log) {
  constexpr int kReplace = O_WRONLY | O_CREAT | O_TRUNC;
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, output.c_str(), kReplace, 0666);
  posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, log.c_str(), kReplace, 0666);
  pid_t child = -1;
  const int error = posix_spawn(&child, words[0].c_str(), &actions, nullptr,
                                exporter_argv(words).data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  if (error != 0) reject_exporter(fmt::format("{} ({})", words[0], std::strerror(error)));
  return child;
}

// Returns why the exporter was killed, or "" if it ended by itself.
std::string wait_for_exporter(pid_t child) {
  const auto limit = std::chrono::steady_clock::now() + kExporterTimeout;
  int status = 0;
  while (::waitpid(child, &status, WNOHANG) == 0) {
    if (std::chrono::steady_clock::now() > limit) {
      ::kill(child, SIGKILL);
      ::waitpid(child, &status, 0);
      return fmt::format("after {} minutes", kExporterTimeout.count());
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return WIFSIGNALED(status) ? fmt::format("by signal {}", WTERMSIG(status)) : "";
}

std::string last_line_of_file(const std::filesystem::path& file) {
  std::string text = read_file(file, kDataLimits);
  text.erase(text.find_last_not_of('\n') + 1);
  return text.substr(text.rfind('\n') + 1);
}

}  // namespace

std::vector<std::string> exporter_command() {
  auto on_path = directories_on_path();
  if (const char* python = std::getenv("MERGEWISE_PYTHON"); python != nullptr && *python != '\0') {
    if (std::strchr(python, '/') != nullptr) on_path.assign(1, "");
    const std::string found = find_executable(python, on_path);
    if (!found.empty()) return {found, "-c", kExporterScript, own_exporter_package()};
    throw MissingPackage(
        fmt::format("MERGEWISE_PYTHON is '{}', which is no program: set it to the Python that you "
                    "train with, such as .venv/bin/python",
                    excerpt(python, std::strlen(python))));
  }
  // The export needs the user's PyTorch, so PATH comes before the checkout's own environment.
  auto directories = python_command_directories();
  directories.insert(directories.end() - (source_directory().empty() ? 0 : 1), on_path.begin(),
                     on_path.end());
  const std::string found = find_executable("mergewise-export", directories);
  if (!source_directory().empty() &&
      (found.empty() || found == source_directory() / ".venv/bin/mergewise-export")) {
    if (const std::string python = python_with_torch(on_path); !python.empty())
      return {python, "-c", kExporterScript, own_exporter_package()};
  }
  if (found.empty()) reject_exporter("mergewise-export");
  return {found};
}

void exec_exporter(const std::vector<std::string>& arguments) {
  std::vector<std::string> words = exporter_command();
  words.insert(words.end(), arguments.begin(), arguments.end());
  ::execvp(words[0].c_str(), exporter_argv(words).data());
  reject_exporter(fmt::format("{} ({})", words[0], std::strerror(errno)));
}

ExporterAnswer ask_exporter(const std::vector<std::string>& request,
                            const std::filesystem::path& log) {
  constexpr std::size_t kLongestQuote = 200;
  std::vector<std::string> words = exporter_command();
  words.emplace_back("__request");
  words.insert(words.end(), request.begin(), request.end());
  const std::string output = fmt::format("{}.{}", log.string(), ::getpid());
  const std::string killed = wait_for_exporter(spawn_exporter(words, output, log));
  const std::string line = last_line_of_file(output);
  ::unlink(output.c_str());
  if (!killed.empty()) {
    throw BackendError(
        fmt::format("the exporter was stopped {}: see {}, or run `mergewise export --shapes` "
                    "yourself, and give its file to --model",
                    killed, log.string()));
  }
  if (!line.starts_with('{')) {
    throw MissingPackage(
        fmt::format("{} gave no answer as the exporter ('{}'): install this version of Mergewise "
                    "there, or set MERGEWISE_PYTHON to the Python that you train with",
                    words[0], excerpt(last_line_of_file(log), kLongestQuote)));
  }
  const Node root = parse_text(line, "the exporter's answer", kConfigLimits);
  if (const auto missing = root.find("missing")) throw MissingPackage(missing->text());
  if (const auto error = root.find("error")) throw InputError(error->text());
  ExporterAnswer answer;
  answer.path = root.at("path").text();
  for (const Node& input : root.at("inputs").as_list()) answer.inputs.push_back(input.text());
  return answer;
}

}  // namespace mergewise
