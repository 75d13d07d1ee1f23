// SPDX-License-Identifier: Apache-2.0
#include "bench/steps/library_flags.hpp"

#include "bench/core/child_process.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"

#include <benchmark/benchmark.h>
#include <fmt/format.h>
#include <regex.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <optional>

namespace mergewise {
namespace {

constexpr std::string_view kPrefix = "--benchmark_";

class FlagValues {
 public:
  explicit FlagValues(const std::vector<std::string>& words) : words_(words) {}

  // The last flag counts. One without a value gives "".
  [[nodiscard]] std::optional<std::string> find(const std::string& name) const {
    const std::string flag = fmt::format("{}{}", kPrefix, name);
    for (auto word = words_.rbegin(); word != words_.rend(); ++word) {
      if (*word == flag) return "";
      if (word->starts_with(flag + "=")) return word->substr(flag.size() + 1);
    }
    std::string variable = "BENCHMARK_" + name;
    for (char& letter : variable) letter = static_cast<char>(std::toupper(letter));
    const char* const value = std::getenv(variable.c_str());
    return value != nullptr ? std::optional<std::string>(value) : std::nullopt;
  }

  [[nodiscard]] bool is_on(const std::string& name) const {
    const std::vector<std::string> off{"0", "f", "n", "false", "no", "off"};
    const auto value = find(name);
    return value && !std::ranges::contains(off, as_id(*value));
  }

  // Returns the index of the flag's value among the choices, or nothing without the flag.
  [[nodiscard]] std::optional<std::size_t> choice(const std::string& name,
                                                  const std::vector<std::string>& choices) const {
    const auto value = find(name);
    if (!value) return std::nullopt;
    const auto found = std::ranges::find(choices, *value);
    if (found != choices.end()) return static_cast<std::size_t>(found - choices.begin());
    throw InputError(fmt::format("{}{} is '{}', expected one of {} after '='", kPrefix, name,
                                 excerpt(*value), join(choices)));
  }

  [[nodiscard]] ReportFormat format(const std::string& name, ReportFormat usual) const {
    const auto index = choice(name, {"console", "json", "csv"});
    return index ? static_cast<ReportFormat>(*index) : usual;
  }

 private:
  const std::vector<std::string>& words_;
};

// The library would run nothing with the first, and print its help with the second.
void check_other_values(const FlagValues& values) {
  if (const auto count = values.find("repetitions"); count && std::atol(count->c_str()) < 1)
    throw InputError(fmt::format("{}repetitions is '{}', expected 1 or more after '='", kPrefix,
                                 excerpt(*count)));
  if (values.find("color") == "")
    throw InputError(fmt::format("{}color has no value, expected auto, true or false", kPrefix));
}

std::string rejected_flag_text(const std::string& word) {
  std::string remedy = "write --benchmark_NAME=VALUE with a flag that --help lists";
  if (word.starts_with(fmt::format("{}min_time=", kPrefix)))
    remedy = "give plain seconds, as in --benchmark_min_time=2";
  return fmt::format("Google Benchmark does not accept {}: {}", excerpt(word), remedy);
}

}  // namespace

bool is_library_flag(const std::string& word) {
  return word.starts_with(kPrefix) || word.starts_with("--v=");
}

LibraryFlags initialize_library(const std::string& program, const std::vector<std::string>& flags) {
  const FlagValues values(flags);
  check_other_values(values);
  LibraryFlags read{
      .filter = values.find("filter").value_or(""),
      .format = values.format("format", ReportFormat::kConsole),
      .out = values.find("out").value_or(""),
      .out_format = values.format("out_format", ReportFormat::kJson),
      .lists = values.is_on("list_tests"),
      .interleaves = values.is_on("enable_random_interleaving"),
      .names_time_unit = values.choice("time_unit", {"ns", "us", "ms", "s"}).has_value()};
  // The library keeps a pointer to the program's name.
  static std::vector<std::string> words;
  words = {program};
  words.append_range(flags);
  // Only selected_by() applies the filter, since the library's expressions depend on its build.
  words.push_back(fmt::format("{}filter=.", kPrefix));
  std::vector<char*> argv = argv_of(words);
  auto argc = static_cast<int>(words.size());
  benchmark::Initialize(&argc, argv.data());
  if (argc > 1) throw InputError(rejected_flag_text(argv[1]));
  return read;
}

std::vector<std::size_t> selected_by(const std::string& filter,
                                     const std::vector<std::string>& names) {
  const bool excludes = filter.starts_with('-');
  const std::string pattern = filter == "all" ? "" : filter.substr(excludes ? 1 : 0);
  regex_t expression{};
  if (regcomp(&expression, pattern.c_str(), REG_EXTENDED | REG_NOSUB) != 0) {
    throw InputError(fmt::format(
        "{}filter is '{}', expected a regular expression such as 'resnet50/(ddp|mg_wfbp)/'",
        kPrefix, excerpt(filter)));
  }
  std::vector<std::size_t> selected;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const std::string full_name = names[i] + kManualTimeSuffix;
    const bool matches = regexec(&expression, full_name.c_str(), 0, nullptr, 0) == 0;
    if (matches != excludes) selected.push_back(i);
  }
  regfree(&expression);
  if (!selected.empty()) return selected;
  if (pattern.contains("\\d")) {
    throw InputError(
        fmt::format("{}filter is '{}', expected a POSIX expression: write [0-9] for \\d", kPrefix,
                    excerpt(filter)));
  }
  throw InputError(fmt::format(
      "{0}filter '{1}' selects none of {2}: {0}list_tests without a filter prints their names",
      kPrefix, excerpt(filter), counted(std::ssize(names), "case")));
}

}  // namespace mergewise
