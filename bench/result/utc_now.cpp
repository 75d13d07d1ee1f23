// SPDX-License-Identifier: Apache-2.0
#include "bench/result/utc_now.hpp"

#include <fmt/chrono.h>

#include <ctime>

namespace mergewise {

std::string utc_now() { return fmt::format("{:%FT%TZ}", fmt::gmtime(std::time(nullptr))); }

}  // namespace mergewise
