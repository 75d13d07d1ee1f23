// SPDX-License-Identifier: Apache-2.0
// Text helpers for messages: they format lists and numbers, quote user input safely, and suggest
// the nearest valid name for a misspelled one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace mergewise {

/// Joins words with a separator, as in "a, b, c".
[[nodiscard]] std::string join(std::span<const std::string> words,
                               std::string_view separator = ", ");

/// Joins words as in "a, b and c". With more than `most`, the last place counts the rest: "a, b and
/// 3 more".
[[nodiscard]] std::string join_with_and(std::span<const std::string> words,
                                        std::size_t most = SIZE_MAX);

/// Formats a count with its noun in the singular or plural: "1 rank", "4 ranks".
[[nodiscard]] std::string counted(std::int64_t count, std::string_view noun);

/// Formats a number with `digits` decimal places. A result of zero has no minus sign.
[[nodiscard]] std::string fixed(double number, int digits);

/// Formats a fraction, as in "69.4 %". One that is not finite gives "-".
[[nodiscard]] std::string percent_text(double fraction, int digits = 1);
/// Does the same with a sign, as in "+15.9 %". A change that rounds to 0 has a plus.
[[nodiscard]] std::string change_text(double fraction, int digits = 1);

/// Returns the length in bytes of the UTF-8 character at the start of `text`, or 0 if no valid
/// character starts there.
[[nodiscard]] std::size_t utf8_length(std::string_view text);

/// Makes user input safe to show in a message. It truncates the text after `max_bytes`, and escapes
/// control characters and invalid UTF-8 (\n, \x1b).
[[nodiscard]] std::string excerpt(std::string_view text, std::size_t max_bytes = 60);

/// Quotes text as one shell word, for a command that the user will paste into a shell.
[[nodiscard]] std::string shell_word(const std::string& text);

/// Normalizes a word to the spelling of ids: lower case, with '_' for '-'.
[[nodiscard]] std::string as_id(std::string_view word);

/// Returns the choice that equals `word` when both are normalized by as_id(), or else the only one
/// that `word` is the published name of, such as "ResNet-50" or "OMGS-SGD", or else `word` itself.
[[nodiscard]] std::string spelled_as(std::string_view word, std::span<const std::string> choices);

/// Returns the choice nearest to `word` by edit distance, or "" if none is near enough for a typo.
[[nodiscard]] std::string nearest(std::string_view word, std::span<const std::string> choices);

/// Builds the standard message for an unknown name: "unknown strategy 'mgwfbp', did you mean
/// 'mg_wfbp'? Valid: ddp, mg_wfbp, ...".
[[nodiscard]] std::string unknown_name(std::string_view kind, std::string_view word,
                                       std::span<const std::string> choices);

}  // namespace mergewise
