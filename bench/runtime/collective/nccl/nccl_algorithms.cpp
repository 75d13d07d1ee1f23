// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/nccl/nccl_algorithms.hpp"

#include "bench/core/text.hpp"
#include "bench/runtime/collective/nccl_conf.hpp"

#include <fmt/format.h>

namespace mergewise {

RefusedHalves halves_without_algorithm(NcclWatchdog& comm, CudaDevice& device, int ranks,
                                       UnevenShards uneven_shards) {
  const std::string algorithms = nccl_setting("NCCL_ALGO").value_or("");
  if (algorithms.empty() || ranks == 1) return {};
  constexpr std::size_t kCount = 64;
  constexpr auto kPart = static_cast<Bytes>(kCount * sizeof(float));
  const auto whole = device.allocate(kPart * ranks);
  const auto part = device.allocate(kPart);
  const auto stream = device.create_stream(StreamRole::kCommunication);
  device.make_current();
  // NCCL finds this error before it launches anything, so the communicator stays usable.
  const auto refusal = [&](const char* name, const NcclWatchdog::Call& call) {
    bool refused = false;
    comm.enqueue({name, kCount, "fp32"}, *stream, [&](ncclComm_t own, cudaStream_t queue) {
      const ncclResult_t result = call(own, queue);
      refused = result == ncclInvalidUsage;
      return refused ? ncclSuccess : result;
    });
    stream->synchronize();
    return refused ? fmt::format(
                         "NCCL_ALGO={} leaves NCCL no algorithm for the {}: unset it, or "
                         "limit it to one collective, as in NCCL_ALGO=allreduce:tree",
                         excerpt(algorithms), name)
                   : "";
  };
  // Grouped shards are sent by a reduction and a broadcast for each rank.
  const bool is_grouped = uneven_shards == UnevenShards::kGrouped;
  std::byte* const all = whole->data();
  std::byte* const mine = part->data();
  return {refusal("reduce-scatter",
                  [&](ncclComm_t own, cudaStream_t queue) {
                    const ncclResult_t result =
                        ncclReduceScatter(all, mine, kCount, ncclFloat32, ncclSum, own, queue);
                    if (result != ncclSuccess || !is_grouped) return result;
                    return ncclReduce(mine, mine, kCount, ncclFloat32, ncclSum, 0, own, queue);
                  }),
          refusal("all-gather", [&](ncclComm_t own, cudaStream_t queue) {
            const ncclResult_t result = ncclAllGather(mine, all, kCount, ncclFloat32, own, queue);
            if (result != ncclSuccess || !is_grouped) return result;
            return ncclBroadcast(mine, mine, kCount, ncclFloat32, 0, own, queue);
          })};
}

}  // namespace mergewise
