// SPDX-License-Identifier: Apache-2.0
#include "bench/loaders/exporter.hpp"

#include "bench/config/node.hpp"
#include "bench/core/child_process.hpp"
#include "bench/core/text.hpp"
#include "bench/loaders/data_directory.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <sstream>

namespace mergewise {
namespace {

// The interpreter need not have Mergewise. It gets the exporter and its command line, but none of
// the packages next to them. The current directory leaves the search path, because it may be a
// download from the hub.
constexpr const char* kExporterScript = R"(import sys
sys.path[:] = filter(None, sys.path)
from importlib import util
from pathlib import Path
package = sys.argv.pop(1)
for name in ["mergewise_cli", "mergewise_export"] if package else []:
    spec = util.spec_from_file_location(name, Path(package).parents[1] / name / "__init__.py")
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
  for (std::string directory; std::getline(list, directory, ':');)
    directories.emplace_back(directory);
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

[[noreturn]] void reject_exporter(const std::string& program) {
  throw MissingPackage(program +
                       " cannot be started: install it next to PyTorch with `pip install "
                       "BUNDLE/*.whl` or `pip install CLONE`, and put it on PATH, or set "
                       "MERGEWISE_PYTHON to the Python that you train with");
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
  words.append_range(arguments);
  ::execvp(words[0].c_str(), argv_of(words).data());
  reject_exporter(fmt::format("{} ({})", words[0], std::strerror(errno)));
}

ExporterAnswer ask_exporter(const std::vector<std::string>& request,
                            const std::filesystem::path& log) {
  constexpr std::size_t kLongestQuote = 200;
  std::vector<std::string> words = exporter_command();
  words.emplace_back("__request");
  words.append_range(request);
  using Kind = ChildResult::Kind;
  const ChildResult child = run_program_as_child(
      words, {.deadline = now() + std::chrono::nanoseconds(kExporterTimeout).count(), .log = log});
  if (child.kind == Kind::kNotStarted)
    reject_exporter(fmt::format("{} ({})", words[0], std::strerror(child.code)));
  const std::string line = join(last_lines(child.output, 1));
  if (child.kind != Kind::kExited) {
    std::string killed = fmt::format("by signal {}", child.code);
    if (child.kind == Kind::kTimedOut)
      killed = fmt::format("after {} minutes", kExporterTimeout.count());
    if (child.kind == Kind::kTooMuchOutput) killed = "for too much output";
    throw BackendError(
        fmt::format("the exporter was stopped {}: see {}, or run `mergewise export --shapes` "
                    "yourself, and give its file to --model",
                    killed, log.string()));
  }
  if (!line.starts_with('{')) {
    throw MissingPackage(
        fmt::format("{} gave no answer as the exporter ('{}'): install this version of Mergewise "
                    "there, or set MERGEWISE_PYTHON to the Python that you train with",
                    words[0], excerpt(join(last_lines(child.errors, 1)), kLongestQuote)));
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
