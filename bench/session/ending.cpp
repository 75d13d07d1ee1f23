// SPDX-License-Identifier: Apache-2.0
#include "bench/session/ending.hpp"

#include "bench/backend/end_process.hpp"
#include "bench/control/verdict.hpp"

#include <unistd.h>

#include <cstdio>

namespace mergewise {

bool Ending::speaks_about(const std::string& verdict) const {
  if (!local_launch_) return true;
  if (rank_ == 0) return !rank_0_is_gone(verdict);
  return rank_ == 1 && rank_0_is_gone(verdict);
}

void Ending::clear_away(const Rendezvous& rendezvous) const {
  std::error_code ignored;
  if (local_launch_ && rank_ == 0) std::filesystem::remove_all(rendezvous.directory, ignored);
}

void Ending::stop() {
  if (rank_ != 0) end_process(ExitCode::kRunFailed);
  fail("stopped by a signal");
}

void Ending::fail(const std::string& verdict) {
  if (ended_.exchange(true)) {
    for (;;) pause();
  }
  ResultBook* book = book_;
  std::string kept = book != nullptr ? "; " + book->abandon(verdict) : "";
  std::error_code ignored;
  if (book == nullptr && std::filesystem::last_write_time(result_, ignored) > started_) {
    kept = "; what was measured is in " + result_.string();
  }
  if (speaks_about(verdict))
    std::fprintf(stderr, "\nmergewise: %s%s\n", verdict.c_str(), kept.c_str());
  end_process(ExitCode::kRunFailed);
}

}  // namespace mergewise
