// SPDX-License-Identifier: Apache-2.0
// Provides a private temporary directory, in which local processes meet and exchange files.
#pragma once

#include "bench/core/error.hpp"

#include <fmt/format.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <string>

namespace mergewise {

/// Throws BackendError if the directory cannot be made. The destructor removes it with its files.
class RendezvousDirectory {
 public:
  RendezvousDirectory() {
    std::error_code error;
    std::string pattern =
        (std::filesystem::temp_directory_path(error) / "mergewise-XXXXXX").string();
    if (error) {
      throw BackendError(fmt::format(
          "there is no temporary directory for the rendezvous ({}): set TMPDIR to a writable one",
          error.message()));
    }
    if (mkdtemp(pattern.data()) == nullptr) {
      throw BackendError(fmt::format(
          "cannot make a temporary directory {} for the rendezvous ({}): set TMPDIR to a writable "
          "one",
          pattern, std::strerror(errno)));
    }
    path_ = pattern;
  }
  ~RendezvousDirectory() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }
  RendezvousDirectory(const RendezvousDirectory&) = delete;
  RendezvousDirectory& operator=(const RendezvousDirectory&) = delete;
  [[nodiscard]] const std::filesystem::path& path() const { return path_; }

 private:
  std::filesystem::path path_;
};

}  // namespace mergewise
