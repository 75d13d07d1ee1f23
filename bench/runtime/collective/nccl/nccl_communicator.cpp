// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/nccl/nccl_communicator.hpp"

#include "bench/core/error.hpp"
#include "bench/runtime/collective/nccl/nccl_algorithms.hpp"
#include "bench/runtime/collective/nccl/nccl_type.hpp"
#include "bench/runtime/collective/nccl/nccl_watchdog.hpp"
#include "bench/runtime/collective/nccl/registered_buffer.hpp"
#include "bench/runtime/collective/nccl/shared_gpus.hpp"
#include "bench/runtime/collective/nccl/uneven_shards.hpp"
#include "bench/runtime/collective/nccl_conf.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <bit>
#include <cstdlib>
#include <cstring>
#include <utility>
#include <vector>

namespace mergewise {
namespace {

// Publishes `mine`, and returns the strings of all ranks in rank order.
std::vector<std::string> exchange(ControlPlane& control, const std::string& scope, int ranks,
                                  const std::string& mine) {
  control.set(fmt::format("{}/{}", scope, control.rank()), mine);
  std::vector<std::string> all;
  for (int rank = 0; rank < ranks; ++rank) {
    all.push_back(control.get(fmt::format("{}/{}", scope, rank)));
  }
  return all;
}

int nccl_version() {
  int version = 0;
  (void)ncclGetVersion(&version);
  return version;
}

std::string nccl_name() {
  const int version = nccl_version();
  return fmt::format("NCCL {}.{}.{}", version / 10000, version / 100 % 100, version % 100);
}

// NCCL 2.27 has windows too, but does not show whether one took effect.
bool has_windows() { return nccl_version() >= 22800; }

// The variable overrides a communicator's config. Every launch would then start a thread.
void check_blocking() {
  const std::string value = nccl_setting("NCCL_COMM_BLOCKING").value_or("");
  char* end = nullptr;
  if (std::strtol(value.c_str(), &end, 0) != 0 || end == value.c_str()) return;
  throw UnsupportedError(
      "NCCL_COMM_BLOCKING=0 makes NCCL launch each collective from a new thread, which would "
      "distort the measurement: unset it, in nccl.conf too");
}

ncclUniqueId share_id(ControlPlane& control, const std::string& scope) {
  ncclUniqueId id{};
  const std::string key = scope + "/id";
  if (control.rank() == 0) {
    if (const ncclResult_t result = ncclGetUniqueId(&id); result != ncclSuccess) {
      throw BackendError(fmt::format(
          "NCCL cannot open a port on rank 0: {}; does NCCL_SOCKET_IFNAME name a network that is "
          "there?",
          ncclGetLastError(nullptr)));
    }
    control.set(key, {id.internal, sizeof id.internal});
  } else {
    const std::string bytes = control.get(key);
    std::memcpy(id.internal, bytes.data(), std::min(bytes.size(), sizeof id.internal));
  }
  return id;
}

// Call this within a group, or else each send would wait for its receiver.
ncclResult_t send_and_receive(const std::byte* from, std::byte* to,
                              std::span<const PeerBytes> peers, int rank, ncclComm_t comm,
                              cudaStream_t queue) {
  ncclResult_t result = ncclSuccess;
  for (int peer = 0; peer < std::ssize(peers) && result == ncclSuccess; ++peer) {
    if (peer == rank) continue;
    const auto& [sent, received] = peers[static_cast<std::size_t>(peer)];
    if (sent.count > 0) {
      result = ncclSend(from + sent.begin, sent.count, ncclUint8, peer, comm, queue);
    }
    if (received.count > 0 && result == ncclSuccess) {
      result = ncclRecv(to + received.begin, received.count, ncclUint8, peer, comm, queue);
    }
  }
  return result;
}

class NcclCommunicator : public Communicator {
 public:
  NcclCommunicator(CudaDevice& device, int rank, int ranks, bool shares_gpu,
                   const NcclOptions& options)
      : device_(device),
        rank_(rank),
        ranks_(ranks),
        shares_gpu_(shares_gpu),
        options_(options),
        comm_(device, rank, ranks, options) {}
  void connect(const ncclUniqueId& id) { comm_.connect(id); }

