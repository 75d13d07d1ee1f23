// SPDX-License-Identifier: Apache-2.0
// Makes wrong and unusual calls of NCCL on one rank, and prints each one's code. It is built once
// with the mock and once with the real library, whose outputs must be equal.
#include "bench/runtime/collective/nccl/nccl_compat.hpp"

#ifdef MERGEWISE_REAL_NCCL
#include "tests/emulation/hollow/entries.hpp"
#else
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"
#endif

#include <nccl.h>

#include <array>
#include <cstdio>
#include <functional>
#include <utility>
#include <vector>

namespace {

using mergewise::NcclConfig;

struct Rank {
  ncclComm_t comm = nullptr;
  cudaStream_t stream = nullptr;
  void* memory = nullptr;

  ncclResult_t all_reduce(std::size_t count = 8, int type = ncclFloat32, int op = ncclSum) const {
    return ncclAllReduce(memory, memory, count, static_cast<ncclDataType_t>(type),
                         static_cast<ncclRedOp_t>(op), comm, stream);
  }
  ncclResult_t exchange(ncclDataType_t type, int peer) const {
    (void)ncclGroupStart();
    (void)ncclSend(memory, 8, type, peer, comm, stream);
    (void)ncclRecv(static_cast<char*>(memory) + 64, 8, type, peer, comm, stream);
    return ncclGroupEnd();
  }
};
using Calls = std::vector<std::pair<const char*, std::function<ncclResult_t(Rank)>>>;

ncclResult_t connect(ncclComm_t* comm, NcclConfig config = {}, int ranks = 1, int rank = 0) {
  ncclUniqueId id{};
  (void)ncclGetUniqueId(&id);
  return ncclCommInitRankConfig(comm, ranks, id, rank, reinterpret_cast<ncclConfig_t*>(&config));
}

Calls calls_that_connect() {
  const auto with = [](const NcclConfig& config, int ranks = 1, int rank = 0) {
    return [=](Rank own) {
      const ncclResult_t result = connect(&own.comm, config, ranks, rank);
      if (result == ncclSuccess) (void)ncclCommDestroy(own.comm);
      return result;
    };
  };
  return {{"no ranks", with({}, 0)},
          {"a rank beyond the last", with({}, 1, 1)},
          {"a negative rank", with({}, 1, -1)},
          {"a config without its magic number", with({.magic = 0})},
          {"blocking is 2", with({.blocking = 2})},
          {"only a maximum of CTAs", with({.max_ctas = 4})},
          {"only a minimum of CTAs", with({.min_ctas = 4})},
          {"a minimum above the maximum", with({.min_ctas = 8, .max_ctas = 4})},
          {"a maximum of 0 CTAs", with({.max_ctas = 0})},
          {"a minimum of 0 CTAs", with({.min_ctas = 0, .max_ctas = 4})},
          {"more CTAs than there are channels", with({.max_ctas = 1000})},
          {"the version into null", [](Rank) { return ncclGetVersion(nullptr); }},
          {"destroying null", [](Rank) { return ncclCommDestroy(nullptr); }},
          {"aborting null", [](Rank) { return ncclCommAbort(nullptr); }},
          {"the error of null", [](Rank) {
             ncclResult_t error = ncclSuccess;
             return ncclCommGetAsyncError(nullptr, &error);
           }}};
}

Calls calls_that_communicate() {
  constexpr int kUnknown = 15;
  return {
      {"an all-reduce", [](Rank own) { return own.all_reduce(); }},
      {"no elements", [](Rank own) { return own.all_reduce(0); }},
      {"no elements at null", [](Rank own) { return Rank{own.comm, own.stream}.all_reduce(0); }},
      {"elements at null", [](Rank own) { return Rank{own.comm, own.stream}.all_reduce(); }},
      {"the host's memory",
       [](Rank own) {
         std::array<float, 8> host{};
         return Rank{own.comm, own.stream, host.data()}.all_reduce();
       }},
      {"no communicator",
       [](Rank own) { return Rank{nullptr, own.stream, own.memory}.all_reduce(); }},
      {"an unknown type", [](Rank own) { return own.all_reduce(8, kUnknown); }},
      {"an unknown operation", [](Rank own) { return own.all_reduce(8, ncclFloat32, 7); }},
      {"a root beyond the last rank",
       [](Rank own) {
         return ncclBroadcast(own.memory, own.memory, 8, ncclUint8, 1, own.comm, own.stream);
       }},
      {"a negative root",
       [](Rank own) {
         return ncclReduce(own.memory, own.memory, 8, ncclUint8, ncclSum, -1, own.comm, own.stream);
       }},
      {"the end of no group", [](Rank) { return ncclGroupEnd(); }},
      {"an empty group", [](Rank) { return ncclGroupStart(), ncclGroupEnd(); }},
      {"the end of a group with a wrong call",
       [](Rank own) { return ncclGroupStart(), own.all_reduce(8, kUnknown), ncclGroupEnd(); }},
      {"bytes to itself", [](Rank own) { return own.exchange(ncclUint8, 0); }},
      {"floats to itself", [](Rank own) { return own.exchange(ncclFloat32, 0); }},
      {"a peer beyond the last rank", [](Rank own) { return own.exchange(ncclUint8, 1); }},
      {"a send without its receive",
       [](Rank own) { return ncclSend(own.memory, 8, ncclUint8, 0, own.comm, own.stream); }},
      {"freeing null", [](Rank) { return ncclMemFree(nullptr); }}};
}

}  // namespace

int main() {
  Rank rank;
#ifdef MERGEWISE_REAL_NCCL
  mergewise::hollow::redirect_loaded_libraries();
  const auto create_stream = reinterpret_cast<decltype(&cudaStreamCreateWithFlags)>(
      mergewise::hollow::entry_named("cudaStreamCreateWithFlags"));
#else
  const mergewise::fake_cuda::FakeGpus gpus;
  const auto create_stream = &cudaStreamCreateWithFlags;
#endif
  if (create_stream(&rank.stream, cudaStreamNonBlocking) != cudaSuccess ||
      ncclMemAlloc(&rank.memory, 4096) != ncclSuccess)
    return 1;
  for (const Calls& calls : {calls_that_connect(), calls_that_communicate()}) {
    // An error may leave a communicator unusable, so each call gets its own.
    for (const auto& [name, call] : calls) {
      if (connect(&rank.comm) != ncclSuccess) return 1;
      std::printf("%s: %d\n", name, static_cast<int>(call(rank)));
      std::fflush(stdout);
      (void)ncclCommDestroy(rank.comm);
    }
  }
  return 0;
}
