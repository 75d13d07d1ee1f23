// SPDX-License-Identifier: Apache-2.0
#include "bench/core/standard_output.hpp"

#include <fcntl.h>
#include <unistd.h>

namespace mergewise {
namespace {

struct ResultStream {
  std::FILE* file = stdout;
};

ResultStream& result_stream() {
  static ResultStream stream;
  return stream;
}

}  // namespace

void reserve_standard_output() {
  const int copy = ::fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  std::FILE* const file = copy < 0 ? nullptr : ::fdopen(copy, "w");
  if (file == nullptr) return;
  result_stream().file = file;
  if (::dup2(STDERR_FILENO, STDOUT_FILENO) < 0)
    ::dup2(::open("/dev/null", O_WRONLY), STDOUT_FILENO);
}

std::FILE* standard_output() { return result_stream().file; }

}  // namespace mergewise
