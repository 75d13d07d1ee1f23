// SPDX-License-Identifier: Apache-2.0
#include "kernels/compute/operand_places.hpp"

#include "bench/core/error.hpp"

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

// Sizes saturate at this value. It exceeds any machine's memory, yet a sum of several such sizes in
// bytes does not overflow.
constexpr std::int64_t kSaturatedElements = std::int64_t{1} << 56;

std::int64_t saturated(std::int64_t each, std::int64_t count = 1) {
  const bool is_too_large = each > kSaturatedElements / std::max<std::int64_t>(count, 1);
  return is_too_large ? kSaturatedElements : each * count;
}

Bytes aligned_operand(Bytes bytes) {
  return (bytes + kOperandAlignment - 1) / kOperandAlignment * kOperandAlignment;
}

enum class Locality { kWarm, kCold };

struct OperandNeed {
  std::int64_t* begin = nullptr;  // receives the offset
  Bytes element_bytes = 0;
  Bytes touched = 0;  // what the pass is expected to read or write
  Bytes room = 0;     // what it may read or write, if cuDNN leaves it to a GEMM
};

// Lays out one buffer: the warm operands at its start, and then the ring.
class BufferLayout {
 public:
  explicit BufferLayout(Bytes cache_bytes) : ring_(aligned_operand(kCachesPerRing * cache_bytes)) {}

  // The operands of one call must lie apart.
  void begin_call() { warm_end_ = 0; }

  void add(const OperandNeed& operand, Locality locality) {
    if (operand.room == 0) return;
    layer_bytes_ = std::max(layer_bytes_, operand.room);
    if (locality == Locality::kCold) return cold_.push_back(operand);
    if (operand.begin != nullptr) *operand.begin = warm_end_ / operand.element_bytes;
    warm_end_ += aligned_operand(operand.room);
    warm_bytes_ = std::max(warm_bytes_, warm_end_);
  }

  // Returns the size of the largest operand since the last call.
  Bytes take_largest() { return std::exchange(layer_bytes_, 0); }

  // Places the cold operands, and returns the buffer's size. A step makes whole laps of one length,
  // so that its first operands are as cold after its last ones as any others. An operand that
  // begins near the end of a lap reaches beyond it.
  Bytes finish() {
    Bytes total = 0;
    for (const OperandNeed& operand : cold_) total += advance(operand);
    if (total == 0) return warm_bytes_;
    const Bytes laps = (total + ring_ - 1) / ring_;
    const Bytes lap = aligned_operand((total + laps - 1) / laps);
    Bytes size = warm_bytes_;
    Bytes position = 0;
    for (const OperandNeed& operand : cold_) {
      *operand.begin = (warm_bytes_ + position) / operand.element_bytes;
      size = std::max(size, warm_bytes_ + position + operand.room);
      position = (position + advance(operand)) % lap;
    }
    return size;
  }

 private:
  // An operand as large as the ring has evicted everything.
  [[nodiscard]] Bytes advance(const OperandNeed& operand) const {
    return std::min(aligned_operand(operand.touched), ring_);
  }

  Bytes ring_;
  Bytes warm_end_ = 0;
  Bytes warm_bytes_ = 0;
  Bytes layer_bytes_ = 0;
  std::vector<OperandNeed> cold_;
};

class OperandPlacer {
 public:
  explicit OperandPlacer(const OperandMemory& memory)
      : memory_(memory), inputs_(memory.cache_bytes), outputs_(memory.cache_bytes) {}

  // Both return the bytes of the largest operand that the pass reads, plus the largest that it
  // writes. A forward pass saves its output, and a backward pass only hands it to the next layer.
  Bytes add_forward(GemmPass& pass, const LayerWork& work) {
    return add(pass, work, Locality::kCold);
  }
  Bytes add_backward(GemmPass& pass, const LayerWork& work) {
    return add(pass, work, Locality::kWarm);
  }

  void finish(GemmPlan& plan) {
    plan.input_floats = (inputs_.finish() + 3) / 4;
    plan.output_floats = (outputs_.finish() + 3) / 4;
  }

 private:
  Bytes add(GemmPass& pass, const LayerWork& work, Locality of_swept_output) {
    for (GemmCall& call : pass.gemms) add_gemm(call, work, &call == &pass.gemms.back());
    add_lookup(pass.lookup);
    add_sweep(pass.sweep, of_swept_output);
    return inputs_.take_largest() + outputs_.take_largest();
  }

  void begin_call() {
    inputs_.begin_call();
    outputs_.begin_call();
  }

