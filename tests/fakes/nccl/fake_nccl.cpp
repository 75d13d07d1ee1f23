// SPDX-License-Identifier: Apache-2.0
#include "tests/fakes/nccl/fake_nccl.hpp"

#include "bench/collective/half_sum.hpp"
#include "tests/fakes/cuda/fake_gpus.hpp"

#include <fmt/format.h>
#include <nccl.h>

#include <algorithm>
#include <condition_variable>
#include <cstdint>
#include <cstring>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace mergewise::fake_nccl {
namespace {

enum class Function {
  kJoin,
  kAllReduce,
  kReduceScatter,
  kAllGather,
  kReduce,
  kBroadcast,
  kRegister
};

/// What a rank asks for; all ranks must ask for the same.
struct Request {
  Function function;
  std::size_t count = 0;
  ncclDataType_t type = ncclInt8;
  int root = 0;
  const std::byte* send = nullptr;
  std::byte* receive = nullptr;

  [[nodiscard]] auto common() const { return std::tuple(function, count, type, root); }
};
using Requests = std::vector<Request>;

/// The ranks of a communicator.
struct Clique {
  explicit Clique(int ranks) : requests(static_cast<std::size_t>(ranks)) {}
  std::vector<Requests> requests;  // by rank, of this round
  std::size_t arrived = 0;
  int round = 0;
  bool agreed = true;  // in the round before
  bool abandoned = false;
};

struct State {
  std::mutex mutex;  // guards all of it
  std::condition_variable changed;
  std::map<std::string, std::shared_ptr<Clique>> cliques;  // by unique id
  int ids = 0;
  std::set<ncclComm_t> communicators;
  std::multiset<Trouble::Kind> troubles;
};

State& state() {
  static State state;
  return state;
}

/// The calling thread's.
struct Group {
  int depth = 0;
  ncclComm_t comm = nullptr;
  cudaStream_t stream = nullptr;
  Requests requests;
  ncclResult_t result = ncclSuccess;
};
Group& group() {
  static thread_local Group group;
  return group;
}

struct Type {
  const char* name;
  std::size_t size;
};
Type type_of(ncclDataType_t type) {
  switch (type) {
    case ncclFloat32:
      return {"fp32", 4};
    case ncclInt32:
      return {"int32", 4};
    case ncclFloat16:
      return {"fp16", 2};
    case ncclBfloat16:
      return {"bf16", 2};
    default:
      return {"bytes", 1};
  }
}

template <typename T>
void add_each(std::byte* sum, const std::byte* values, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) {
    T both[2];
    std::memcpy(&both[0], sum + i * sizeof(T), sizeof(T));
    std::memcpy(&both[1], values + i * sizeof(T), sizeof(T));
    both[0] += both[1];
    std::memcpy(sum + i * sizeof(T), &both[0], sizeof(T));
  }
}

void add(ncclDataType_t type, std::byte* sum, const std::byte* values, std::size_t count) {
  if (type == ncclFloat32) return add_each<float>(sum, values, count);
  if (type == ncclInt32) return add_each<std::uint32_t>(sum, values, count);
  auto* halves = reinterpret_cast<std::uint16_t*>(sum);
  add_halves(type == ncclFloat16 ? DType::kFloat16 : DType::kBfloat16, halves, halves,
             reinterpret_cast<const std::uint16_t*>(values), count);
}

/// What all ranks' requests of the same collective give: `request(rank)` is one's.
void perform(std::size_t ranks, const std::function<const Request&(std::size_t)>& request) {
  const Request& first = request(0);
  const std::size_t bytes = first.count * type_of(first.type).size;
  const auto root = static_cast<std::size_t>(first.root);
  std::vector<std::byte> result;
  const auto append = [&result](const std::byte* from, std::size_t size) {
    result.insert(result.end(), from, from + size);
  };
  const auto sum = [&](std::size_t blocks) {
    append(first.send, blocks * bytes);
    for (std::size_t rank = 1; rank < ranks; ++rank) {
      add(first.type, result.data(), request(rank).send, blocks * first.count);
    }
  };
  const auto give = [&](std::size_t rank, std::size_t begin, std::size_t size) {
    std::copy_n(result.data() + begin, size, request(rank).receive);
    fake_cuda::mark_written(request(rank).receive, size);
  };
  switch (first.function) {
    case Function::kJoin:
    case Function::kRegister:
      return;
    case Function::kReduce:
      sum(1);
      return give(root, 0, bytes);
    case Function::kReduceScatter:
      sum(ranks);
      for (std::size_t rank = 0; rank < ranks; ++rank) give(rank, rank * bytes, bytes);
      return;
    case Function::kAllReduce:
      sum(1);
      break;
    case Function::kBroadcast:
      append(request(root).send, bytes);
      break;
    case Function::kAllGather:
      for (std::size_t rank = 0; rank < ranks; ++rank) append(request(rank).send, bytes);
      break;
  }
  for (std::size_t rank = 0; rank < ranks; ++rank) give(rank, 0, result.size());
}