  [[nodiscard]] std::string id() const override { return "nccl"; }
  [[nodiscard]] std::string description() const override;
  [[nodiscard]] std::string library() const override { return nccl_name(); }
  [[nodiscard]] int rank() const override { return rank_; }
  [[nodiscard]] int size() const override { return ranks_; }
  [[nodiscard]] std::size_t alignment() const override { return kCollectiveAlignment; }
  [[nodiscard]] std::size_t sharding_multiple(DType dtype) const override {
    const bool pads = options_.uneven_shards == UnevenShards::kInPlace && ranks_ > 1;
    return pads ? static_cast<std::size_t>(ranks_) * aligned_elements(dtype) : 1;
  }
  [[nodiscard]] bool shares_gpu() const override { return shares_gpu_; }
  [[nodiscard]] std::string not_used() const override { return not_used_; }
  [[nodiscard]] RefusedHalves refused_halves() override {
    return halves_without_algorithm(comm_, device_, ranks_, options_.uneven_shards);
  }

  void all_reduce(std::byte* data, std::size_t count, DType dtype, Stream& stream) override {
    if (count == 0) return;
    run({"all-reduce", count, name_of(dtype)}, stream, [=](ncclComm_t comm, cudaStream_t queue) {
      return ncclAllReduce(data, data, count, type_of(dtype), ncclSum, comm, queue);
    });
  }
  void reduce_scatter(std::byte* data, std::size_t count, DType dtype, Stream& stream) override;
  void all_gather(std::byte* data, std::size_t count, DType dtype, Stream& stream) override;
  void all_gather(const std::byte* mine, std::size_t bytes, std::byte* received,
                  Stream& stream) override {
    if (bytes == 0) return;
    run({"all-gather", bytes, "bytes"}, stream, [=](ncclComm_t comm, cudaStream_t queue) {
      return ncclAllGather(mine, received, bytes, ncclUint8, comm, queue);
    });
  }
  void all_gather_counted(const std::byte* mine, const std::uint64_t* bytes, std::size_t capacity,
                          std::byte* received, std::uint64_t* received_bytes,
                          Stream& stream) override {
    if (capacity == 0) return;
    run({"all-gather", capacity, "bytes"}, stream, [=](ncclComm_t comm, cudaStream_t queue) {
      return grouped([&] {
        const ncclResult_t result =
            ncclAllGather(bytes, received_bytes, sizeof *bytes, ncclUint8, comm, queue);
        if (result != ncclSuccess) return result;
        return ncclAllGather(mine, received, capacity, ncclUint8, comm, queue);
      });
    });
  }
  void all_to_all(const std::byte* from, std::byte* to, std::span<const PeerBytes> peers,
                  Stream& stream) override;

  void reserve(std::size_t collectives) override { comm_.reserve(collectives); }
  void group_begin() override { grouping_ = true; }
  void group_end() override;
  void watch_graph(Stream& stream) override {
    comm_.enqueue({"graph", 1, "iteration"}, stream,
                  [](ncclComm_t, cudaStream_t) { return ncclSuccess; });
  }
  [[nodiscard]] std::unique_ptr<Buffer> allocate(Device& device, Bytes size) override;

 private:
  void run(const NcclTask& task, Stream& stream, NcclWatchdog::Call call) {
    device_.make_current();
    if (!grouping_) return comm_.enqueue(task, stream, call);
    group_.push_back(std::move(call));
    group_stream_ = &stream;
  }
  /// Returns memory that holds `each` bytes per rank. That is `data` itself if its shards are
  /// equal, otherwise a padded buffer, or null if padding is not used.
  std::byte* blocks_of(std::byte* data, std::size_t bytes, std::size_t each);
  void copy(const std::byte* from, std::byte* to, std::size_t bytes, Stream& stream) {
    device_.copy(stream, from, to, static_cast<Bytes>(bytes));
  }

