// SPDX-License-Identifier: Apache-2.0
// Describes the work of the compute mode `gemm` as plain data. Each layer becomes BLAS calls, an
// embedding lookup or a memory sweep, on operands in one input and one output buffer.
#pragma once

#include "bench/core/units.hpp"
#include "bench/device/host/host_memory.hpp"
#include "workloads/layer_work.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace mergewise {

/// The three GEMMs of a layer whose forward pass is Y [m x n] = X [m x k] W^T. W is [n x k], as
/// PyTorch stores weights. In attention, both X and W are activations.
enum class GemmRole {
  kForward,        ///< Y = X W^T
  kInputGradient,  ///< dX = dY W
  kWeightGradient  ///< dW = dY^T X
};

/// A matrix of a BLAS call, row-major and dense.
struct Operand {
  std::int64_t begin = 0;   ///< the offset in its buffer
  std::int64_t step = 0;    ///< the stride between the matrices of a batch
  int row_floats = 0;       ///< the length of a stored row (BLAS's leading dimension)
  bool transposed = false;  ///< whether it is stored transposed
};

/// C [rows x columns] = A [rows x inner] B [inner x columns]. A and B are read from the inputs, C
/// is written to the outputs.
struct BlasCall {
  int rows = 0;
  int columns = 0;
  int inner = 0;
  Operand a;
  Operand b;
  Operand c;
  bool accumulate = false;  ///< C += A B
};

/// A batch of `count` GEMMs of row-major fp32 matrices. They run in blocks of rows, like the
/// implicit GEMM of a convolution. Only `block_rows` rows of X (or dX) are stored, which is about
/// the size of the layer's activations. Every block reuses them, as the windows of a convolution
/// do.
struct GemmCall {
  GemmRole role = GemmRole::kForward;
  int m = 0;
  int n = 0;
  int k = 0;
  int block_rows = 0;      ///< 1..m; one call of BLAS for each block
  std::int64_t count = 1;  ///< a convolution's groups, each with its own X, W and Y
  /// The matrices of a batch are consecutive, from these offsets on. The matrix that the role
  /// writes is in the outputs, and the other two are in the inputs.
  std::int64_t x_begin = 0;
  std::int64_t w_begin = 0;
  std::int64_t y_begin = 0;
  /// If this is positive, only that many GEMMs of the batch have matrices, which the others reuse.
  std::int64_t reused = 0;

  [[nodiscard]] std::int64_t stored() const { return reused > 0 ? reused : count; }
  [[nodiscard]] double flops() const;  ///< 2 m n k count
  /// Returns the call for the block that begins at `row`, a multiple of block_rows below m.
  [[nodiscard]] BlasCall block(std::int64_t row) const;
  [[nodiscard]] std::int64_t x_floats() const {
    return std::int64_t{block_rows} * k;
  }  ///< per GEMM
  [[nodiscard]] std::int64_t w_floats() const { return std::int64_t{n} * k; }
  [[nodiscard]] std::int64_t y_floats() const { return std::int64_t{m} * n; }
};

/// An embedding lookup. It accesses pseudo-random rows of a table, the same ones in every pass.
struct TableLookup {
  std::int64_t rows = 0;       ///< of the table
  std::int64_t width = 0;      ///< floats in a row
  std::int64_t positions = 0;  ///< rows that are looked up; 0: no look-up
  bool scatter = false;  ///< If true, rows are added to a zeroed table of gradients. Otherwise they
                         ///< are gathered.
  std::int64_t read_begin = 0;  ///< the offset in the inputs
  std::int64_t written_begin = 0;
};

/// A memory-bound layer. It reads `floats` floats and writes as many. It wraps around after each
/// period, which is the size of the layer's activations.
struct MemorySweep {
  std::int64_t floats = 0;
  std::int64_t read_period = 0;     ///< 1..floats
  std::int64_t written_period = 0;  ///< 1..floats
  /// A read period starts with this many floats of saved activations, which lie at `saved_begin`.
  /// Its other floats lie at the start of the inputs.
  std::int64_t saved_floats = 0;
  std::int64_t saved_begin = 0;
  std::int64_t written_begin = 0;
};

/// The forward or backward work of one layer: GEMMs, a lookup or a sweep. On a GPU, a sweep may
/// follow GEMMs.
struct GemmPass {
  std::string layer;  ///< its name
  std::vector<GemmCall> gemms;
  TableLookup lookup;
  MemorySweep sweep;
  [[nodiscard]] bool empty() const {
    return gemms.empty() && lookup.positions == 0 && sweep.floats == 0;
  }
  [[nodiscard]] double flops() const;
};

struct GemmPlan {
  std::vector<GemmPass> forward;  ///< by layer
  std::vector<GemmPass> backward;
  std::int64_t input_floats = 0;  ///< the size of the buffer
  std::int64_t output_floats = 0;
  std::string largest_layer;  ///< the layer that needs the most memory
  Bytes workspace = 0;        ///< for cuDNN
  [[nodiscard]] Bytes memory() const;
};

/// A block of a convolution has at least this many rows, even if there are fewer activations. With
/// fewer rows, a CPU spends more time reading the weight than computing.
inline constexpr std::int64_t kMinHostRows = 256;
/// On a GPU, a block with fewer rows leaves SMs idle. A block of this size may exceed the L2
/// cache, which makes such a convolution slower than cuDNN's.
inline constexpr std::int64_t kMinGpuRows = 16384;

/// Returns the passes of the layers, with the FLOPs that each LayerWork specifies, but without any
/// offset or buffer size. A layer reads its inputs, its weight and the gradient of its outputs. It
/// writes its outputs, or the gradients of its inputs and weight. GEMMs with a dimension of 0 are
/// left out. Throws UnsupportedError with the layer's name if a GEMM exceeds BLAS's 32-bit
/// dimensions.
[[nodiscard]] GemmPlan unplaced_plan(const std::vector<LayerWork>& layers, std::int64_t min_rows);

/// Plans the replay on a CPU whose last-level cache has `cache_bytes`. Throws like unplaced_plan().
[[nodiscard]] GemmPlan make_gemm_plan(const std::vector<LayerWork>& layers,
                                      std::int64_t min_rows = kMinHostRows,
                                      Bytes cache_bytes = last_level_cache());

}  // namespace mergewise
