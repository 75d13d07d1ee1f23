// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/nccl/uneven_shards.hpp"

#include "bench/runtime/collective/communicator.hpp"
#include "bench/runtime/collective/nccl/nccl_type.hpp"

#include <cuda_runtime_api.h>

namespace mergewise {
namespace {

// A rank with an empty shard would not synchronize with the others, so such short data use an
// all-reduce instead.
bool has_empty(std::size_t count, DType dtype, int ranks) {
  return nccl_shard(count, dtype, ranks - 1, ranks).count == 0;
}

template <typename Call>
ncclResult_t for_each_shard(std::byte* data, std::size_t count, DType dtype, int ranks,
                            const Call& call) {
  return grouped([&] {
    ncclResult_t result = ncclSuccess;
    for (int rank = 0; rank < ranks && result == ncclSuccess; ++rank) {
      const Shard shard = nccl_shard(count, dtype, rank, ranks);
      result =
          call(data + shard.begin * static_cast<std::size_t>(size_of(dtype)), shard.count, rank);
    }
    return result;
  });
}

}  // namespace

ncclResult_t reduce_to_shards(std::byte* data, std::size_t count, DType dtype, int ranks,
                              ncclComm_t comm, cudaStream_t stream) {
  if (has_empty(count, dtype, ranks)) {
    return ncclAllReduce(data, data, count, type_of(dtype), ncclSum, comm, stream);
  }
  return for_each_shard(
      data, count, dtype, ranks, [&](std::byte* shard, std::size_t size, int root) {
        return ncclReduce(shard, shard, size, type_of(dtype), ncclSum, root, comm, stream);
      });
}

ncclResult_t gather_shards(std::byte* data, std::size_t count, DType dtype, int rank, int ranks,
                           ncclComm_t comm, cudaStream_t stream) {
  if (has_empty(count, dtype, ranks)) {
    // Each element's bits are added to the zeros of all ranks but one.
    const Shard own = nccl_shard(count, dtype, rank, ranks);
    const auto element = static_cast<std::size_t>(size_of(dtype));
    const std::size_t end = own.begin + own.count;
    const bool cleared =
        cudaMemsetAsync(data, 0, own.begin * element, stream) == cudaSuccess &&
        cudaMemsetAsync(data + end * element, 0, (count - end) * element, stream) == cudaSuccess;
    if (!cleared) return ncclUnhandledCudaError;
    // NCCL has no integers of 16 bits.
    if (dtype != DType::kFloat32)
      return ncclAllReduce(data, data, count * element, ncclUint8, ncclSum, comm, stream);
    return ncclAllReduce(data, data, count, ncclInt32, ncclSum, comm, stream);
  }
  return for_each_shard(
      data, count, dtype, ranks, [&](std::byte* shard, std::size_t size, int root) {
        return ncclBroadcast(shard, shard, size, type_of(dtype), root, comm, stream);
      });
}

}  // namespace mergewise
