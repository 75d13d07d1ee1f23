// SPDX-License-Identifier: Apache-2.0
#include "workloads/torch_trace_notes.hpp"

#include "workloads/torch_trace_origins.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string_view>

namespace mergewise::detail {
namespace {

constexpr std::string_view kCompiled = "CompiledFunction";

void note_wrappers(const TraceEvents& events, const TracePass& pass,
                   std::vector<std::string>& notes) {
  const auto origins = gradient_origins(events, pass);
  const auto made_by = [&](std::string_view function) {
    return std::count_if(origins.begin(), origins.end(), [&](const GradientOrigin& origin) {
      return origin.producer != nullptr && events.name_of(*origin.producer).starts_with(function);
    });
  };
  const auto shapes = shapes_of(events, pass);
  const bool flat = std::all_of(shapes.begin(), shapes.end(),
                                [](const TraceShape& shape) { return shape.size() == 1; });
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

}  // namespace

void note_recording(const TraceEvents& events, const TracePass& pass,
                    std::vector<std::string>& notes) {
  note_wrappers(events, pass, notes);
  if (events.first_mended_line > 0) {
    notes.push_back(fmt::format(
        "quotes, bytes or values that PyTorch wrote wrongly were passed over, first in line {}",
        events.first_mended_line));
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
  if (!others.empty()) {
    notes.push_back(fmt::format("gradients of type {} are replayed as fp32, 4 bytes an element",
                                fmt::join(others, ", ")));
  }
}

}  // namespace mergewise::detail
