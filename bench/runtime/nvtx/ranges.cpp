// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/nvtx/ranges.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/device/host/host_device.hpp"
#include "bench/runtime/nvtx/nvtx.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <string_view>
#include <vector>

namespace mergewise {
namespace {

const char* text_of(RangeKind kind) {
  switch (kind) {
    case RangeKind::kIteration:
      return "iteration";
    case RangeKind::kForward:
      return "forward";
    case RangeKind::kBackward:
    case RangeKind::kLayer:
      return "backward";
    case RangeKind::kCompress:
      return "compress";
    case RangeKind::kCollective:
      return "collective";
    case RangeKind::kDecompress:
      return "decompress";
    case RangeKind::kUpdate:
      return "update";
  }
  return "";
}

std::string text_of(const RangeLabel& label, int rank) {
  if (!label.index) return fmt::format("{} of {}, rank {}", text_of(label.kind), label.plan, rank);
  return fmt::format("{}, {} {} of {}, {} bytes, rank {}",
                     label.stage.empty() ? text_of(label.kind) : label.stage,
                     label.kind == RangeKind::kLayer ? "tensor" : "group", *label.index, label.plan,
                     label.bytes, rank);
}

// A host stream works on a thread of its own, and that is where a profiler must find the range.
void run_in_order(Stream& stream, HostTask task) {
  if (auto* host = dynamic_cast<HostStream*>(&stream)) {
    host->enqueue(task);
  } else {
    task();
  }
}

}  // namespace

bool is_under_nsight_systems() {
  // The second variable names the library that records the ranges.
  const char* const library = std::getenv("NVTX_INJECTION64_PATH");
  const bool has_its_library =
      library != nullptr && std::string_view(library).ends_with("libToolsInjection64.so");
  return std::getenv("NSYS_PROFILING_SESSION_ID") != nullptr || has_its_library;
}

void check_ranges_built_in(RangeLevel level) {
  if (level != RangeLevel::kOff && !nvtx::built_in()) {
    throw UnsupportedError(fmt::format(
        "NVTX ranges ({}) were asked for, but this program was built without NVTX: build it after "
        "ci/setup.sh, which installs nvtx3/nvToolsExt.h, or leave them off",
        name_of(level)));
  }
}

void Range::close() {
  run_in_order(*stream_, [] { nvtx::pop(); });
}

Range Ranges::open_shown(Stream& stream, const RangeLabel& label) {
  const auto category = label.kind == RangeKind::kCollective ? nvtx::Category::kCommunication
                                                             : nvtx::Category::kCompute;
  run_in_order(stream, [name = name_of(label), category, bytes = label.bytes] {
    nvtx::push(name, category, bytes);
  });
  return Range(stream);
}

void* Ranges::name_of(const RangeLabel& label) {
  auto plan = names_.find(label.plan);
  if (plan == names_.end()) plan = names_.try_emplace(std::string(label.plan)).first;
  void*& name = plan->second[{label.kind, label.index, label.bytes, label.stage}];
  if (name == nullptr) name = nvtx::register_name(text_of(label, rank_));
  return name;
}

BlockRange::BlockRange(void* name) : open_(name != nullptr) {
  if (open_) nvtx::push(name, nvtx::Category::kCompute, 0);
}

BlockRange::~BlockRange() {
  if (open_) nvtx::pop();
}

void* Ranges::name_of(const std::string& text) {
  if (level_ == RangeLevel::kOff) return nullptr;
  void*& name = plain_names_[text];
  if (name == nullptr) name = nvtx::register_name(text);
  return name;
}

void Ranges::name_blocks(const std::string& text) {
  block_name_ = name_of(text);
  step_name_ = nullptr;
}

void Ranges::name_steps(const std::string& of_case) { step_name_ = name_of("step of " + of_case); }

Range Ranges::open_step(Stream& stream) const {
  if (step_name_ == nullptr) return {};
  run_in_order(stream, [name = step_name_] { nvtx::push(name, nvtx::Category::kCompute, 0); });
  return Range(stream);
}

}  // namespace mergewise