/// Whether all asked for the same; then it is done.
bool perform(const Clique& clique) {
  const Requests& first = clique.requests.front();
  for (const Requests& other : clique.requests) {
    if (!std::equal(first.begin(), first.end(), other.begin(), other.end(),
                    [](const Request& a, const Request& b) { return a.common() == b.common(); })) {
      return false;
    }
  }
  for (std::size_t i = 0; i < first.size(); ++i) {
    perform(clique.requests.size(),
            [&](std::size_t rank) -> const Request& { return clique.requests[rank][i]; });
  }
  return true;
}

/// The last rank that comes does the work of all.
bool meet(Clique& clique, int rank, Requests requests) {
  std::unique_lock lock(state().mutex);
  if (clique.abandoned) return false;
  clique.requests[static_cast<std::size_t>(rank)] = std::move(requests);
  const int round = clique.round;
  if (++clique.arrived == clique.requests.size()) {
    clique.agreed = perform(clique);
    clique.arrived = 0;
    ++clique.round;
    state().changed.notify_all();
  }
  state().changed.wait(lock, [&] { return clique.round != round || clique.abandoned; });
  return clique.round != round && clique.agreed;
}

bool has(Trouble::Kind kind) { return state().troubles.count(kind) > 0; }

ncclResult_t result_of(cudaError_t error) {
  return error == cudaSuccess ? ncclSuccess : ncclUnhandledCudaError;
}

}  // namespace
}  // namespace mergewise::fake_nccl

using namespace mergewise::fake_nccl;
using mergewise::fake_cuda::note;

struct ncclComm {
  std::shared_ptr<Clique> clique;
  int rank;
};

namespace {

ncclResult_t launch(const char* name, ncclComm_t comm, cudaStream_t stream, Requests requests) {
  return result_of(mergewise::fake_cuda::enqueue(
      {.name = name}, stream, [clique = comm->clique, rank = comm->rank, requests] {
        return meet(*clique, rank, requests) ? cudaSuccess : cudaErrorUnknown;
      }));
}

ncclResult_t collective(const char* function, const char* root, ncclComm_t comm,
                        cudaStream_t stream, const Request& request) {
  std::string name =
      fmt::format("{} of {} {}", function, request.count, type_of(request.type).name);
  if (*root != '\0') name += fmt::format(" {} {}", root, request.root);
  if (group().depth == 0) return launch(name.c_str(), comm, stream, {request});
  const ncclResult_t result = result_of(note({.name = name}));
  if (result != ncclSuccess) group().result = result;
  group().comm = comm;
  group().stream = stream;
  group().requests.push_back(request);
  return result;
}

const std::byte* bytes(const void* memory) { return static_cast<const std::byte*>(memory); }
std::byte* bytes(void* memory) { return static_cast<std::byte*>(memory); }

ncclResult_t leave(const char* name, ncclComm_t comm) {
  const ncclResult_t result = result_of(note({.name = name}));
  const std::lock_guard lock(state().mutex);
  if (state().communicators.erase(comm) == 0) return ncclInvalidArgument;
  delete comm;
  return result;
}

}  // namespace

ncclResult_t ncclGetVersion(int* version) {
  *version = NCCL_VERSION_CODE;
  return result_of(note({.name = "ncclGetVersion"}));
}
const char* ncclGetErrorString(ncclResult_t result) {
  return result == ncclRemoteError ? "remote process exited" : "unhandled cuda error";
}
const char* ncclGetLastError(ncclComm_t /*comm*/) { return "the fake's last error"; }

ncclResult_t ncclGetUniqueId(ncclUniqueId* id) {
  const std::lock_guard lock(state().mutex);
  *id = {};
  std::snprintf(id->internal, sizeof id->internal, "%d", ++state().ids);
  return result_of(note({.name = "ncclGetUniqueId"}));
}

ncclResult_t ncclCommInitRankConfig(ncclComm_t* comm, int ranks, ncclUniqueId id, int rank,
                                    ncclConfig_t* config) {
  *comm = nullptr;
  const auto set = [](int value) { return value == NCCL_CONFIG_UNDEF_INT ? 0 : value; };
  const ncclResult_t result = result_of(note(
      {.name = fmt::format("ncclCommInitRankConfig with {} to {} CTAs by policy {}",
                           set(config->minCTAs), set(config->maxCTAs), set(config->CTAPolicy))}));
  if (result != ncclSuccess) return result;
  std::shared_ptr<Clique> clique;
  {
    const std::lock_guard lock(state().mutex);
    auto& known = state().cliques[id.internal];
    if (known == nullptr) known = std::make_shared<Clique>(ranks);
    clique = known;
  }
  if (!meet(*clique, rank, {{Function::kJoin}})) return ncclRemoteError;
  *comm = new ncclComm{clique, rank};
  const std::lock_guard lock(state().mutex);
  state().communicators.insert(*comm);
  return ncclSuccess;
}