  CudaDevice& device_;
  const int rank_;
  const int ranks_;
  const bool shares_gpu_;
  const NcclOptions options_;
  NcclWatchdog comm_;
  std::vector<std::unique_ptr<Buffer>> padded_;  // the last is used, others may be on the stream
  bool grouping_ = false;
  std::vector<NcclWatchdog::Call> group_;
  Stream* group_stream_ = nullptr;
  int allocated_ = 0;
  int windows_ = 0;
  int local_registrations_ = 0;
  std::string not_used_;
};

std::string NcclCommunicator::description() const {
  std::string text = nccl_name();
  if (options_.min_ctas > 0) text += fmt::format(", at least {} CTAs", options_.min_ctas);
  if (const auto most = static_cast<unsigned>(options_.max_ctas); std::has_single_bit(most)) {
    text += fmt::format(", at most {} CTAs", most);
  } else if (most > 0) {
    // NCCL rounds the channels of sends and receives up to a power of two.
    text += fmt::format(", at most {} CTAs ({} outside all-to-alls)", std::bit_ceil(most), most);
  }
  if (options_.cta_policy == CtaPolicy::kEfficiency) text += ", as few CTAs as are efficient";
  if (options_.cta_policy == CtaPolicy::kZero) text += ", no CTAs where copy engines do";
  if (options_.register_buffers) {
    std::vector<const char*> ways;
    if (windows_ > 0) ways.push_back(" as windows");
    if (local_registrations_ > 0) ways.push_back(" by ncclCommRegister");
    text += fmt::format(", {} of {} buffers registered{}", windows_ + local_registrations_,
                        allocated_, fmt::join(ways, " and"));
  }
  if (options_.uneven_shards == UnevenShards::kInPlace)
    return text + ", uneven shards padded in place";
  const bool padded = options_.uneven_shards == UnevenShards::kPadded;
  return text + (padded ? ", uneven shards padded" : ", uneven shards by a call for each rank");
}

std::byte* NcclCommunicator::blocks_of(std::byte* data, std::size_t bytes, std::size_t each) {
  const std::size_t room = each * static_cast<std::size_t>(ranks_);
  if (room == bytes) return data;
  // An NCCL group launches its calls at its end, so the padding copies would be out of order.
  if (options_.uneven_shards != UnevenShards::kPadded || grouping_) return nullptr;
  const auto needed = static_cast<Bytes>(room);
  if (padded_.empty() || padded_.back()->size() < needed) {
    padded_.push_back(allocate(device_, 2 * needed));
  }
  return padded_.back()->data();
}

void NcclCommunicator::reduce_scatter(std::byte* data, std::size_t count, DType dtype,
                                      Stream& stream) {
  if (count == 0) return;
  const NcclTask task{"reduce-scatter", count, name_of(dtype)};
  const auto element = static_cast<std::size_t>(size_of(dtype));
  const Shard own = nccl_shard(count, dtype, rank_, ranks_);
  const std::size_t each = ranks_ == 1 ? count : full_shard(count, ranks_, aligned_elements(dtype));
  if (std::byte* const blocks = blocks_of(data, count * element, each * element)) {
    std::byte* const mine = blocks + each * element * static_cast<std::size_t>(rank_);
    if (blocks != data) copy(data, blocks, count * element, stream);
    run(task, stream, [=](ncclComm_t comm, cudaStream_t queue) {
      return ncclReduceScatter(blocks, mine, each, type_of(dtype), ncclSum, comm, queue);
    });
    if (blocks != data) copy(mine, data + own.begin * element, own.count * element, stream);
    return;
  }
  run(task, stream, [=, ranks = ranks_](ncclComm_t comm, cudaStream_t queue) {
    return reduce_to_shards(data, count, dtype, ranks, comm, queue);
  });
}

void NcclCommunicator::all_gather(std::byte* data, std::size_t count, DType dtype, Stream& stream) {
  if (count == 0) return;
  const NcclTask task{"all-gather", count, name_of(dtype)};
  const auto element = static_cast<std::size_t>(size_of(dtype));
  const Shard own = nccl_shard(count, dtype, rank_, ranks_);
  const std::size_t each = ranks_ == 1 ? count : full_shard(count, ranks_, aligned_elements(dtype));
  if (std::byte* const blocks = blocks_of(data, count * element, each * element)) {
    std::byte* const mine = blocks + each * element * static_cast<std::size_t>(rank_);
    if (blocks != data) copy(data + own.begin * element, mine, own.count * element, stream);
    run(task, stream, [=](ncclComm_t comm, cudaStream_t queue) {
      return ncclAllGather(mine, blocks, each, type_of(dtype), comm, queue);
    });
    if (blocks != data) copy(blocks, data, count * element, stream);
    return;
  }
  run(task, stream, [=, rank = rank_, ranks = ranks_](ncclComm_t comm, cudaStream_t queue) {
    return gather_shards(data, count, dtype, rank, ranks, comm, queue);
  });
}

// NCCL has ncclAlltoAll only since 2.28, and only for equal sizes. Empty messages are left out,
// because NCCL would connect their pairs.
void NcclCommunicator::all_to_all(const std::byte* from, std::byte* to,
                                  std::span<const PeerBytes> peers, Stream& stream) {
  MERGEWISE_CHECK(std::ssize(peers) == ranks_, "an all-to-all names every rank");
  const PeerBytes& own = peers[static_cast<std::size_t>(rank_)];
  if (own.sent.count > 0 && from + own.sent.begin != to + own.received.begin) {
    copy(from + own.sent.begin, to + own.received.begin, own.sent.count, stream);
  }
  std::size_t bytes = 0;
  bool exchanges = false;
  for (const PeerBytes& peer : peers) {
    bytes += peer.sent.count;
    exchanges = exchanges || (&peer != &own && peer.sent.count + peer.received.count > 0);
  }
  if (!exchanges) return;
  run({"all-to-all", bytes, "bytes"}, stream,
      [=, rank = rank_](ncclComm_t comm, cudaStream_t queue) {
        return grouped([&] { return send_and_receive(from, to, peers, rank, comm, queue); });
      });
}

std::unique_ptr<Buffer> NcclCommunicator::allocate(Device& device, Bytes size) {
  if (!options_.register_buffers || size == 0) return device.allocate(size);
  // Collectives on symmetric memory know no such policy.
  const int flags =
      options_.cta_policy == CtaPolicy::kEfficiency ? NCCL_WIN_DEFAULT : NCCL_WIN_COLL_SYMMETRIC;
  auto buffer = std::make_unique<RegisteredBuffer>(
      comm_, size, has_windows() ? std::optional(flags) : std::nullopt);
  ++allocated_;
  if (buffer->registration() == Registration::kWindow) {
    ++windows_;
  } else if (buffer->registration() == Registration::kLocal) {
    ++local_registrations_;
    if (options_.cta_policy == CtaPolicy::kZero)
      not_used_ = "cta_policy not used because " + buffer->why_no_window();
  } else {
    not_used_ = fmt::format(
        "register_buffers not used because {}, and ncclCommRegister gave no handle, as with "
        "NCCL_LOCAL_REGISTER=0",
        buffer->why_no_window());
  }
  return buffer;
}

void NcclCommunicator::group_end() {
  grouping_ = false;
  const std::vector<NcclWatchdog::Call> calls = std::exchange(group_, {});
  if (calls.empty()) return;
  run({"group", calls.size(), "collectives"}, *group_stream_,
      [&calls](ncclComm_t comm, cudaStream_t queue) {
        return grouped([&] {
          ncclResult_t result = ncclSuccess;
          for (const NcclWatchdog::Call& call : calls) {
            if (result == ncclSuccess) result = call(comm, queue);
          }
          return result;
        });
      });
}

}  // namespace

std::string unsupported_by_nccl(const NcclOptions& options) {
  if (options.cta_policy == CtaPolicy::kDefault || has_windows()) return "";
  return fmt::format("'cta_policy' needs NCCL 2.28 or later, but this is {}", nccl_name());
}

std::unique_ptr<Communicator> make_nccl_communicator(ControlPlane& control, int ranks,
                                                     CudaDevice& device,
                                                     const NcclOptions& options) {
  if (ranks < 1 || ranks > control.size()) {
    throw InputError(fmt::format("a communicator of {} ranks was asked for, but there are {}",
                                 ranks, control.size()));
  }
  if (control.rank() >= ranks) return nullptr;
  check_blocking();
  const std::string scope = control.numbered(fmt::format("nccl/{}", ranks));
  NcclOptions own = options;
  own.timed_out = control.timeout_flag();
  const bool shared =
      prepare_shared_gpus(exchange(control, scope, ranks, device.gpu().uuid), control.rank());
  auto communicator =
      std::make_unique<NcclCommunicator>(device, control.rank(), ranks, shared, own);
  communicator->connect(share_id(control, scope));
  return communicator;
}

}  // namespace mergewise
