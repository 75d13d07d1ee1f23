// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/calibration/calibration_record.hpp"

#include "bench/core/table.hpp"
#include "bench/core/text.hpp"
#include "bench/measure/calibration/calibration_fit.hpp"
#include "bench/result/json_values.hpp"
#include "bench/result/result.hpp"
#include "bench/result/result_keys.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cmath>

namespace mergewise {
namespace {

using nlohmann::json;

constexpr double kNoisy = 0.2;

json layers_json(const LayerRecord& layers) {
  return {{"times", layers.times},
          {"times_from", layers.times_from},
          {"forward_ns", layers.forward_ns},
          {"backward_ns", layers.backward_ns},
          {"passes", layers.passes}};
}

json overlap_json(const std::optional<OverlapCosts>& costs) {
  if (!costs) return nullptr;
  return {{"slowdown", costs->slowdown}, {"bucket_overhead_ns", costs->bucket_overhead_ns}};
}

std::string slope(double ns_per_byte) { return fmt::format("{:.4g}", ns_per_byte); }

std::string name_of(const Calibration& calibration) {
  return fmt::format("{} {}", calibration.collective, calibration.variant);
}

// A copy and the parts of a compressor are none.
std::optional<Collective> collective_of(const Calibration& calibration) {
  for (const Collective collective : kCollectives) {
    if (calibration.collective == mergewise::name_of(collective)) return collective;
  }
  return std::nullopt;
}

std::string rate(const std::optional<double>& gbps) {
  return gbps ? gbps_text(*gbps / 8) : std::string("-");
}

// Returns the relative half width of the confidence interval for a typical point.
std::optional<double> typical_width(const Calibration& calibration) {
  std::vector<double> widths;
  for (const CalibrationPoint& point : calibration.points) {
    const double half = (point.high_ns - point.low_ns) / 2 / point.ns;
    if (std::isfinite(half)) widths.push_back(half);
  }
  if (widths.empty()) return std::nullopt;
  std::ranges::sort(widths);
  return widths[widths.size() / 2];
}

std::string typical_interval(const Calibration& calibration) {
  const auto width = typical_width(calibration);
  return width ? percent_text(*width) : "-";
}

// Returns the all-reduce's calibration, on which most plans depend, or else the first one.
const Calibration* primary_calibration(const CalibrationRecord& record) {
  const Calibration* found = nullptr;
  for (const Calibration& calibration : record.calibrations) {
    if (calibration.used == "nothing" || calibration.points.empty()) continue;
    if (found == nullptr || calibration.collective == "all_reduce") found = &calibration;
  }
  return found;
}

std::vector<std::string> caveats_of(const Calibration& calibration,
                                    const CalibrationRecord& record) {
  constexpr Bytes kTrustedBeyond = 4;  // times the largest size, where costs have long been linear
  std::vector<std::string> caveats;
  const Bytes parts = calibration.collective == "all_gather" ? record.ranks : 1;
  const Bytes reached = calibration.points.back().bytes * parts;
  const Bytes needed = record.gradients > 0 ? record.gradients : record.largest;
  if (reached * kTrustedBeyond < needed) {
    caveats.push_back(fmt::format("{} was measured only up to {} of {}: raise {}",
                                  calibration.collective, human_bytes(reached), human_bytes(needed),
                                  2 * reached > record.largest ? "--largest" : "--budget"));
  }
  const double noise = std::max(typical_width(calibration).value_or(0), back_to_back_noise(record));
  if (noise > kNoisy) {
    caveats.push_back(
        fmt::format("its times vary by {}: repeat it on quiet hosts, with a core for each rank",
                    percent_text(noise)));
  }
  if (calibration.faster_than_link) {
    caveats.emplace_back(
        "it is faster than the link can be: check --interface, or measure larger sizes");
  }
  if (record.layers && record.layers->passes == 1) {
    caveats.emplace_back(
        "the layer times are those of a single pass: raise --budget or lower --batch");
  }
  if (record.layers && record.layers->passes > 1 && record.complete && !record.overlap) {
    caveats.emplace_back(
        "the slowdown of compute was not measured: raise --budget or lower --batch");
  }
  return caveats;
}

std::vector<std::string> fit_row(const Calibration& calibration) {
  const bool fitted = calibration.segments.has_value();
  const LineFit& fit = calibration.fit;
  std::vector<std::string> row{calibration.collective, calibration.variant,
                               fmt::format("{}", calibration.points.size()),
                               typical_interval(calibration)};
  if (!fitted) {
    row.insert(row.end(), {"-", "-", "-", "-", "-", "-", "-", "-"});
  } else {
    row.insert(row.end(), {human_time(fit.line.a_ns), slope(fit.line.b_ns_per_byte),
                           rate(calibration.bus_gbps), fmt::format("{:.4f}", fit.r_squared),
                           percent_text(fit.largest_error),
                           fmt::format("{}", calibration.segments->segments.size()),
                           fmt::format("{:.4f}", calibration.segments->r_squared),
                           percent_text(calibration.segments->largest_error)});
  }
  return row;
}

std::string rates_table(const CalibrationRecord& record) {
  std::vector<std::vector<std::string>> rows;
  for (const Calibration& calibration : record.calibrations) {
    if (calibration.points.empty()) continue;
    const CalibrationPoint& last = calibration.points.back();
    const auto collective = collective_of(calibration);
    const Bytes buffer = last.bytes * (collective ? buffer_factor(*collective, record.ranks) : 1);
    const double ns_per_byte = last.ns / static_cast<double>(last.bytes);
    rows.push_back(
        {calibration.collective, calibration.variant, human_bytes(buffer), human_time(last.ns),
         rate(collective ? bus_gbps(*collective, record.ranks, ns_per_byte) : std::nullopt),
         typical_interval(calibration)});
  }
  if (rows.empty()) return "";
  return "\n" +
         format_table({"operation", "variant", "largest size", "its time", "bus GB/s", "noise"},
                      rows, 2);
}

std::string segments_text(const std::vector<Calibration>& calibrations, int ranks) {
  std::vector<std::vector<std::string>> rows;
  for (const Calibration& calibration : calibrations) {
    if (!calibration.segments || calibration.segments->segments.size() < 2) continue;
    for (const SegmentedFit::Segment& segment : calibration.segments->segments) {
      std::optional<double> gbps;
      if (const auto collective = collective_of(calibration))
        gbps = bus_gbps(*collective, ranks, segment.line.b_ns_per_byte);
      rows.push_back({calibration.collective, calibration.variant, human_bytes(segment.from),
                      human_bytes(segment.to), human_time(segment.line.a_ns),
                      slope(segment.line.b_ns_per_byte), rate(gbps)});
    }
  }
  if (rows.empty()) return "";
  return "\nSegments\n" +
         format_table({"collective", "variant", "from", "to", "a", "b ns/B", "bus GB/s"}, rows, 2);
}

std::string link_text(const CalibrationRecord& record) {
  if (record.link) {
    return fmt::format("emulated, {} us and {} Gbit/s", record.link->a_us, record.link->gbps);
  }
  return record.link_gbps ? fmt::format("reports {:.3g} Gbit/s", *record.link_gbps)
                          : std::string("speed unknown");
}

}  // namespace

json to_json(const CalibrationRecord& record) {
  json calibrations = json::array();
  for (const Calibration& calibration : record.calibrations) {
    calibrations.push_back(to_json(calibration));
  }
  json link = nullptr;
  if (record.link) link = {{"a_us", record.link->a_us}, {"gbps", record.link->gbps}};
  return {{"schema", kCalibrationSchema},
          {"name", record.name},
          {"started", record.started},
          {"environment", *record.environment},
          {"complete", record.complete},
          {"ranks", record.ranks},
          {"hosts", record.hosts},
          {"seed", record.seed},
          {"budget_ns", record.budget_ns},
          {"largest_bytes", record.largest},
          {"grad_dtype", mergewise::name_of(record.grad_dtype)},
          {"device", record.device},
          {"communicator", text_or_null(record.communicator)},
          {"link", std::move(link)},
          {"link_gbps", or_null(record.link_gbps)},
          {"neighbours", record.neighbours.links},
          {"findings", record.neighbours.findings},
          {"method", kResultMethod},
          {"load", text_or_null(record.load)},
          {"layers", record.layers ? layers_json(*record.layers) : json(nullptr)},
          {"calibrations", std::move(calibrations)},
          {"copies", record.copies ? to_json(*record.copies) : json(nullptr)},
          {"overlap", overlap_json(record.overlap)},
          {"profile", text_or_null(record.profile)},
          {"cluster", text_or_null(record.cluster)},
          {"notes", record.notes},
          {"verdict", calibration_verdict(record)}};
}

std::string calibration_text(const CalibrationRecord& record) {
  std::string text = fmt::format("{}, {}; link: {}\n", record.name, counted(record.ranks, "rank"),
                                 link_text(record));
  if (!record.communicator.empty()) text += record.communicator + "\n";
  if (record.grad_dtype != DType::kFloat32) {
    text += fmt::format("Gradients: {}\n", mergewise::name_of(record.grad_dtype));
  }
  const std::string warnings = warning_lines(record.neighbours.findings);
  if (record.untimed) return text + fmt::format("Note: {}\n", *record.untimed) + warnings;
  if (record.layers) {
    text += fmt::format("Layer times: {} ({}), forward {}, backward {}\n", record.layers->times,
                        record.layers->times_from, human_time(record.layers->forward_ns),
                        human_time(record.layers->backward_ns));
  }
  if (record.overlap) {
    text += fmt::format(
        "Overlap: a bucket costs compute {}, and a collective slows it down by {}\n",
        human_time(record.overlap->bucket_overhead_ns), percent_text(record.overlap->slowdown));
  }
  return text + rates_table(record) + warnings;
}

std::string fits_text(const CalibrationRecord& record) {
  if (record.untimed) return "";
  std::vector<Calibration> all = record.calibrations;
  if (record.copies) all.push_back(*record.copies);
  std::vector<std::vector<std::string>> rows;
  for (const Calibration& calibration : all) rows.push_back(fit_row(calibration));
  std::string text =
      "\n" + format_table({"collective", "variant", "sizes", "interval", "a", "b ns/B", "bus GB/s",
                           "R2", "largest error", "segments", "R2", "largest error"},
                          rows, 2);
  text += segments_text(all, record.ranks);
  text += "\nWhat is in the profile, and why\n";
  for (const Calibration& calibration : all) {
    text += fmt::format("  {}: {} ({})\n", name_of(calibration), calibration.used, calibration.why);
  }
  for (const Calibration& calibration : all) {
    for (const std::string& warning : calibration.warnings) {
      text += fmt::format("Warning: {}: {}\n", name_of(calibration), warning);
    }
  }
  return text;
}

double back_to_back_noise(const CalibrationRecord& record) {
  double noise = 0;
  for (const Calibration& calibration : record.calibrations) {
    const bool is_in_file =
        collective_of(calibration) && calibration.variant == name_of(CostVariant::kBackToBack);
    if (is_in_file) noise = std::max(noise, typical_width(calibration).value_or(0));
  }
  return noise > kNoisy ? noise : 0;
}

std::string calibration_verdict(const CalibrationRecord& record) {
  if (record.untimed)
    return "not usable for plans: these times mean nothing; calibrate on real GPUs, one for each "
           "rank";
  if (record.ranks == 1)
    return "not usable for bucketing: a single rank communicates nothing; start more with --ranks";
  const Calibration* calibration = primary_calibration(record);
  if (calibration == nullptr) return "not usable: no collective was measured; raise --budget";
  if (calibration->collective != "all_reduce")
    return "not usable for plans, which need all_reduce: add it to --collectives, or raise "
           "--budget";
  std::vector<std::string> caveats = caveats_of(*calibration, record);
  for (const Finding& finding : record.neighbours.findings) {
    if (finding.must_fix) caveats.push_back(finding.text);
  }
  if (!record.complete) caveats.emplace_back("it did not finish: calibrate again");
  return caveats.empty() ? "usable" : "usable, but " + join(caveats, "; and ");
}

}  // namespace mergewise
