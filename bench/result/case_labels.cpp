// SPDX-License-Identifier: Apache-2.0
#include "bench/result/case_labels.hpp"

#include "bench/core/size_list.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>

namespace mergewise {
namespace {

// PyTorch truncates a cap to whole bytes, and a config rounds it.
std::optional<double> short_mebibytes(const OptionValue& value) {
  const auto* bytes = std::get_if<std::int64_t>(&value);
  if (bytes == nullptr) return std::nullopt;
  const double rounded = std::round(1e3 * static_cast<double>(*bytes) / kMebibyte) / 1e3;
  if (std::abs(rounded * kMebibyte - static_cast<double>(*bytes)) >= 1) return std::nullopt;
  return rounded;
}

std::string option_text(const std::string& name, const OptionValue& value) {
  const auto* bytes = name.ends_with("_bytes") ? std::get_if<std::int64_t>(&value) : nullptr;
  if (bytes == nullptr || *bytes == 0) return to_string(value);
  if (const auto size = short_mebibytes(value)) return fmt::format("{}MiB", *size);
  return *bytes % 1024 == 0 ? fmt::format("{}KiB", *bytes / 1024) : to_string(value);
}

// DDP's three options for its caps become PyTorch's one argument, or none for its default.
Options as_in_pytorch(const CaseRecord& record) {
  Options options = record.options;
  if (record.strategy != "ddp" || !options.contains("cap_bytes") ||
      !options.contains("first_cap_bytes"))
    return options;
  const OptionValue cap = options.values().at("cap_bytes");
  const bool is_automatic = options.is_word("first_cap_bytes", "auto");
  std::optional<double> size = short_mebibytes(cap);
  if (options.contains("caps")) {
    const std::vector<Bytes> caps = parse_size_list(to_string(options.values().at("caps")), "caps");
    size = caps.size() == 1 ? short_mebibytes(caps.front()) : std::nullopt;
    if (size) options.erase("caps");
  } else if (is_automatic && size == 25) {
    size.reset();
  } else if (!size || !(is_automatic || options.values().at("first_cap_bytes") == cap)) {
    return options;
  }
  options.erase("cap_bytes");
  options.erase("first_cap_bytes");
  if (size) options.set("bucket_cap_mb", *size);
  return options;
}

}  // namespace

std::vector<std::string> labels_of(std::span<const CaseRecord> set) {
  std::vector<Options> shown;
  for (const CaseRecord& record : set) shown.push_back(as_in_pytorch(record));
  std::vector<std::string> labels;
  for (std::size_t i = 0; i < set.size(); ++i) {
    const auto any_namesake = [&](const auto& applies) {
      for (std::size_t other = 0; other < set.size(); ++other) {
        if (set[other].strategy == set[i].strategy && applies(other)) return true;
      }
      return false;
    };
    // A config may spell one cap in two ways, and its cases still need two labels.
    const bool is_ambiguous = any_namesake([&](std::size_t other) {
      return shown[other] == shown[i] && set[other].options != set[i].options;
    });
    const auto options_of = [&](std::size_t at) -> const Options& {
      return is_ambiguous ? set[at].options : shown[at];
    };
    labels.push_back(set[i].strategy);
    for (const auto& option : options_of(i).values()) {
      const std::string& name = option.first;
      const auto differs = [&](std::size_t other) {
        const Options& theirs = options_of(other);
        return !theirs.contains(name) || theirs.values().at(name) != option.second;
      };
      if (name == "bucket_cap_mb" || any_namesake(differs))
        labels.back() += " " + name + "=" + option_text(name, option.second);
    }
  }
  return labels;
}

std::string workload_label(const CaseRecord& record) {
  std::string label = record.workload + ", batch " + std::to_string(record.batch) +
                      requested_ratio_text(record.ratio_fit);
  if (record.ratio_fit && record.ratio_fit->of_compressed())
    label += " of " + record.ratio_fit->compressor;
  if (record.grad_dtype == DType::kFloat32) return label;
  return label + ", " + name_of(record.grad_dtype) + " gradients";
}

std::string setting_label(const CaseRecord& record) {
  std::string text = workload_label(record);
  if (!record.accelerator.empty()) text += ", on " + record.accelerator;
  text += ", " + counted(record.ranks, "rank");
  if (!record.cluster.empty()) text += ", " + record.cluster;
  if (record.gbps > 0 && !record.one_node) text += fmt::format(" at {:.6g} Gbit/s", record.gbps);
  return text;
}

std::string median_text(const Summary& summary, int digits) {
  const auto shown = [&](Nanoseconds time) { return fixed(time / 1e6, digits); };
  if (summary.count < kMinSamplesForInterval) {
    return shown(summary.median) + " (" +
           counted(static_cast<std::int64_t>(summary.count), "sample") + ")";
  }
  return shown(summary.median) + " [" + shown(summary.interval.low) + ", " +
         shown(summary.interval.high) + "]";
}

std::string requested_ratio_text(const std::optional<RatioFit>& fit) {
  return fit ? fmt::format(", comm_ratio {}", fit->requested) : "";
}

std::string actual_ratio_text(const CaseRecord& record) {
  if (!record.comm_ratio) return "";
  const auto short_number = [](double value, int digits) {
    return value < 0.1 ? fmt::format("{:.2g}", value) : fixed(value, value < 100 ? digits : 0);
  };
  std::string text = "; ratio " + short_number(*record.comm_ratio, 2);
  const RatioFit fit = record.ratio_fit.value_or(RatioFit{});
  if (fit.slowed)
    text += fmt::format(", link slowed {} times", short_number(fit.slowed->factor, 2));
  if (fit.time_scale != 1) text += ", layer times scaled by " + short_number(fit.time_scale, 2);
  return text;
}

std::string needs_remark(PlanNeeds needs) {
  if (needs == PlanNeeds::kDdp) return "";
  return needs == PlanNeeds::kOtherRuntime ? "not for DDP" : "not for DDP, no clipping";
}

std::string tuned_remark(const Options& tuned) {
  std::string text;
  for (const auto& [name, value] : tuned.values())
    text += fmt::format(" {}={}", name, to_string(value));
  return text.empty() ? "" : "tuned" + text;
}

std::vector<std::string> plan_remarks(const CaseRecord& record) {
  std::vector<std::string> remarks{needs_remark(record.needs), tuned_remark(record.tuned)};
  std::erase(remarks, "");
  return remarks;
}

std::string needs_note(PlanNeeds needs, const std::string& strategies) {
  if (needs == PlanNeeds::kDdp) return "";
  return fmt::format(
      "Not for DDP ({}): {}.\n", strategies,
      needs == PlanNeeds::kOtherRuntime
          ? "such a plan needs another runtime, which can clip by the global norm"
          : "the optimizer must update bucket by bucket, which rules out clipping by "
            "the global norm");
}

std::string search_limit_note(const std::string& strategies) {
  return fmt::format(
      "The search for the optimum reached its limit ({}), so the plan is within 1 % of the best "
      "one "
      "found, which may not be the optimum.\n",
      strategies);
}

std::string plan_notes(std::span<const CaseRecord> cases) {
  const auto strategies_with = [&](const auto& applies) {
    std::set<std::string> strategies;
    for (const CaseRecord& record : cases) {
      if (applies(record)) strategies.insert(record.strategy);
    }
    return join(std::vector(strategies.begin(), strategies.end()));
  };
  std::string text;
  for (const PlanNeeds needs : {PlanNeeds::kOtherRuntime, PlanNeeds::kNoClipping}) {
    const std::string strategies =
        strategies_with([&](const CaseRecord& record) { return record.needs == needs; });
    if (!strategies.empty()) text += needs_note(needs, strategies);
  }
  const std::string limited = strategies_with([](const CaseRecord& record) {
    return std::ranges::count(record.flags, kSearchLimitFlag) > 0;
  });
  return limited.empty() ? text : text + search_limit_note(limited);
}

std::string bound_line(std::optional<Nanoseconds> bound_ns) {
  if (!bound_ns) return "";
  return fmt::format("Bound: no schedule of uncompressed all-reduces is predicted below {}.\n",
                     *bound_ns < 1e7 ? human_time(*bound_ns) : fixed(*bound_ns / 1e6, 1) + " ms");
}

std::string bound_line(std::span<const CaseRecord> job) {
  for (const CaseRecord& record : job) {
    if (record.bound_ns && (record.ranks > 1 || record.link)) return bound_line(record.bound_ns);
  }
  return "";
}

}  // namespace mergewise
