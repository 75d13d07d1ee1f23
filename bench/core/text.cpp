// SPDX-License-Identifier: Apache-2.0
#include "bench/core/text.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <cmath>
#include <numeric>
#include <vector>

namespace mergewise {
namespace {

// Levenshtein distance, one row of the table at a time.
std::size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  std::ranges::iota(row, std::size_t{0});
  for (std::size_t i = 0; i < a.size(); ++i) {
    std::size_t diagonal = row[0];
    row[0] = i + 1;
    for (std::size_t j = 0; j < b.size(); ++j) {
      const std::size_t substituted = diagonal + (a[i] == b[j] ? 0 : 1);
      diagonal = row[j + 1];
      row[j + 1] = std::min({substituted, row[j] + 1, diagonal + 1});
    }
  }
  return row.back();
}

// Returns what a published name and its id have in common, as "ResNet-50" and "resnet50" do.
std::string plain_name(std::string_view word) {
  const std::string id = as_id(word);
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  std::string plain;
  for (std::size_t i = 0; i < id.size(); ++i) {
    const bool is_separator = i > 0 && i + 1 < id.size() && (id[i] == '_' || id[i] == ' ');
    // Llama 3 with 8 billion parameters is no Llama with 38 billion.
    if (!is_separator || (is_digit(id[i - 1]) && is_digit(id[i + 1]))) plain += id[i];
  }
  if (plain == "omgssgd") return "omgs";
  return plain == "fsdp2" ? "fsdp" : plain;
}

}  // namespace

std::string join(std::span<const std::string> words, std::string_view separator) {
  return fmt::format("{}", fmt::join(words, separator));
}

std::string join_with_and(std::span<const std::string> words, std::size_t most) {
  if (words.size() < 2) return join(words);
  if (words.size() <= most) return join(words.first(words.size() - 1)) + " and " + words.back();
  return fmt::format("{} and {} more", join(words.first(most - 1)), words.size() - most + 1);
}

std::string counted(std::int64_t count, std::string_view noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string fixed(double number, int digits) {
  std::string text = fmt::format("{:.{}f}", number, digits);
  const bool zero = text.find_first_not_of("-0.") == std::string::npos;
  return zero && text.front() == '-' ? text.substr(1) : text;
}

std::string percent_text(double fraction, int digits) {
  return std::isfinite(fraction) ? fixed(100 * fraction, digits) + " %" : "-";
}

std::string change_text(double fraction, int digits) {
  const std::string text = percent_text(fraction, digits);
  return text.starts_with('-') ? text : "+" + text;
}

std::size_t utf8_length(std::string_view text) {
  const auto byte = [&](std::size_t i) {
    return i < text.size() ? static_cast<unsigned>(static_cast<unsigned char>(text[i])) : 0U;
  };
  // The second byte's range excludes overlong encodings, surrogates and code points beyond Unicode.
  const auto second_in = [&](unsigned low, unsigned high) {
    return byte(1) >= low && byte(1) <= high;
  };
  const auto continues = [&](std::size_t i) { return (byte(i) & 0xC0U) == 0x80U; };
  const unsigned first = byte(0);
  if (text.empty()) return 0;
  if (first < 0x80) return 1;
  if (first >= 0xC2 && first <= 0xDF) return continues(1) ? 2 : 0;
  if (first >= 0xE0 && first <= 0xEF) {
    const bool second = second_in(first == 0xE0 ? 0xA0 : 0x80, first == 0xED ? 0x9F : 0xBF);
    return second && continues(2) ? 3 : 0;
  }
  if (first >= 0xF0 && first <= 0xF4) {
    const bool second = second_in(first == 0xF0 ? 0x90 : 0x80, first == 0xF4 ? 0x8F : 0xBF);
    return second && continues(2) && continues(3) ? 4 : 0;
  }
  return 0;
}

std::string excerpt(std::string_view text, std::size_t max_bytes) {
  std::string shown;
  std::size_t at = 0;
  while (at < text.size()) {
    const std::size_t length = utf8_length(text.substr(at));
    if (at + std::max<std::size_t>(length, 1) > max_bytes) return shown + "...";
    const auto byte = static_cast<unsigned char>(text[at]);
    if (byte == '\n') {
      shown += "\\n";
    } else if (byte == '\t') {
      shown += "\\t";
    } else if (text.substr(at, length) == "\u00a0" || text.substr(at, length) == "\u202f") {
      shown += "<no-break space>";
    } else if (length == 0 || byte < 0x20 || byte == 0x7F) {
      shown += fmt::format("\\x{:02x}", byte);
    } else {
      shown += text.substr(at, length);
    }
    at += std::max<std::size_t>(length, 1);
  }
  return shown;
}

std::string shell_word(const std::string& text) {
  const auto plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("_-+=.,/:").contains(c);
  };
  if (!text.empty() && std::ranges::all_of(text, plain)) return text;
  std::string quoted = "'";
  for (const char c : text) quoted += c == '\'' ? "'\\''" : std::string(1, c);
  return quoted + "'";
}

std::string as_id(std::string_view word) {
  std::string id(word);
  for (char& c : id)
    c = c == '-' ? '_' : static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return id;
}

std::string spelled_as(std::string_view word, std::span<const std::string> choices) {
  if (std::ranges::contains(choices, word)) return std::string(word);
  const std::string id = as_id(word);
  for (const std::string& choice : choices) {
    if (as_id(choice) == id) return choice;
  }
  const std::string plain = plain_name(word);
  if (std::ranges::count(choices, plain, plain_name) != 1) return std::string(word);
  return *std::ranges::find(choices, plain, plain_name);
}

std::string nearest(std::string_view word, std::span<const std::string> choices) {
  // Longer words are not typos, and the edit distance takes quadratic time.
  constexpr std::size_t kLongest = 100;
  if (word.size() > kLongest) return "";
  std::string best;
  std::size_t best_distance = std::max<std::size_t>(2, word.size() / 2) + 1;
  for (const std::string& choice : choices) {
    const std::size_t distance = edit_distance(as_id(word), as_id(choice));
    if (distance < best_distance) {
      best = choice;
      best_distance = distance;
    }
  }
  if (!best.empty() || word.size() < 3) return best;
  // People also type only the start of a long id, such as h100 for h100_nvlink.
  for (const std::string& choice : choices) {
    const bool shorter = best.empty() || choice.size() < best.size();
    if (shorter && as_id(choice).starts_with(as_id(word) + "_")) best = choice;
  }
  return best;
}

std::string unknown_name(std::string_view kind, std::string_view word,
                         std::span<const std::string> choices) {
  const std::string hint = nearest(word, choices);
  return fmt::format("unknown {} '{}'{} Valid: {}", kind, excerpt(word),
                     hint.empty() ? "." : fmt::format(", did you mean '{}'?", hint), join(choices));
}

}  // namespace mergewise
