// SPDX-License-Identifier: Apache-2.0
#include "bench/result/result_reader.hpp"

#include "bench/config/node.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/result/gpu_flags.hpp"
#include "bench/result/result_keys.hpp"
#include "bench/result/upgrade.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <cmath>
#include <fstream>
#include <sstream>
#include <string_view>

namespace mergewise {
namespace {

using nlohmann::json;
using ParseEvent = json::parse_event_t;

// Copying a document recurses, so its depth is limited. The parser's own callback could do that,
// but it needs quadratic time for a list of maps.
void check_depth(std::string_view text) {
  int depth = 0;
  bool in_string = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char character = text[at];
    if (character == '\\') {
      ++at;
    } else if (character == '"') {
      in_string = !in_string;
    } else if (!in_string && (character == '[' || character == '{')) {
      if (++depth > kDataLimits.max_depth) throw InputError("it is nested too deeply");
    } else if (!in_string && (character == ']' || character == '}')) {
      --depth;
    }
  }
}

// Only a link that follows the batch is sped up.
void check_waits(const RatioFit& fit) {
  if (!fit.slowed) return;
  const LinkWaits& waits = fit.slowed->waits;
  if (!(waits.latency_ns >= 0) || std::isnan(waits.ns_per_byte) ||
      (waits.ns_per_byte < 0 && !fit.by_batch))
    throw InputError("a wait of its `slowed_link` is negative");
}

void check_span(const MergePlan& plan, std::string_view activity, std::size_t bucket) {
  const bool is_layer =
      activity == name_of(Activity::kForward) || activity == name_of(Activity::kBackward);
  if (!is_layer && bucket >= plan.groups.size())
    throw InputError(fmt::format("a span refers to bucket {}, which its plan lacks", bucket));
}

void check_case(const CaseRecord& record, const Result& result) {
  if (record.job.ratio_fit) check_waits(*record.job.ratio_fit);
  const MergePlan& plan = record.planned.plan;
  if (plan.groups.empty()) return;
  const auto profile = result.profiles.find(record.set.profile);
  if (profile == result.profiles.end())
    throw InputError(fmt::format("it lacks the profile '{}'", excerpt(record.set.profile)));
  if (result.simulated) {
    for (const Span& span : record.predicted.spans)
      check_span(plan, name_of(span.activity), span.index);
  } else {
    for (const MeasuredSpan& span : record.recorded.spans)
      check_span(plan, span.activity, span.group);
  }
  check(plan, profile->second.tensors.size());
}

}  // namespace

std::optional<std::filesystem::path> as_result_file(const std::filesystem::path& path) {
  std::error_code ignored;
  const auto file = std::filesystem::is_directory(path, ignored) ? path / "result.json" : path;
  if (!std::filesystem::is_regular_file(file, ignored)) return std::nullopt;
  // A result's keys come early, and the parser would keep any amount of blanks in memory.
  std::string head(std::size_t{4} << 20, ' ');
  std::ifstream(file, std::ios::binary).read(head.data(), std::ssize(head));
  std::istringstream stream(std::move(head));
  bool result = false;
  const auto look = [&](int depth, ParseEvent event, const nlohmann::json& value) {
    const bool key = depth == 1 && event == ParseEvent::key;
    result =
        result || (key && (value == "cases" || value == "calibrations" || value == "profiles"));
    const bool trace =
        (key && value == "traceEvents") || (depth == 0 && event == ParseEvent::array_start);
    // The parser cannot be told to stop, but it stops at the end of its input.
    if (result || trace || depth > kDataLimits.max_depth) stream.seekg(0, std::ios::end);
    return true;
  };
  [[maybe_unused]] const auto beginning = nlohmann::json::parse(stream, look, false);
  return result ? std::optional(file) : std::nullopt;
}

json read_result_document(const std::filesystem::path& file) {
  const std::string text = read_file(file, kDataLimits);
  check_depth(text);
  json document;
  try {
    document = json::parse(text);
  } catch (const json::exception& error) {
    throw InputError(excerpt(error.what(), 200));
  }
  if (!document.is_object() || document.value("schema", json()) != kResultSchema) {
    throw InputError(fmt::format("its schema is not {}", kResultSchema));
  }
  return document;
}

Result result_from(json document) {
  upgrade(document);
  Result result = decode_result(document);
  for (CaseRecord& record : result.cases) {
    check_case(record, result);
    set_gpu_flags(record);
  }
  for (const FittedJob& job : result.fitted_jobs) check_waits(job.fit);
  return result;
}

DamagedResult::DamagedResult(const std::filesystem::path& file, const std::exception& cause)
    : InputError(fmt::format(
          "{} is not a whole result ({}): give the result.json of `mergewise run` or `simulate`",
          file.string(), excerpt(cause.what(), 200))),
      why_(excerpt(cause.what(), 200)) {}

Result read_result(const std::filesystem::path& file) {
  try {
    return result_from(read_result_document(file));
  } catch (const json::exception& error) {
    throw DamagedResult(file, error);
  } catch (const InputError& error) {
    throw DamagedResult(file, error);
  }
}

}  // namespace mergewise
