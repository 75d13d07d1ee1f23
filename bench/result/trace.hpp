// SPDX-License-Identifier: Apache-2.0
// Converts measured and predicted timelines to Chrome trace JSON, which opens in Perfetto and
// chrome://tracing.
#pragma once

#include "bench/result/result.hpp"

#include <nlohmann/json_fwd.hpp>

#include <filesystem>
#include <string>
#include <vector>

namespace mergewise {

/// The timelines of one case. In the trace, each rank is a process and each stream is a thread. The
/// predicted timeline is one more process.
struct TraceCase {
  std::string title;                ///< "resnet50 wfbp, 4 ranks"
  std::vector<MeasuredSpan> spans;  ///< of all ranks; one iteration
  Timeline predicted;
};
/// `earlier` holds the trace events of a resumed run, which come first.
[[nodiscard]] nlohmann::json to_chrome_trace(const std::vector<TraceCase>& cases,
                                             const nlohmann::json& earlier);
/// Returns the events of a trace that to_chrome_trace() made, or null for any other file.
[[nodiscard]] nlohmann::json read_chrome_events(const std::filesystem::path& file);

}  // namespace mergewise
