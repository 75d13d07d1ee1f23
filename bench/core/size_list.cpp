// SPDX-License-Identifier: Apache-2.0
#include "bench/core/size_list.hpp"

#include "bench/core/error.hpp"
#include "bench/core/quantity.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cctype>
#include <cmath>

namespace mergewise {
namespace {

/// A unit that stands apart, as in "25 MiB", stays with its number.
std::vector<std::string> entries_of(std::string_view text) {
  constexpr std::string_view kBetween = "[](),; \t\r\n";
  std::vector<std::string> entries;
  for (std::size_t at = text.find_first_not_of(kBetween); at != std::string_view::npos;) {
    const std::size_t end = text.find_first_of(kBetween, at);
    const std::string_view word = text.substr(at, end - at);
    const bool is_unit =
        word.ends_with('B') && std::isalpha(static_cast<unsigned char>(word.front())) != 0;
    if (!is_unit || entries.empty()) entries.emplace_back();
    entries.back() += word;
    at = text.find_first_not_of(kBetween, end);
  }
  return entries;
}

}  // namespace

std::vector<Bytes> parse_size_list(std::string_view text, std::string_view owner) {
  constexpr double kLargestSize = 9.0e18;
  std::vector<Bytes> sizes;
  for (const std::string& entry : entries_of(text)) {
    const double scale = may_have_unit(entry) ? 1 : static_cast<double>(kMebibyte);
    const double size = parse_quantity(entry, KeyUnit::kBytes).value_or(-1) * scale;
    if (size < 0 || size > kLargestSize) {
      throw InputError(
          fmt::format("{} has '{}', expected sizes in MiB, as in [1, 25], or with a "
                      "unit, as in [512KiB, 25MiB]",
                      owner, excerpt(entry)));
    }
    sizes.push_back(static_cast<Bytes>(size));
  }
  if (sizes.empty()) {
    throw InputError(fmt::format("{} is empty, expected sizes in MiB, as in [1, 25]", owner));
  }
  return sizes;
}

std::vector<double> in_mebibytes(const std::vector<Bytes>& sizes) {
  std::vector<double> counted_in_mebibytes;
  for (const Bytes size : sizes) {
    counted_in_mebibytes.push_back(static_cast<double>(size) / static_cast<double>(kMebibyte));
  }
  return counted_in_mebibytes;
}

// Seven decimals tell all bytes apart.
double roundest_mebibytes(Bytes low, Bytes high) {
  const double least = static_cast<double>(low) / kMebibyte;
  for (int decimals = 0; decimals <= 7; ++decimals) {
    const double scale = std::pow(10.0, decimals);
    const double rounded = std::ceil(least * scale) / scale;
    const auto bytes = static_cast<Bytes>(rounded * kMebibyte);
    if (bytes >= low && bytes <= high) return rounded;
  }
  return least;
}

std::string size_list_text(const std::vector<Bytes>& sizes) {
  return fmt::format("{}", fmt::join(in_mebibytes(sizes), ","));
}

}  // namespace mergewise
