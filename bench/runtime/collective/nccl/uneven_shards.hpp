// SPDX-License-Identifier: Apache-2.0
// Implements reduce-scatter and all-gather for shards of unequal length, which NCCL does not
// support. Each makes one NCCL call per rank, and launches them as one NCCL group.
#pragma once

#include "bench/core/alignment.hpp"
#include "bench/core/dtype.hpp"
#include "bench/runtime/collective/communicator.hpp"

#include <nccl.h>

#include <cstddef>

namespace mergewise {

/// Runs `calls` inside an NCCL group. Returns the first failure.
template <typename Calls>
ncclResult_t grouped(const Calls& calls) {
  if (const ncclResult_t result = ncclGroupStart(); result != ncclSuccess) return result;
  const ncclResult_t called = calls();
  const ncclResult_t ended = ncclGroupEnd();  // which cleans up after a call that failed, too
  return called != ncclSuccess ? called : ended;
}

/// Returns a rank's shard, which begins at an aligned address if the data do.
[[nodiscard]] inline Shard nccl_shard(std::size_t count, DType dtype, int rank, int ranks) {
  return shard_of(count, rank, ranks,
                  kCollectiveAlignment / static_cast<std::size_t>(size_of(dtype)));
}

/// These are the in-place reduce-scatter and all-gather, with the shards of nccl_shard(). `count`
/// must be positive.
ncclResult_t reduce_to_shards(std::byte* data, std::size_t count, DType dtype, int ranks,
                              ncclComm_t comm, cudaStream_t stream);
ncclResult_t gather_shards(std::byte* data, std::size_t count, DType dtype, int rank, int ranks,
                           ncclComm_t comm, cudaStream_t stream);

}  // namespace mergewise
