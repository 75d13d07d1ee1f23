// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/mocks/nccl/fake_nccl.hpp"

#include "bench/runtime/collective/nccl/nccl_compat.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"
#include "tests/emulation/mocks/nccl/arguments.hpp"
#include "tests/emulation/mocks/nccl/process_ranks.hpp"
#include "tests/emulation/mocks/nccl/request.hpp"

#include <fmt/format.h>
#include <nccl.h>

#include <algorithm>
#include <condition_variable>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace mergewise::fake_nccl {
namespace {

/// The ranks of a communicator.
struct Clique {
  explicit Clique(int ranks) : requests(static_cast<std::size_t>(ranks)) {}
  std::vector<Requests> requests;  // by rank, of this round
  std::size_t arrived = 0;
  int round = 0;
  bool agreed = true;  // in the round before
  bool abandoned = false;
  std::map<std::pair<int, int>, std::deque<std::vector<std::byte>>> mail;  // by sender and receiver
  std::unique_ptr<ProcessRanks> processes;  // null where ranks are threads
};

struct State {
  std::mutex mutex;  // guards all of it
  std::condition_variable changed;
  std::map<std::string, std::shared_ptr<Clique>> cliques;  // by unique id
  int ids = 0;
  bool processes = false;
  int version = std::max(NCCL_VERSION_CODE, 22800);
  std::set<ncclComm_t> communicators;
  std::multiset<Trouble::Kind> troubles;
};

State& state() {
  // A thread that closes a communicator may outlive main().
  static State& state = *new State;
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

/// Runs the collective if all ranks requested the same one, and returns whether they did.
bool perform(const Clique& clique) {
  const Requests& first = clique.requests.front();
  for (const Requests& other : clique.requests) {
    if (!std::equal(first.begin(), first.end(), other.begin(), other.end(),
                    [](const Request& a, const Request& b) { return a.common() == b.common(); })) {
      return false;
    }
  }
  for (std::size_t i = 0; i < first.size(); ++i) {
    fake_nccl::perform(clique.requests.size(), [&](std::size_t rank) -> const Request& {
      return clique.requests[rank][i];
    });
  }
  return true;
}

/// Posts a group's sends, and then waits for what it receives. Returns false if a size differs.
bool send_and_receive(Clique& clique, int rank, const Requests& requests) {
  if (clique.processes) return clique.processes->send_and_receive(requests);
  std::unique_lock lock(state().mutex);
  for (const Request& request : requests) {
    if (request.function != Function::kSend) continue;
    clique.mail[{rank, request.root}].emplace_back(request.send, request.send + request.count);
  }
  state().changed.notify_all();
  for (const Request& request : requests) {
    if (request.function != Function::kReceive) continue;
    auto& messages = clique.mail[{request.root, rank}];
    state().changed.wait(lock, [&] { return !messages.empty() || clique.abandoned; });
    if (clique.abandoned || messages.front().size() != request.count) return false;
    std::copy_n(messages.front().data(), request.count, request.receive);
    fake_cuda::mark_written(request.receive, request.count);
    messages.pop_front();
  }
  return true;
}

/// The last rank that comes does the work of all.
bool meet(Clique& clique, int rank, Requests requests) {
  if (requests.front().point_to_point()) return send_and_receive(clique, rank, requests);
  if (clique.processes) return clique.processes->meet(requests);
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

/// What the deferred collectives of a communicator share with it. The state's mutex guards it.
struct Progress {
  bool meeting = false;  // A collective waits for its peers.
  bool lost_peer = false;
  bool aborted = false;
};

struct ncclComm {
  std::shared_ptr<Clique> clique;
  int rank;
  std::shared_ptr<Progress> progress = std::make_shared<Progress>();
};

namespace {

void spoil_results(const Requests& requests) {
  const Function first = requests[0].function;
  const bool sums = first == Function::kAllReduce || first == Function::kReduceScatter;
  if (has(Trouble::Kind::kWrongSums) && sums) {
    requests[0].receive[type_of(requests[0].type).size - 1] ^= std::byte{0x40};
  }
  if (has(Trouble::Kind::kWrongGathers) && requests.back().function == Function::kAllGather) {
    const Request& gather = requests.back();
    const std::size_t part = gather.count * type_of(gather.type).size;
    std::copy_n(gather.receive, part, gather.receive + part);
  }
}

cudaError_t run_in_call(const ncclComm& comm, const Requests& requests) {
  if (!meet(*comm.clique, comm.rank, requests)) return cudaErrorUnknown;
  std::unique_lock lock(state().mutex);
  state().changed.wait(lock, [] { return !has(Trouble::Kind::kHangingLaunches); });
  spoil_results(requests);
  return cudaSuccess;
}

// Like a kernel of NCCL, it stays on the stream after the loss of a peer, until it is aborted.
cudaError_t run_deferred(const ncclComm& comm, const Requests& requests) {
  Progress& progress = *comm.progress;
  std::unique_lock lock(state().mutex);
  if (progress.aborted) return cudaSuccess;
  progress.meeting = true;
  lock.unlock();
  const bool met = meet(*comm.clique, comm.rank, requests);
  lock.lock();
  progress.meeting = false;
  progress.lost_peer = !met;
  state().changed.notify_all();
  state().changed.wait(
      lock, [&] { return progress.aborted || (met && !has(Trouble::Kind::kHangingLaunches)); });
  spoil_results(requests);
  return cudaSuccess;
}

ncclResult_t launch(const char* name, ncclComm_t comm, cudaStream_t stream, Requests requests) {
  const auto run = mergewise::fake_cuda::is_asynchronous() ? &run_deferred : &run_in_call;
  const cudaError_t error = mergewise::fake_cuda::enqueue(
      {.name = name}, stream, [run, own = *comm, requests] { return run(own, requests); });
  const std::lock_guard lock(state().mutex);
  return has(Trouble::Kind::kFailingLaunches) ? ncclUnhandledCudaError : result_of(error);
}

// Grouped shards are exempt, and so is the single word that announces a message's size.
bool is_aligned(const Request& request) {
  const std::size_t bytes = request.count * type_of(request.type).size;
  const bool has_parts =
      request.function == Function::kAllGather || request.function == Function::kReduceScatter;
  if (!has_parts && request.function != Function::kAllReduce) return true;
  if (request.function == Function::kAllGather && bytes == 8 && group().depth > 0 &&
      group().requests.empty())
    return true;
  const auto addresses = reinterpret_cast<std::uintptr_t>(request.send) |
                         reinterpret_cast<std::uintptr_t>(request.receive);
  // In place, the other ranks' addresses show the size of a part, and a lone rank has only one.
  const bool checks_size = has_parts && request.send != request.receive;
  return (addresses | (checks_size ? bytes : 0)) % 16 == 0;
}

ncclResult_t collective(const char* function, const char* root, ncclComm_t comm,
                        cudaStream_t stream, const Request& request,
                        ncclRedOp_t operation = ncclSum) {
  const ncclResult_t checked =
      comm == nullptr
          ? ncclInvalidArgument
          : check_request(request, operation, static_cast<int>(comm->clique->requests.size()),
                          state().version);
  if (checked != ncclSuccess) {
    if (group().depth > 0) group().result = checked;
    return checked;
  }
  std::string name =
      fmt::format("{} of {} {}", function, request.count, type_of(request.type).name);
  if (*root != '\0') name += fmt::format(" {} {}", root, request.root);
  if (const std::lock_guard lock(state().mutex);
      has(Trouble::Kind::kStrictAlignment) && !is_aligned(request)) {
    fmt::print(stderr, "The mock rejects a misaligned {}.\n", name);
    return ncclInvalidArgument;
  }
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

// Writes a line of each kind that NCCL logs when it connects. NCCL_NET chooses the network.
// PTX_NCCL_LOG names a file whose lines are written instead.
void log_connection() {
  const char* const level = std::getenv("NCCL_DEBUG");
  const char* const file = std::getenv("NCCL_DEBUG_FILE");
  const char* const network = std::getenv("NCCL_NET");
  // NCCL before 2.22 prints its banner whatever NCCL_DEBUG_FILE says.
  if (level != nullptr && state().version < 22200) {
    std::puts("NCCL version of the mock");
    std::fflush(stdout);
  }
  if (level == nullptr || std::strcmp(level, "INFO") != 0 || file == nullptr) return;
  if (const char* const log = std::getenv("PTX_NCCL_LOG")) {
    std::ofstream(file, std::ios::app) << std::ifstream(log).rdbuf();
    return;
  }
  std::ofstream(file, std::ios::app) << fmt::format(
      "n:1:1 [0] NCCL INFO NCCL version 2.28.0\n"
      "\nn:1:1 [0] init.cc:1 NCCL WARN This is a mock\n"
      "n:1:1 [0] NCCL INFO Using network {0}\n"
      "n:1:1 [0] NCCL INFO Channel 00/0 : 0[0] -> 1[1] via P2P/CUMEM\n"
      "n:1:1 [0] NCCL INFO Channel 00/0 : 1[1] -> 2[0] [send] via NET/{0}/0\n",
      network != nullptr ? network : "IB");
}

ncclResult_t leave(const char* name, ncclComm_t comm) {
  const ncclResult_t result = result_of(note({.name = name}));
  const std::lock_guard lock(state().mutex);
  if (state().communicators.erase(comm) == 0) return ncclInvalidArgument;
  delete comm;
  return result;
}

}  // namespace

ncclResult_t ncclGetVersion(int* version) {
  if (version == nullptr) return ncclInvalidArgument;
  *version = state().version;
  return ncclSuccess;
}
const char* ncclGetErrorString(ncclResult_t result) {
  return result == ncclRemoteError ? "remote process exited" : "unhandled cuda error";
}
const char* ncclGetLastError(ncclComm_t /*comm*/) { return "the fake's last error"; }

ncclResult_t ncclGetUniqueId(ncclUniqueId* id) {
  const std::lock_guard lock(state().mutex);
  *id = {};
  const std::string text =
      state().processes ? ProcessRanks::new_id() : std::to_string(++state().ids);
  text.copy(id->internal, sizeof id->internal - 1);
  std::string name = "ncclGetUniqueId";
  if (const char* interface = std::getenv("NCCL_SOCKET_IFNAME"))
    name += fmt::format(" on {}", interface);
  return result_of(note({.name = name}));
}

ncclResult_t ncclCommInitRankConfig(ncclComm_t* comm, int ranks, ncclUniqueId id, int rank,
                                    ncclConfig_t* given) {
  const auto* const config = reinterpret_cast<const mergewise::NcclConfig*>(given);
  *comm = nullptr;
  if (const ncclResult_t checked = check_connection(*config, ranks, rank); checked != ncclSuccess)
    return checked;
  const auto set = [](int value) { return value == NCCL_CONFIG_UNDEF_INT ? 0 : value; };
  const ncclResult_t result =
      result_of(note({.name = fmt::format("ncclCommInitRankConfig with {} to {} CTAs by policy {}",
                                          set(config->min_ctas), set(config->max_ctas),
                                          set(config->cta_policy))}));
  if (result != ncclSuccess) return result;
  std::shared_ptr<Clique> clique;
  if (state().processes) {
    clique = std::make_shared<Clique>(ranks);
    clique->processes = ProcessRanks::connect(id.internal, rank, ranks);
    if (clique->processes == nullptr) return ncclRemoteError;
  } else {
    const std::lock_guard lock(state().mutex);
    auto& known = state().cliques[id.internal];
    if (known == nullptr) known = std::make_shared<Clique>(ranks);
    clique = known;
  }
  if (!meet(*clique, rank, {{Function::kJoin}})) return ncclRemoteError;
  log_connection();
  *comm = new ncclComm{clique, rank};
  const std::lock_guard lock(state().mutex);
  state().communicators.insert(*comm);
  return ncclSuccess;
}

ncclResult_t ncclCommDestroy(ncclComm_t comm) {
  if (comm == nullptr) return ncclSuccess;
  {
    std::unique_lock lock(state().mutex);
    state().changed.wait(lock, [] { return !has(Trouble::Kind::kSlowClosing); });
  }
  return leave("ncclCommDestroy", comm);
}
ncclResult_t ncclCommAbort(ncclComm_t comm) {
  if (comm == nullptr) return ncclSuccess;
  {
    std::unique_lock lock(state().mutex);
    state().changed.wait(lock, [] { return !has(Trouble::Kind::kHangingAborts); });
    if (!state().communicators.contains(comm)) return ncclInvalidArgument;
    comm->progress->aborted = true;
    state().changed.notify_all();
    // The mock cannot interrupt a wait for its peers, so the abort lasts as long as that.
    state().changed.wait(lock, [comm] { return !comm->progress->meeting; });
  }
  return leave("ncclCommAbort", comm);
}
ncclResult_t ncclCommGetAsyncError(ncclComm_t comm, ncclResult_t* error) {
  if (comm == nullptr) return ncclInvalidArgument;
  const std::lock_guard lock(state().mutex);
  const bool lost = state().communicators.contains(comm) && comm->progress->lost_peer;
  *error = lost || has(Trouble::Kind::kLostPeer) ? ncclRemoteError : ncclSuccess;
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
  if (has(Trouble::Kind::kRefusedBuffers)) return ncclInvalidArgument;
  void* const none = state().version < 22900 ? comm : nullptr;  // 2.28 gives a handle on the host.
  *window = static_cast<ncclWindow_t>(has(Trouble::Kind::kNoRegistration) ? none : memory);
  return ncclSuccess;
}
ncclResult_t ncclCommWindowDeregister(ncclComm_t /*comm*/, ncclWindow_t /*window*/) {
  return result_of(note({.name = "ncclCommWindowDeregister"}));
}

ncclResult_t ncclCommRegister(ncclComm_t /*comm*/, void* memory, std::size_t /*size*/,
                              void** handle) {
  const char* const enabled = std::getenv("NCCL_LOCAL_REGISTER");
  *handle = enabled != nullptr && std::strcmp(enabled, "0") == 0 ? nullptr : memory;
  return result_of(note({.name = "ncclCommRegister"}));
}
ncclResult_t ncclCommDeregister(ncclComm_t /*comm*/, void* /*handle*/) {
  return result_of(note({.name = "ncclCommDeregister"}));
}

ncclResult_t ncclGroupStart() {
  const ncclResult_t result = result_of(note({.name = "ncclGroupStart"}));
  if (result == ncclSuccess) ++group().depth;
  return result;
}
ncclResult_t ncclGroupEnd() {
  if (group().depth == 0) return ncclInvalidUsage;
  if (--group().depth > 0) return ncclSuccess;
  Group ended = std::exchange(group(), {});
  if (ended.result != ncclSuccess) return ended.result;
  if (ended.requests.empty()) return result_of(note({.name = "ncclGroupEnd"}));
  return launch("ncclGroupEnd", ended.comm, ended.stream, std::move(ended.requests));
}

ncclResult_t ncclAllReduce(const void* send, void* receive, std::size_t count, ncclDataType_t type,
                           ncclRedOp_t operation, ncclComm_t comm, cudaStream_t stream) {
  return collective("ncclAllReduce", "", comm, stream,
                    {Function::kAllReduce, count, type, 0, bytes(send), bytes(receive)}, operation);
}
ncclResult_t ncclReduceScatter(const void* send, void* receive, std::size_t count,
                               ncclDataType_t type, ncclRedOp_t operation, ncclComm_t comm,
                               cudaStream_t stream) {
  return collective("ncclReduceScatter", "", comm, stream,
                    {Function::kReduceScatter, count, type, 0, bytes(send), bytes(receive)},
                    operation);
}
ncclResult_t ncclAllGather(const void* send, void* receive, std::size_t count, ncclDataType_t type,
                           ncclComm_t comm, cudaStream_t stream) {
  return collective("ncclAllGather", "", comm, stream,
                    {Function::kAllGather, count, type, 0, bytes(send), bytes(receive)});
}
ncclResult_t ncclReduce(const void* send, void* receive, std::size_t count, ncclDataType_t type,
                        ncclRedOp_t operation, int root, ncclComm_t comm, cudaStream_t stream) {
  return collective("ncclReduce", "to", comm, stream,
                    {Function::kReduce, count, type, root, bytes(send), bytes(receive)}, operation);
}
ncclResult_t ncclBroadcast(const void* send, void* receive, std::size_t count, ncclDataType_t type,
                           int root, ncclComm_t comm, cudaStream_t stream) {
  return collective("ncclBroadcast", "from", comm, stream,
                    {Function::kBroadcast, count, type, root, bytes(send), bytes(receive)});
}

// The mock buffers sends, which NCCL does not. It therefore rejects calls outside a group, which
// could wait for ever there.
ncclResult_t ncclSend(const void* send, std::size_t count, ncclDataType_t type, int peer,
                      ncclComm_t comm, cudaStream_t stream) {
  if (group().depth == 0) return ncclInvalidUsage;
  return collective(
      "ncclSend", "to", comm, stream,
      {Function::kSend, count * type_of(type).size, ncclUint8, peer, bytes(send), nullptr});
}
ncclResult_t ncclRecv(void* receive, std::size_t count, ncclDataType_t type, int peer,
                      ncclComm_t comm, cudaStream_t stream) {
  if (group().depth == 0) return ncclInvalidUsage;
  return collective(
      "ncclRecv", "from", comm, stream,
      {Function::kReceive, count * type_of(type).size, ncclUint8, peer, nullptr, bytes(receive)});
}

namespace mergewise::fake_nccl {

void use_processes() { state().processes = true; }
void set_version(int version) { state().version = version; }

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
