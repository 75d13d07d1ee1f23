// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/options/link_option.hpp"

#include "bench/config/run_config.hpp"
#include "bench/core/error.hpp"
#include "bench/core/quantity.hpp"
#include "bench/core/text.hpp"

#include <CLI/CLI.hpp>
#include <fmt/format.h>

namespace mergewise {

void add_link_option(CLI::App& command, std::string& link, const std::string& more) {
  command.add_option("--link", link,
                     "Emulate a link between the ranks: A_US,GBPS is its latency per collective in "
                     "microseconds and its bandwidth in Gbit/s" +
                         more);
}

std::optional<RunConfig::Link> parse_link(const std::string& text) {
  if (text.empty()) return std::nullopt;
  using Limits = RunConfig::Link;
  if (const std::size_t comma = text.find(','); comma != std::string::npos) {
    try {
      const RunConfig::Link link{
          parse_quantity(text.substr(0, comma), KeyUnit::kUs).value_or(-1),
          parse_quantity(text.substr(comma + 1), KeyUnit::kGbps).value_or(-1)};
      const bool sound = link.a_us >= 0 && link.a_us <= Limits::kMostUs &&
                         link.gbps >= Limits::kLeastGbps && link.gbps <= Limits::kMostGbps;
      if (sound) return link;
    } catch (const InputError& error) {
      throw InputError(fmt::format("--link A_US,GBPS: {}", error.what()));
    }
  }
  throw InputError(fmt::format(
      "--link {}: expected A_US,GBPS, the latency in microseconds (0 to {}) and the bandwidth in "
      "Gbit/s ({} to {}), such as 50,10 or 3ms,1GBps",
      excerpt(text), Limits::kMostUs, Limits::kLeastGbps, Limits::kMostGbps));
}

}  // namespace mergewise
