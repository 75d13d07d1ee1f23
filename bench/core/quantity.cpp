// SPDX-License-Identifier: Apache-2.0
#include "bench/core/quantity.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <cctype>
#include <charconv>
#include <cmath>
#include <span>
#include <utility>
#include <vector>

namespace mergewise {
namespace {

struct Spelling {
  std::string_view name;
  double size;
};
constexpr Spelling kSizeSpellings[] = {
    {"B", 1},     {"kB", 1e3},     {"KB", 1e3},     {"MB", 1e6},     {"GB", 1e9},
    {"TB", 1e12}, {"KiB", 0x1p10}, {"MiB", 0x1p20}, {"GiB", 0x1p30}, {"TiB", 0x1p40}};
// Unicode has a micro sign and a Greek mu.
constexpr Spelling kTimeSpellings[] = {{"ns", 1},   {"us", 1e3}, {"\u00b5s", 1e3}, {"\u03bcs", 1e3},
                                       {"ms", 1e6}, {"s", 1e9},  {"m", 60e9},      {"h", 3600e9}};
constexpr Spelling kRateSpellings[] = {{"mbps", 1e6}, {"gbps", 1e9}, {"tbps", 1e12},
                                       {"MBps", 8e6}, {"GBps", 8e9}, {"TBps", 8e12}};
constexpr Spelling kFlopSpellings[] = {{"GFLOPS", 1e9},  {"TFLOPS", 1e12},  {"PFLOPS", 1e15},
                                       {"GFLOP/s", 1e9}, {"TFLOP/s", 1e12}, {"PFLOP/s", 1e15}};

// Returns the suffixes that are valid for `unit`, and the size of `unit` on the same scale as
// theirs.
std::pair<std::span<const Spelling>, double> spellings_of(KeyUnit unit) {
  switch (unit) {
    case KeyUnit::kBytes:
      return {kSizeSpellings, 1};
    case KeyUnit::kNs:
      return {kTimeSpellings, 1};
    case KeyUnit::kUs:
      return {kTimeSpellings, 1e3};
    case KeyUnit::kMs:
      return {kTimeSpellings, 1e6};
    case KeyUnit::kGbps:
      return {kRateSpellings, 1e9};
    case KeyUnit::kBytesPerSecond:
      return {kRateSpellings, 8};
    case KeyUnit::kFlops:
      return {kFlopSpellings, 1};
    case KeyUnit::kNone:
      break;
  }
  return {{}, 1};
}

// Suggests a replacement for an invalid suffix: both possible meanings if it has a known prefix,
// and otherwise all valid units.
std::string advice_on(double number, std::string_view suffix, KeyUnit unit) {
  const char small = static_cast<char>(std::tolower(static_cast<unsigned char>(suffix[0])));
  const char large = static_cast<char>(std::toupper(static_cast<unsigned char>(suffix[0])));
  const bool prefixed = (small == 'm' || small == 'g' || small == 't') && suffix != "ms";
  if (prefixed && (unit == KeyUnit::kGbps || unit == KeyUnit::kBytesPerSecond)) {
    return fmt::format("{0}{1}bps for bits or {0}{2}Bps for bytes a second", number, small, large);
  }
  if ((prefixed || small == 'k') && unit == KeyUnit::kBytes) {
    return fmt::format("{0}{1}B for powers of 1000 or {0}{1}iB for powers of 1024 bytes", number,
                       large);
  }
  std::vector<std::string> names;
  for (const Spelling& spelling : spellings_of(unit).first) {
    if (utf8_length(spelling.name) == 1) names.emplace_back(spelling.name);
  }
  return "one of " + join(names);
}

// Turns "Gbit/s", "Gb/s", "Gbps" and "GbE" into "gbps", and "GB/s" into "GBps".
std::string plain_rate(std::string_view unit) {
  const auto prefix = static_cast<unsigned char>(unit.front());
  const std::string_view rest = unit.substr(1);
  for (const std::string_view bits :
       {"bps", "b/s", "bit/s", "bits/s", "bits/sec", "b/sec", "bit", "bE", "Bit/s"}) {
    if (rest == bits) return static_cast<char>(std::tolower(prefix)) + std::string("bps");
  }
  for (const std::string_view bytes : {"B/s", "B/sec", "Byte/s", "Bytes/s", "Bytes/sec"}) {
    if (rest == bytes) return unit.front() + std::string("Bps");
  }
  return "";
}

}  // namespace

KeyUnit unit_of_key(std::string_view key) {
  constexpr std::pair<std::string_view, KeyUnit> kEndings[] = {
      {"bytes", KeyUnit::kBytes},     {"_ns", KeyUnit::kNs},
      {"_us", KeyUnit::kUs},          {"_ms", KeyUnit::kMs},
      {"gbps", KeyUnit::kGbps},       {"bytes_per_s", KeyUnit::kBytesPerSecond},
      {"peak_flops", KeyUnit::kFlops}};
  for (const auto& [ending, unit] : kEndings) {
    if (key.ends_with(ending)) return unit;
  }
  // ByteScheduler's options have their paper's names.
  return key == "partition" || key == "credit" ? KeyUnit::kBytes : KeyUnit::kNone;
}

bool may_have_unit(std::string_view text) {
  return !text.empty() && std::isalpha(static_cast<unsigned char>(text.back())) != 0;
}

std::optional<double> parse_quantity(std::string_view text, KeyUnit unit) {
  double number = 0;
  const auto [rest, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc{} || !std::isfinite(number)) return std::nullopt;
  std::string_view suffix = text.substr(static_cast<std::size_t>(rest - text.data()));
  if (suffix.empty()) return number;
  const bool only_a_unit =
      may_have_unit(suffix) && suffix.find_first_of("0123456789") == std::string_view::npos;
  if (unit == KeyUnit::kNone || !only_a_unit) return std::nullopt;
  suffix.remove_prefix(suffix.find_first_not_of(' '));
  const auto [spellings, own] = spellings_of(unit);
  for (const Spelling& spelling : spellings) {
    if (spelling.name != suffix && spelling.name != plain_rate(suffix)) continue;
    if (spelling.size != own) number = number * spelling.size / own;
    if (!std::isfinite(number)) return std::nullopt;
    return unit == KeyUnit::kBytes ? std::round(number) : number;
  }
  throw InputError(fmt::format("the unit of '{}' is not known here, expected {}", excerpt(text),
                               advice_on(number, suffix, unit)));
}

std::string gib_text(double bytes) {
  const double gib = bytes / (1 << 30);
  return gib < 0.1 ? fixed(1024 * gib, 1) + " MiB" : fixed(gib, 1) + " GiB";
}

}  // namespace mergewise
