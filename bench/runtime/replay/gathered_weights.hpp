// SPDX-License-Identifier: Apache-2.0
// Holds the weights that a plan gathers in another type than that of its gradients, as Megatron and
// FSDP2 do under mixed precision. Their conversion belongs to the optimizer, which is not replayed.
#pragma once

#include "bench/runtime/collective/communicator.hpp"

#include <map>
#include <memory>
#include <string>
#include <vector>

namespace mergewise {

/// Where one plan's weights lie. The shards count elements, with their padding.
struct WeightMessages {
  DType dtype = DType::kBfloat16;
  /// The all-gathers of each of the plan's buckets. Several are launched as one.
  std::vector<std::vector<Shard>> of_bucket{};
};

/// All plans of one type share a buffer. All ranks must make the same calls.
class GatheredWeights {
 public:
  /// The device and the communicator must outlive this object.
  GatheredWeights(Device& device, Communicator& communicator, std::size_t elements,
                  std::size_t tensors)
      : device_(device), communicator_(communicator), elements_(elements), tensors_(tensors) {}

  /// `counts` has the elements of each all-gather of each bucket. It allocates the buffer, if this
  /// is the first plan of its type.
  [[nodiscard]] WeightMessages prepare(DType dtype,
                                       const std::vector<std::vector<std::size_t>>& counts);
  void enqueue(const WeightMessages& messages, std::size_t bucket, Stream& stream);

  /// Gives this rank's shards known values, and clears the others. The streams must be idle.
  void fill_own_shards(const WeightMessages& messages);
  /// Throws VerificationError unless the known values of all ranks have arrived.
  void check(const WeightMessages& messages, const std::string& strategy);

 private:
  [[nodiscard]] std::byte* data_of(DType dtype, const Shard& message) const;

  Device& device_;
  Communicator& communicator_;
  std::size_t elements_;
  std::size_t tensors_;
  std::map<DType, std::unique_ptr<Buffer>> buffers_;
};

}  // namespace mergewise
