// SPDX-License-Identifier: Apache-2.0
#include "bench/tools/traces/reader/notes.hpp"

#include "bench/core/median.hpp"
#include "bench/core/text.hpp"
#include "bench/tools/traces/reader/busy_time.hpp"
#include "bench/tools/traces/reader/origins.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <numeric>
#include <set>
#include <string_view>

namespace mergewise::detail {
namespace {

constexpr std::string_view kCompiled = "CompiledFunction";
constexpr double kWidestSpread = 0.25;  // of the median
constexpr double kMaxShareOfPass = 0.5;

void note_wrappers(const TraceEvents& events, const TracePass& pass,
                   std::vector<std::string>& notes) {
  const auto origins = gradient_origins(events, pass);
  const auto made_by = [&](std::string_view function) {
    return std::ranges::count_if(origins, [&](const GradientOrigin& origin) {
      return origin.producer != nullptr && events.name_of(*origin.producer).starts_with(function);
    });
  };
  const auto shapes = shapes_of(events, pass);
  const bool flat =
      std::ranges::all_of(shapes, [](const TraceShape& shape) { return shape.size() == 1; });
  if (flat && made_by("Split") > 0) {
    notes.emplace_back(
        "its tensors are flat parameters, in which FSDP has merged the model's own already: record "
        "the model without FSDP to plan for those");
  } else if (events.fsdp) {
    notes.emplace_back(
        "it was recorded under FSDP, whose gathering of parameters is in the times: record the "
        "model without FSDP");
  }
  if (const auto compiled = made_by(kCompiled); compiled > 0) {
    notes.push_back(
        fmt::format("{} of {} gradients come out of graphs of torch.compile, and are ready only "
                    "when their whole graph has run",
                    compiled, origins.size()));
  }
}

/// The forward or the backward passes of all iterations.
struct PassSeries {
  std::string_view name;
  std::vector<Nanoseconds> times;
  std::vector<PassLoad> loads;
};

std::array<PassSeries, 2> series_of(const std::vector<PassTimes>& passes) {
  PassSeries forward{"forward", {}, {}};
  PassSeries backward{"backward", {}, {}};
  for (const PassTimes& pass : passes) {
    forward.times.push_back(pass.forward);
    forward.loads.push_back(pass.forward_load);
    backward.times.push_back(pass.backward());
    backward.loads.push_back(pass.backward_load);
  }
  return {forward, backward};
}

std::string range_text(const PassSeries& series) {
  const auto [least, most] = std::ranges::minmax_element(series.times);
  return fmt::format("{} {} to {}", series.name, human_time(*least), human_time(*most));
}

bool is_unsteady(const PassSeries& series) {
  const auto [least, most] = std::ranges::minmax_element(series.times);
  return *most - *least > kWidestSpread * median(series.times);
}

/// Looks at the slowest iteration that is still part of the median.
void note_long_event(const TraceEvents& events, const PassSeries& series,
                     std::vector<std::string>& notes) {
  std::vector<std::size_t> order(series.times.size());
  std::ranges::iota(order, std::size_t{0});
  std::ranges::sort(
      order, [&](std::size_t a, std::size_t b) { return series.times[a] < series.times[b]; });
  const std::size_t middle = order[order.size() / 2];
  const PassLoad& load = series.loads[middle];
  const std::string name =
      load.longest_op != nullptr ? events.name_of(*load.longest_op) : "a kernel or copy";
  if (load.longest <= kMaxShareOfPass * series.times[middle] || name.starts_with(kCompiled)) return;
  notes.push_back(
      fmt::format("one event is {} % of the {} pass of iteration {} ({}, {}): unless it always "
                  "takes so long, record later steps",
                  static_cast<int>(std::min(100.0, 100 * load.longest / series.times[middle])),
                  series.name, middle + 1, excerpt(name), human_time(load.longest)));
}

void note_idle_device(const PassSeries& series, std::vector<std::string>& notes) {
  std::vector<double> idle;
  std::vector<double> missing;
  for (std::size_t i = 0; i < series.times.size(); ++i) {
    idle.push_back(series.times[i] > 0 ? 1 - series.loads[i].busy / series.times[i] : 0);
    missing.push_back(series.times[i] > 0 ? series.loads[i].missing / series.times[i] : 0);
  }
  if (median(missing) >= kMissingKernelsThreshold) {
    notes.push_back(fmt::format(
        "kernels are missing, as happens with CUDA graphs: for {:.0f} % of the {} pass work is "
        "launched and the trace shows nothing running; that time is counted as compute",
        100 * median(missing), series.name));
    return;
  }
  if (median(idle) <= kMaxShareOfPass) return;
  notes.push_back(
      fmt::format("the device was idle for {:.0f} % of the {} pass: the time is mostly waiting, as "
                  "for a host that the profiler slows down",
                  100 * median(idle), series.name));
}

}  // namespace

DType grad_dtype_of(const TraceEvents& events, const TracePass& pass) {
  std::set<std::string> types;
  for (const TraceOp* gradient : pass.gradients) types.insert(events.names[gradient->type]);
  types.erase("");
  if (types.size() != 1) return DType::kFloat32;
  if (types.contains("c10::BFloat16")) return DType::kBfloat16;
  return types.contains("c10::Half") ? DType::kFloat16 : DType::kFloat32;
}

void note_recording(const TraceEvents& events, const TracePass& pass,
                    std::vector<std::string>& notes) {
  note_wrappers(events, pass, notes);
  if (events.sizes_from_copies) {
    notes.emplace_back(
        "it has no shapes, so the tensors are flat, with the sizes of DDP's copies out of its "
        "buckets, taken as fp32: record it with record_shapes=True for their shapes");
  }
  if (events.first_repaired_line > 0) {
    notes.push_back(fmt::format(
        "quotes, bytes or values that PyTorch wrote wrongly were passed over, first in line {}",
        events.first_repaired_line));
  }
  if (events.collectives) {
    notes.emplace_back(
        "ranks communicated while it was recorded (NCCL, Gloo or torch.distributed): left out, but "
        "the times include its interference");
  }
  std::set<std::string> others;
  for (const TraceOp* gradient : pass.gradients) {
    const std::string& type = events.names[gradient->type];
    if (!type.empty() && type != "float") others.insert(type);
  }
  if (!others.empty() && grad_dtype_of(events, pass) == DType::kFloat32) {
    notes.push_back(fmt::format("gradients of type {} are replayed as fp32, 4 bytes an element",
                                fmt::join(others, ", ")));
  }
}

void note_times(const TraceEvents& events, const std::vector<PassTimes>& passes,
                std::vector<std::string>& notes) {
  if (passes.size() == 1) {
    notes.emplace_back(
        "one iteration does not show whether its times are typical: record several, with "
        "schedule(wait=1, warmup=2, active=5)");
  }
  std::vector<std::string> unsteady;
  for (const PassSeries& series : series_of(passes)) {
    if (is_unsteady(series)) unsteady.push_back(range_text(series));
    note_long_event(events, series, notes);
    if (passes.front().on_device) note_idle_device(series, notes);
  }
  if (unsteady.empty()) return;
  notes.push_back(
      fmt::format("the iterations differ ({}): record more steps, after a longer warm-up and on a "
                  "quiet machine",
                  join(unsteady)));
}

std::string median_with_spread(const std::vector<PassTimes>& passes) {
  if (passes.size() == 1) return "median of 1 iteration";
  const auto [forward, backward] = series_of(passes);
  return fmt::format("median of {} iterations ({}, {})", passes.size(), range_text(forward),
                     range_text(backward));
}

}  // namespace mergewise::detail
