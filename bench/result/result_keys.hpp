// SPDX-License-Identifier: Apache-2.0
// Converts the parts of a result that other documents have too, and whole documents. The readers
// throw InputError or nlohmann::json::exception for a damaged one.
#pragma once

#include "bench/result/result.hpp"

#include <nlohmann/json_fwd.hpp>

#include <map>
#include <vector>

namespace mergewise {

[[nodiscard]] nlohmann::json to_json(const Calibration& calibration);
[[nodiscard]] nlohmann::json to_json(const PeakMemory& memory);
[[nodiscard]] nlohmann::json to_json(const std::map<Collective, Traffic>& traffic);
[[nodiscard]] nlohmann::json predicted_json(const Timeline& timeline);  ///< as `predicted_spans`

[[nodiscard]] nlohmann::json to_json(const std::vector<FittedJob>& jobs);
[[nodiscard]] std::vector<FittedJob> fitted_jobs_from(const nlohmann::json& jobs);

[[nodiscard]] Options options_from(const nlohmann::json& object);

/// These convert the members of a result, and so are a part of to_json() and of read_result(). The
/// document must be in today's form, and is not checked any further.
[[nodiscard]] nlohmann::json encode_result(const Result& result);
[[nodiscard]] Result decode_result(const nlohmann::json& document);

}  // namespace mergewise
