// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/selftest/anonymous.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"

#include <pwd.h>
#include <regex.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdlib>

namespace mergewise::selftest {
namespace {

constexpr std::size_t kLongestMessage = 500;

// Replaces the second group of each match.
std::string replace_matches(const std::string& text, const std::string& pattern,
                            const char* replacement) {
  regex_t compiled{};
  MERGEWISE_CHECK(regcomp(&compiled, pattern.c_str(), REG_EXTENDED | REG_ICASE) == 0,
                  "a valid pattern");
  std::string result;
  const char* rest = text.c_str();
  std::array<regmatch_t, 3> groups{};
  while (regexec(&compiled, rest, groups.size(), groups.data(),
                 rest == text.c_str() ? 0 : REG_NOTBOL) == 0) {
    result.append(rest, rest + groups[2].rm_so).append(replacement);
    rest += groups[2].rm_eo;
  }
  regfree(&compiled);
  return result + rest;
}

std::string whole_word(const std::string& name) {
  std::string pattern = "(^|[^[:alnum:]])(";
  for (const char letter : name) {
    if (std::string_view(R"(.[\()*+?{|^$)").contains(letter)) pattern += '\\';
    pattern += letter;
  }
  return pattern + ")([^[:alnum:]]|$)";
}

}  // namespace

std::vector<std::string> private_names() {
  std::array<char, 256> buffer{};
  const std::string host = gethostname(buffer.data(), buffer.size() - 1) == 0 ? buffer.data() : "";
  std::vector<std::string> names{host, host.substr(0, host.find('.'))};
  if (const passwd* const user = getpwuid(getuid())) names.emplace_back(user->pw_name);
  for (const char* variable : {"USER", "LOGNAME", "SUDO_USER", "HOSTNAME", "SLURMD_NODENAME"}) {
    if (const char* const value = std::getenv(variable)) names.emplace_back(value);
  }
  std::erase(names, "");
  std::ranges::sort(names, [](const auto& a, const auto& b) { return a.size() > b.size(); });
  return names;
}

std::string anonymous(const std::string& text, const std::vector<std::string>& names) {
  // The last cut comes afterwards, since it could leave a part of a name.
  std::string line = text.substr(0, 16 * kLongestMessage);
  line = replace_matches(line, "(^|[^[:alnum:]])(/[^ ]*)/", "...");
  line = replace_matches(line, "(GPU-)([0-9a-f]{8}-[-0-9a-f]+)", "...");
  line = replace_matches(line, R"((^|[^0-9.])([0-9]{1,3}(\.[0-9]{1,3}){3}))", "ADDRESS");
  line = replace_matches(line, "(^|[^[:alnum:]])([0-9a-f]{4}(:[0-9a-f]{0,4}){2,7})", "ADDRESS");
  for (const std::string& name : names) line = replace_matches(line, whole_word(name), "NAME");
  return excerpt(line, kLongestMessage);
}

}  // namespace mergewise::selftest
