// SPDX-License-Identifier: Apache-2.0
// Measures the inputs of the performance model on the real ranks and devices: the times of
// collectives, copies, compressors and layers. docs/methodology.md describes the method.
#pragma once

#include "bench/cost/wire.hpp"
#include "bench/device/device.hpp"
#include "bench/distributed/control/control_plane.hpp"
#include "bench/plan/measurement.hpp"
#include "bench/runtime/collective/communicator.hpp"
#include "bench/runtime/replay/replayer.hpp"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace mergewise {

/// The condition under which a collective is timed.
enum class CostVariant {
  kIsolated,      ///< one at a time after a barrier, while nothing else runs
  kBackToBack,    ///< several of one size in a row
  kBesideCompute  ///< back to back, while GEMMs occupy the compute stream
};
[[nodiscard]] const char* name_of(CostVariant variant);  ///< "isolated", ...
[[nodiscard]] const std::vector<std::string>& cost_variant_names();
/// Throws InputError with the valid names.
[[nodiscard]] CostVariant cost_variant_from(const std::string& name);

struct CalibrationSettings {
  /// The sizes must be positive, ascending and whole elements. For an all-gather, a size is one
  /// rank's contribution.
  std::vector<Bytes> sizes;
  DType dtype = DType::kFloat32;  ///< of the gradients that are sent, compressed or copied
  std::vector<CostVariant> variants{CostVariant::kBackToBack};
  int rounds = 3;  ///< sizes and variants are interleaved in every round, in a new random order
  /// A size whose median is well above its fastest round was disturbed, and gets up to this many
  /// more rounds. Together they take no longer than the regular ones did.
  int extra_rounds = 0;
  /// The target time for one size in one round, which sets the number of repetitions.
  Nanoseconds time_per_point_ns = 3e8;
  int max_repetitions = 20;
  /// The time limit of the whole calibration, or 0 for none. Rank 0's value applies to all ranks.
  /// At most half of it, split evenly among the variants, goes to one trial of each size; a warm-up
  /// operation for each size is extra. If that is too little, the largest sizes are left out.
  /// Expensive sizes get fewer rounds.
  Nanoseconds budget_ns = 0;
  std::uint64_t seed = 1;
  Compute* load = nullptr;  ///< the compute to overlap with; required for kBesideCompute
  /// The operation is a collective, so the smallest size runs untimed before each measurement. The
  /// functions that time collectives set this.
  bool aligns_ranks = false;
  /// Waits for that untimed collective. An emulated link on CPUs would otherwise deduct its
  /// oversleep from the timed one.
  bool awaits_alignment = false;
  /// Is called before a measurement, with a bound on its operations. It may be empty.
  std::function<void(std::size_t)> prepare{};
  std::function<bool()> stop_requested;
  /// If set, every rank calls this before each measurement. Round -1 is the initial trial of the
  /// sizes, in ascending order.
  std::function<void(Bytes bytes, CostVariant variant, int round)> observe;
};

/// Returns sizes that grow from 1 KiB by factors of 4, followed by `largest` itself. They cover the
/// buckets of a model with `largest` bytes of gradients.
[[nodiscard]] std::vector<Bytes> calibration_sizes(Bytes largest);

/// Returns the powers of two from 4 bytes, and `largest` rounded down to a multiple of 4. It adds
/// the odd sizes 3 * 4^k + 4, from 52 bytes to about a quarter of `largest`. Odd sizes are measured
/// at an address that is misaligned by one element, as a bucket may be.
[[nodiscard]] std::vector<Bytes> dense_calibration_sizes(Bytes largest);

struct MeasuredVariant {
  CostVariant variant;
  std::vector<CalibrationPoint> points;  ///< by increasing bytes; none where nothing was measured
  std::vector<Bytes> left_out{};         ///< sizes that the budget had no time for
};

/// The result of a calibration, which is the same on all ranks.
struct MeasuredCosts {
  std::vector<MeasuredVariant> variants;  ///< in the requested order
  bool stopped = false;  ///< A stop was requested, so the points may be incomplete.
};

/// Times one collective for each size and variant. A measurement is the mean of its repetitions,
/// using the maximum over the ranks. A point is the median over the rounds, or the trial if there
/// was no time for a round. Its bounds are the median's 95 % bootstrap interval, or NaN with fewer
/// than two rounds.
/// All ranks must call this with the same settings, except for `stop_requested`. Ranks outside the
/// communicator pass null pointers.
[[nodiscard]] MeasuredCosts calibrate_collective(ControlPlane& control, Device* device,
                                                 Communicator* communicator, Collective collective,
                                                 CalibrationSettings settings);

/// Times back-to-back copies on the compute stream, like those that fill a fusion buffer. The rules
/// of calibrate_collective() apply.
[[nodiscard]] MeasuredCosts calibrate_copy(ControlPlane& control, Device* device,
                                           CalibrationSettings settings);

/// A cost that does not apply to the compressor has no variants.
struct CompressorCosts {
  MeasuredCosts compress;
  MeasuredCosts decompress;
  MeasuredCosts reduce;
  MeasuredCosts rounds;

  /// Returns the costs that apply, with their keys in a profile.
  [[nodiscard]] std::vector<std::pair<std::string, const MeasuredCosts*>> parts() const;
  [[nodiscard]] bool stopped() const {
    return compress.stopped || decompress.stopped || reduce.stopped || rounds.stopped;
  }
};
enum class CompressorParts { kBoth, kDecompression };
/// Times compressing a bucket of nearly normal gradients, and decompressing the messages of `ranks`
/// ranks into their mean. Each gets half of the budget, and runs back to back on the compute
/// stream. Sizes are those of the uncompressed bucket, which is one multi-dimensional tensor. The
/// compressor's warm-up is skipped. The rules of calibrate_collective() apply.
[[nodiscard]] CompressorCosts calibrate_compressor(ControlPlane& control, Device* device,
                                                   StreamCompressor* compressor, int ranks,
                                                   CalibrationSettings settings,
                                                   CompressorParts parts = CompressorParts::kBoth);

/// Times int8 or int4 on buckets of one tensor, back to back. For a flat exchange, those are the
/// three kernels. A hierarchical one quantizes on the communication stream, so it has only
/// `decompress` and `rounds`. The rules of calibrate_collective() apply.
[[nodiscard]] CompressorCosts calibrate_two_rounds(ControlPlane& control, Device* device,
                                                   Communicator* communicator,
                                                   BlockCompressor& compressor,
                                                   const Topology& topology,
                                                   CalibrationSettings settings);

/// Times the forward pass, each forward step and each tensor's backward work without communication.
/// Returns the medians over the passes, scaled to the median pass and averaged over the ranks.
/// `passes` follow one that warms up. Without that number, they are five. Passes of 100 ms or more
/// are then only three with the first, which their median leaves out if it is slow.
/// All ranks must call this, and those that take no part pass null.
[[nodiscard]] Replayer::LayerTimes measure_layers(ControlPlane& control, Replayer* replayer,
                                                  std::optional<int> passes = std::nullopt);

}  // namespace mergewise