  static OperandNeed need_of(std::int64_t* begin, std::int64_t elements, DType dtype) {
    const Bytes bytes = saturated(elements) * size_of(dtype);
    return {.begin = begin, .element_bytes = size_of(dtype), .touched = bytes, .room = bytes};
  }

  // cuDNN uses a convolution's whole tensor, which can be smaller or larger than the GEMM's matrix.
  [[nodiscard]] OperandNeed with_tensor(OperandNeed matrix, std::int64_t elements) const {
    matrix.touched = saturated(elements) * size_of(memory_.stored);
    matrix.room = std::max(matrix.room, matrix.touched);
    return matrix;
  }

  void add_gemm(GemmCall& call, const LayerWork& work, bool is_last) {
    const DType dtype = memory_.stored;
    OperandNeed x = need_of(&call.x_begin, saturated(call.x_floats(), call.stored()), dtype);
    OperandNeed w = need_of(&call.w_begin, saturated(call.w_floats(), call.stored()), dtype);
    OperandNeed y = need_of(&call.y_begin, saturated(call.y_floats(), call.stored()), dtype);
    if (memory_.cudnn && work.convolution) {
      const Convolution& shape = *work.convolution;
      x = with_tensor(x, work.transposed ? shape.outputs() : shape.inputs());
      w = with_tensor(w, shape.weights());
      y = with_tensor(y, work.transposed ? shape.inputs() : shape.outputs());
    }
    // In attention, W is an activation too, and only the last product is a layer's output.
    const bool is_attention = work.kind == LayerKind::kAttention;
    const Locality of_weights = is_attention ? Locality::kWarm : Locality::kCold;
    begin_call();
    switch (call.role) {
      case GemmRole::kForward:
        inputs_.add(x, Locality::kWarm);
        inputs_.add(w, of_weights);
        return outputs_.add(y, is_last ? Locality::kCold : of_weights);
      case GemmRole::kInputGradient:
        inputs_.add(y, Locality::kWarm);
        inputs_.add(w, Locality::kCold);
        return outputs_.add(x, Locality::kWarm);
      case GemmRole::kWeightGradient:
        inputs_.add(y, Locality::kWarm);
        inputs_.add(x, Locality::kCold);
        return outputs_.add(w, of_weights);
    }
  }

  void add_lookup(TableLookup& lookup) {
    const std::int64_t table = saturated(lookup.width, lookup.rows);
    const std::int64_t rows = saturated(lookup.width, lookup.positions);
    begin_call();
    if (lookup.scatter) {
      inputs_.add(need_of(&lookup.read_begin, rows, DType::kFloat32), Locality::kWarm);
      outputs_.add(need_of(&lookup.written_begin, table, DType::kFloat32), Locality::kCold);
      return;
    }
    OperandNeed gathered = need_of(&lookup.read_begin, table, DType::kFloat32);
    gathered.touched = std::min(table, rows) * size_of(DType::kFloat32);
    inputs_.add(gathered, Locality::kCold);
    outputs_.add(need_of(&lookup.written_begin, rows, DType::kFloat32), Locality::kCold);
  }

  void add_sweep(MemorySweep& sweep, Locality of_output) {
    const DType dtype = memory_.stored;
    begin_call();
    inputs_.add(need_of(nullptr, sweep.read_period - sweep.saved_floats, dtype), Locality::kWarm);
    inputs_.add(need_of(&sweep.saved_begin, sweep.saved_floats, dtype), Locality::kCold);
    outputs_.add(need_of(&sweep.written_begin, sweep.written_period, dtype), of_output);
  }

  const OperandMemory& memory_;
  BufferLayout inputs_;
  BufferLayout outputs_;
};

}  // namespace

void place_operands(GemmPlan& plan, const std::vector<LayerWork>& layers,
                    const OperandMemory& memory) {
  MERGEWISE_CHECK(memory.cache_bytes > 0, "the device has a cache");
  OperandPlacer placer(memory);
  Bytes largest = 0;
  const auto count = [&](Bytes bytes, const LayerWork& work) {
    if (bytes <= largest) return;
    largest = bytes;
    plan.largest_layer = work.layer;
  };
  for (std::size_t i = 0; i < layers.size(); ++i)
    count(placer.add_forward(plan.forward[i], layers[i]), layers[i]);
  for (std::size_t i = layers.size(); i-- > 0;)
    count(placer.add_backward(plan.backward[i], layers[i]), layers[i]);
  placer.finish(plan);
}

}  // namespace mergewise
