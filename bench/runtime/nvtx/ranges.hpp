// SPDX-License-Identifier: Apache-2.0
// Shows iterations, passes, buckets and layers in profilers, as NVTX ranges of the domain
// "mergewise". It works for both CPU and GPU streams.
#pragma once

#include "bench/core/run_modes.hpp"
#include "bench/core/units.hpp"
#include "bench/device/device.hpp"

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

namespace mergewise {

/// Throws UnsupportedError if ranges are requested from a build without NVTX.
void check_ranges_built_in(RangeLevel level);

/// Returns whether `nsys` has started this process.
[[nodiscard]] bool is_under_nsight_systems();

enum class RangeKind {
  kIteration,
  kForward,
  kBackward,  ///< of a bucket's tensors, or of all tensors
  kLayer,     ///< a tensor's backward work
  kCompress,
  kCollective,
  kDecompress,
  kUpdate  ///< the compute stream's work on a bucket that has arrived
};

/// The parts of a range's name, such as "collective, group 3 of mg_wfbp, 4000 bytes, rank 0". The
/// byte count is also the range's payload.
struct RangeLabel {
  RangeKind kind;
  std::string_view plan;               ///< the name of the plan's strategy
  std::optional<std::size_t> index{};  ///< of the bucket, or of the tensor in ready order
  Bytes bytes = 0;                     ///< of its gradients
  /// A static string that replaces the name of the kind, for a part of a collective.
  std::string_view stage{};
};

/// Covers the work that is enqueued on a stream while this object lives. The ranges of one stream
/// must be nested.
class Range {
 public:
  Range() = default;  ///< none
  explicit Range(Stream& stream) : stream_(&stream) {}
  ~Range() {
    if (stream_ != nullptr) close();
  }
  Range(const Range&) = delete;
  Range& operator=(const Range&) = delete;

 private:
  void close();

  Stream* stream_ = nullptr;
};

/// Covers a block of iterations on the thread that enqueues it and waits for it.
class BlockRange {
 public:
  explicit BlockRange(void* name);  ///< none if the name is null
  ~BlockRange();
  BlockRange(const BlockRange&) = delete;
  BlockRange& operator=(const BlockRange&) = delete;

 private:
  bool open_;
};

/// Opens the ranges of one rank. On a CPU stream, a range surrounds the work itself, on the
/// stream's thread. On a GPU stream it surrounds the enqueueing, which profilers correlate with the
/// kernels. Only one thread may use it. It allocates only when it sees a new label.
class Ranges {
 public:
  Ranges() = default;  ///< off
  Ranges(RangeLevel level, int rank) : level_(level), rank_(rank) {}

  /// Sets the name of later blocks, such as "resnet50, batch 32, ddp, int8, warm-up".
  /// Their iterations get no range of open_step() until name_steps() is called.
  void name_blocks(const std::string& text);
  /// Marks the later iterations as the timed steps of a case, such as "resnet50, batch 32, ddp,
  /// int8". All ranks use one name, so that a profiler's summary has one row for the case.
  void name_steps(const std::string& of_case);
  [[nodiscard]] Range open_step(Stream& stream) const;
  [[nodiscard]] BlockRange open_block() const { return BlockRange(block_name_); }

  /// Opens a range, or returns an empty one if the level excludes this kind.
  [[nodiscard]] Range open(Stream& stream, const RangeLabel& label) {
    const RangeLevel needed =
        label.kind == RangeKind::kLayer ? RangeLevel::kLayers : RangeLevel::kBuckets;
    return level_ < needed ? Range() : open_shown(stream, label);
  }

 private:
  using Key = std::tuple<RangeKind, std::optional<std::size_t>, Bytes, std::string_view>;

  [[nodiscard]] Range open_shown(Stream& stream, const RangeLabel& label);
  [[nodiscard]] void* name_of(const RangeLabel& label);
  [[nodiscard]] void* name_of(const std::string& text);

  RangeLevel level_ = RangeLevel::kOff;
  int rank_ = 0;
  void* block_name_ = nullptr;
  void* step_name_ = nullptr;
  std::map<std::string, void*> plain_names_;
  std::map<std::string, std::map<Key, void*>, std::less<>> names_;  // NVTX handles, by plan
};

}  // namespace mergewise
