// SPDX-License-Identifier: Apache-2.0
// Advises on a stored result, and diagnoses its cases again.
#pragma once

#include "bench/config/json_member.hpp"
#include "bench/result/result.hpp"
#include "bench/settings/framework.hpp"

#include <filesystem>
#include <optional>
#include <string>

namespace mergewise {

/// Gives the result of `file` the advice that it lacks if it is older or was interrupted, and makes
/// the advice name the plan files beside it. Throws DamagedResult.
void complete_advice(Result& result, const std::filesystem::path& file);

struct DiagnosedResult {
  JsonMember result;     ///< the file's document, with a new diagnosis in each case
  JsonMember diagnosis;  ///< for `--format json`: the cases' names and diagnoses
  std::string text;      ///< for the terminal
};

/// Throws an InputError that names the file if it is unreadable, is not a result, is damaged, or
/// has no timeline. The advice is derived again if it is not for `framework`. That throws
/// UnsupportedError if a simulation names files that are gone.
[[nodiscard]] DiagnosedResult diagnose_result(const std::filesystem::path& file,
                                              std::optional<Framework> framework = {});

/// Returns only the advice, in `diagnosis` and `text`. It is derived from the cases if the file has
/// none. Throws like diagnose_result(), but needs no timeline.
[[nodiscard]] DiagnosedResult stored_advice(const std::filesystem::path& file,
                                            std::optional<Framework> framework = {});

}  // namespace mergewise