ncclResult_t ncclCommDestroy(ncclComm_t comm) { return leave("ncclCommDestroy", comm); }
ncclResult_t ncclCommAbort(ncclComm_t comm) {
  {
    std::unique_lock lock(state().mutex);
    state().changed.wait(lock, [] { return !has(Trouble::Kind::kHangingAborts); });
  }
  return leave("ncclCommAbort", comm);
}
ncclResult_t ncclCommGetAsyncError(ncclComm_t /*comm*/, ncclResult_t* error) {
  const std::lock_guard lock(state().mutex);
  *error = has(Trouble::Kind::kLostPeer) ? ncclRemoteError : ncclSuccess;
  return ncclSuccess;
}

ncclResult_t ncclMemAlloc(void** memory, std::size_t size) {
  return result_of(cudaMalloc(memory, size));
}
ncclResult_t ncclMemFree(void* memory) { return result_of(cudaFree(memory)); }
ncclResult_t ncclCommWindowRegister(ncclComm_t comm, void* memory, std::size_t size,
                                    ncclWindow_t* window, int /*flags*/) {
  const ncclResult_t result = result_of(note({.name = "ncclCommWindowRegister"}));
  if (result != ncclSuccess) return result;
  if (!meet(*comm->clique, comm->rank, {{Function::kRegister, size}})) return ncclRemoteError;
  const std::lock_guard lock(state().mutex);
  if (!has(Trouble::Kind::kNoRegistration)) *window = static_cast<ncclWindow_t>(memory);
  return ncclSuccess;
}
ncclResult_t ncclCommWindowDeregister(ncclComm_t /*comm*/, ncclWindow_t /*window*/) {
  return result_of(note({.name = "ncclCommWindowDeregister"}));
}

ncclResult_t ncclGroupStart() {
  const ncclResult_t result = result_of(note({.name = "ncclGroupStart"}));
  if (result == ncclSuccess) ++group().depth;
  return result;
}
ncclResult_t ncclGroupEnd() {
  if (--group().depth > 0) return ncclSuccess;
  Group ended = std::exchange(group(), {});
  if (ended.result != ncclSuccess) return ended.result;
  if (ended.requests.empty()) return result_of(note({.name = "ncclGroupEnd"}));
  return launch("ncclGroupEnd", ended.comm, ended.stream, std::move(ended.requests));
}

ncclResult_t ncclAllReduce(const void* send, void* receive, std::size_t count, ncclDataType_t type,
                           ncclRedOp_t /*sum*/, ncclComm_t comm, cudaStream_t stream) {
  return collective("ncclAllReduce", "", comm, stream,
                    {Function::kAllReduce, count, type, 0, bytes(send), bytes(receive)});
}
ncclResult_t ncclReduceScatter(const void* send, void* receive, std::size_t count,
                               ncclDataType_t type, ncclRedOp_t /*sum*/, ncclComm_t comm,
                               cudaStream_t stream) {
  return collective("ncclReduceScatter", "", comm, stream,
                    {Function::kReduceScatter, count, type, 0, bytes(send), bytes(receive)});
}
ncclResult_t ncclAllGather(const void* send, void* receive, std::size_t count, ncclDataType_t type,
                           ncclComm_t comm, cudaStream_t stream) {
  return collective("ncclAllGather", "", comm, stream,
                    {Function::kAllGather, count, type, 0, bytes(send), bytes(receive)});
}
ncclResult_t ncclReduce(const void* send, void* receive, std::size_t count, ncclDataType_t type,
                        ncclRedOp_t /*sum*/, int root, ncclComm_t comm, cudaStream_t stream) {
  return collective("ncclReduce", "to", comm, stream,
                    {Function::kReduce, count, type, root, bytes(send), bytes(receive)});
}
ncclResult_t ncclBroadcast(const void* send, void* receive, std::size_t count, ncclDataType_t type,
                           int root, ncclComm_t comm, cudaStream_t stream) {
  return collective("ncclBroadcast", "from", comm, stream,
                    {Function::kBroadcast, count, type, root, bytes(send), bytes(receive)});
}

namespace mergewise::fake_nccl {

int communicators() {
  const std::lock_guard lock(state().mutex);
  return static_cast<int>(state().communicators.size());
}

void give_up() {
  const std::lock_guard lock(state().mutex);
  for (const auto& [id, clique] : state().cliques) clique->abandoned = true;
  state().changed.notify_all();
}

Trouble::Trouble(Kind kind) : kind_(kind) {
  const std::lock_guard lock(state().mutex);
  state().troubles.insert(kind);
}
Trouble::~Trouble() {
  const std::lock_guard lock(state().mutex);
  state().troubles.erase(state().troubles.find(kind_));
  state().changed.notify_all();
}

}  // namespace mergewise::fake_nccl
