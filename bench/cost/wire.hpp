// SPDX-License-Identifier: Apache-2.0
// Computes how many bytes a rank sends for a bucket of gradients under a compressor, and which
// collective carries them.
#pragma once

#include "bench/core/compressor_spec.hpp"
#include "bench/core/units.hpp"

#include <array>
#include <cstdint>
#include <string>
#include <vector>

namespace mergewise {

enum class Collective { kAllReduce, kAllGather, kReduceScatter, kAllToAll };
inline constexpr std::array kCollectives{Collective::kAllReduce, Collective::kAllGather,
                                         Collective::kReduceScatter, Collective::kAllToAll};
/// Returns "all_reduce", "all_gather", "reduce_scatter" or "all_to_all", as a static string.
[[nodiscard]] const char* name_of(Collective collective);
/// Returns the collective with this name. Throws InputError for an unknown name, and lists the
/// valid ones.
[[nodiscard]] Collective collective_from(const std::string& name);

struct CompressorRow;

/// Describes a compressor's messages: their collective and their size per rank. "Dense" in these
/// names means uncompressed. The object is immutable, so any thread may use it. All queries take
/// O(1) time.
class WireFormat {
 public:
  /// Describes uncompressed fp32 gradients.
  WireFormat() : WireFormat(CompressorSpec{}, 4) {}
  /// `element_bytes` is the size of an uncompressed gradient element. Throws InputError for an
  /// unknown compressor, a density outside (0, 1] or an element size below 1.
  WireFormat(CompressorSpec compressor, Bytes element_bytes);

  [[nodiscard]] const CompressorSpec& spec() const { return spec_; }
  [[nodiscard]] const std::string& compressor() const { return spec_.id; }
  [[nodiscard]] Bytes element_bytes() const { return element_bytes_; }
  [[nodiscard]] bool dense() const { return dense_; }  ///< True for the compressor "none".
  /// Returns kAllReduce if the messages of all ranks can be summed. Returns kAllToAll for int8
  /// and int4, whose second round is an all-gather. Returns kAllGather for all others.
  [[nodiscard]] Collective collective() const;
  /// Returns the number of equal parts in which a bucket is sent. Each part is its own collective,
  /// and they run one after another.
  [[nodiscard]] int messages() const { return messages_; }
  /// Returns the bytes that one rank contributes for a bucket of `dense` uncompressed bytes, or 0
  /// for an empty bucket. `tensors` is the number of its nonempty tensors, since some compressors
  /// send a scale for each. `vectors` is the number of its bytes in one-dimensional tensors, which
  /// dgc can send uncompressed. docs/compressors.md has the formulas.
  [[nodiscard]] Bytes wire_bytes(Bytes dense, std::int64_t tensors, Bytes vectors = 0) const {
    return dense_ ? dense : compressed_bytes(dense, tensors, vectors);
  }

 private:
  [[nodiscard]] Bytes compressed_bytes(Bytes dense, std::int64_t tensors, Bytes vectors) const;

  CompressorSpec spec_;
  Bytes element_bytes_;
  const CompressorRow* row_;
  bool dense_;
  int messages_;
};

/// Returns the bytes that the busiest link carries per byte of a collective's input, with the best
/// algorithm. For P ranks, that is 2 (P-1)/P for an all-reduce and (P-1)/P for a reduce-scatter or
/// an all-to-all. It is P-1 for an all-gather, whose input is one rank's contribution.
[[nodiscard]] double bus_factor(Collective collective, int ranks);

/// Returns the bytes of a collective's whole buffer per byte of its input.
[[nodiscard]] constexpr Bytes buffer_factor(Collective collective, int ranks) {
  return collective == Collective::kAllGather ? ranks : 1;
}

}  // namespace mergewise
