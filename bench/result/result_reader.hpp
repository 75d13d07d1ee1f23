// SPDX-License-Identifier: Apache-2.0
// Has the steps of read_result(), for commands that also print or copy a result's document.
#pragma once

#include "bench/result/result.hpp"

#include <filesystem>
#include <optional>

namespace mergewise {

/// Returns the path, or the result.json in it if it is a directory, if that file looks like a
/// result and not like a trace. It reads only up to the first key that tells the two apart.
[[nodiscard]] std::optional<std::filesystem::path> as_result_file(
    const std::filesystem::path& path);

/// Returns the document as it is stored. Throws InputError if the file is unreadable, too large, no
/// JSON or of another schema.
[[nodiscard]] nlohmann::json read_result_document(const std::filesystem::path& file);

/// Reads the document of any build. Throws InputError or nlohmann::json::exception if it is
/// damaged.
[[nodiscard]] Result result_from(nlohmann::json document);

}  // namespace mergewise
