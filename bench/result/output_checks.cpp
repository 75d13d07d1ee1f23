// SPDX-License-Identifier: Apache-2.0
#include "bench/result/output_checks.hpp"

#include "bench/core/error.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>
#include <system_error>

namespace mergewise {
namespace {

namespace fs = std::filesystem;

// Returns why no file can be written in the directory, or "". It tries a write, because permission
// bits mean little for root.
std::string write_error(const fs::path& directory) {
  const fs::path probe = directory / fmt::format(".mergewise-probe-{}", ::getpid());
  std::string reason;
  errno = 0;
  if (!(std::ofstream(probe) << "probe" << std::flush)) {
    reason = std::generic_category().message(errno);
  }
  std::error_code ignored;
  fs::remove(probe, ignored);
  return reason;
}

}  // namespace

void prepare_output_directory(const fs::path& directory) {
  std::error_code error;
  fs::create_directories(directory, error);
  if (error) {
    throw InputError(
        fmt::format("the output directory {} cannot be made ({}): choose another with --out",
                    directory.string(), error.message()));
  }
  const std::string reason = write_error(directory);
  if (reason.empty()) return;
  throw InputError(
      fmt::format("the output directory {} cannot be written to ({}): choose another with --out",
                  directory.string(), reason));
}

void check_not_input(const fs::path& file, const std::string& option,
                     const std::vector<fs::path>& inputs) {
  for (const fs::path& input : inputs) {
    std::error_code ignored;
    if (!fs::equivalent(file, input, ignored)) continue;
    throw InputError(
        fmt::format("{} {} is the file to read, expected another", option, file.string()));
  }
}

void check_output_file(const fs::path& file, const std::string& option) {
  if (file.empty()) return;
  std::error_code ignored;
  const fs::path target =
      fs::is_symlink(file, ignored) ? fs::weakly_canonical(file, ignored) : file;
  std::string reason;
  if (fs::is_directory(target, ignored)) {
    reason = "it is a directory";
  } else if (!fs::exists(target, ignored) || fs::is_regular_file(target, ignored)) {
    const fs::path directory = target.parent_path();
    reason = write_error(directory.empty() ? "." : directory);
  }
  if (reason.empty()) return;
  throw InputError(fmt::format("the output file {} cannot be written ({}): choose another with {}",
                               file.string(), reason, option));
}

}  // namespace mergewise
