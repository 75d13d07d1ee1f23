// SPDX-License-Identifier: Apache-2.0
// Defines the modes that a run's config selects, and the words that files and flags have for them.
#pragma once

#include <array>
#include <cstddef>
#include <string>
#include <type_traits>
#include <vector>

namespace mergewise {

enum class ComputeMode {
  kTimed,  ///< waits for each layer's time
  kGemm    ///< runs the layers' real GEMMs
};

/// The precision of real GEMMs and convolutions. CPUs have only fp32.
enum class Precision {
  kFp32,
  kTf32,
  kBf16,
  kFp16,
  kMixed  ///< bf16, fp16 or fp32, whichever the device has first. No resolved config has it.
};

/// The priorities of a GPU's streams.
enum class StreamPriority {
  kNormal,  ///< Communication has a higher one than compute.
  kHigh,    ///< Both have the highest.
  kEqual,   ///< Both have the default, as in DDP.
  kOwn      ///< like kEqual, except for the strategies whose frameworks raise the priority
};

/// How GPUs run convolutions.
enum class ConvolutionMode {
  kCudnn,  ///< through cuDNN where that is possible
  kGemm
};

/// What launches the real layers of a GPU.
enum class HostMode {
  kNone,  ///< Each layer starts as soon as the GPU can, as in a CUDA graph.
  kEager  ///< It starts no sooner than the host of eager PyTorch would have launched it.
};

enum class BufferMode {
  kSlice,  ///< Gradients are views of one flat buffer, so bucketing copies nothing.
  kCopy    ///< They are copied into a fusion buffer and back, and the copies are measured.
};

/// How a searching strategy times its candidate plans.
enum class SearchMode {
  kReplay,  ///< measures them
  kModel    ///< predicts them with the performance model
};

/// Which ranks take part in a case that needs fewer than are running.
enum class Placement {
  kSpread,  ///< takes ranks from the hosts round-robin
  kPacked,  ///< fills one host before it begins the next
};

/// Where an emulated link applies. Elsewhere, the ranks use their real network.
enum class LinkScope { kEverywhere, kOneHost, kOneGpu };

/// How sparingly NCCL uses thread blocks (CTAs).
enum class CtaPolicy {
  kDefault,
  kEfficiency,  ///< no more thread blocks than the last few percent of speed are worth
  kZero         ///< none at all, where copy engines can do it
};

/// How to handle shards of unequal length, which NCCL's reduce-scatter and all-gather do not
/// support.
enum class UnevenShards {
  kInPlace,  ///< The caller pads its data to sharding_multiple(). Other counts are grouped.
  kGrouped,  ///< a reduction to, or broadcast from, each rank, launched as one
  kPadded    ///< a copy to a buffer with equal, padded shards, and back
};

/// How NCCL sends a bucket.
enum class MergeMode {
  kBuffer,    ///< as one collective on one buffer
  kGroupCall  ///< as one collective for each tensor, all launched in one group call
};

/// The NVTX ranges that profilers get.
enum class RangeLevel {
  kOff,
  kBuckets,  ///< iterations, passes, and the stages of each bucket
  kLayers    ///< each layer's backward work too
};

/// These return the words of all values, in the order of the enum. Results store them.
constexpr auto mode_words(ComputeMode) { return std::array{"timed", "gemm"}; }
constexpr auto mode_words(Precision) { return std::array{"fp32", "tf32", "bf16", "fp16", "mixed"}; }
constexpr auto mode_words(StreamPriority) { return std::array{"normal", "high", "equal", "own"}; }
constexpr auto mode_words(ConvolutionMode) { return std::array{"cudnn", "gemm"}; }
constexpr auto mode_words(HostMode) { return std::array{"none", "eager"}; }
constexpr auto mode_words(BufferMode) { return std::array{"slice", "copy"}; }
constexpr auto mode_words(SearchMode) { return std::array{"replay", "model"}; }
constexpr auto mode_words(Placement) { return std::array{"spread", "packed"}; }
constexpr auto mode_words(CtaPolicy) { return std::array{"default", "efficiency", "zero"}; }
constexpr auto mode_words(UnevenShards) { return std::array{"in_place", "grouped", "padded"}; }
constexpr auto mode_words(MergeMode) { return std::array{"buffer", "group_call"}; }
constexpr auto mode_words(RangeLevel) { return std::array{"off", "groups", "layers"}; }

template <typename Mode>
concept RunMode = std::is_enum_v<Mode> && requires(Mode mode) { mode_words(mode); };

/// Returns the mode's word, as a string with static lifetime.
template <RunMode Mode>
[[nodiscard]] constexpr const char* name_of(Mode mode) {
  return mode_words(mode).at(static_cast<std::size_t>(mode));
}

template <RunMode Mode>
[[nodiscard]] std::vector<std::string> mode_names() {
  const auto words = mode_words(Mode{});
  return {words.begin(), words.end()};
}

}  // namespace mergewise
