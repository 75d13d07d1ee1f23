// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/nccl/nccl_watchdog.hpp"

#include "bench/core/error.hpp"
#include "bench/distributed/control/collective_timeout.hpp"
#include "bench/runtime/collective/nccl/nccl_compat.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <future>
#include <utility>

namespace mergewise {
namespace {

std::chrono::nanoseconds duration(Nanoseconds time) {
  return std::chrono::nanoseconds(static_cast<std::int64_t>(time));
}

// Captured work does not run yet, and querying an event inside a capture is an error.
bool is_captured(Stream& stream) {
  cudaStreamCaptureStatus status = cudaStreamCaptureStatusNone;
  return cudaStreamIsCapturing(as_cuda(stream), &status) == cudaSuccess &&
         status != cudaStreamCaptureStatusNone;
}

// NCCL reports a full /dev/shm as a system error, and has freed its own files by then. A container
// has 64 MiB there unless it was given more.
std::string shared_memory_hint(ncclResult_t result) {
  constexpr std::uintmax_t kEnough = 1 << 30;
  std::error_code unknown;
  const std::uintmax_t left = std::filesystem::space("/dev/shm", unknown).available;
  if (result != ncclSystemError || unknown || left >= kEnough) return "";
  return fmt::format("/dev/shm has only {} free, so start a container with --shm-size=1g; ",
                     human_bytes(static_cast<Bytes>(left)));
}

std::string reason_of(ncclResult_t result) {
  return fmt::format("{} ({}); {}with NCCL_DEBUG=WARN it says more", ncclGetErrorString(result),
                     ncclGetLastError(nullptr), shared_memory_hint(result));
}

// An older NCCL cannot launch its kernels on these GPUs, and reports only an error of CUDA.
std::string old_version_hint(int capability) {
  constexpr int kCapabilityOfRtx5090 = 120;
  constexpr int kFirstVersionForIt = 22600;
  int version = 0;
  (void)ncclGetVersion(&version);
  if (capability < kCapabilityOfRtx5090 || version >= kFirstVersionForIt) return "";
  return fmt::format(
      "GPUs such as the RTX 5090 need NCCL 2.26 or later, but this is {}.{}, so put a newer one "
      "into LD_LIBRARY_PATH; ",
      version / 10000, version / 100 % 100);
}

}  // namespace

NcclWatchdog::NcclWatchdog(const CudaDevice& device, int rank, int ranks, NcclOptions options)
    : device_(device), rank_(rank), ranks_(ranks), options_(std::move(options)) {
  watcher_ = std::thread([this] { watch(); });
}

NcclWatchdog::~NcclWatchdog() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  changed_.notify_all();
  watcher_.join();
  if (closes_in_time(failure_.empty() ? &ncclCommDestroy : &ncclCommAbort, comm_)) return;
  const auto& report = failure_.empty() ? options_.on_slow_close : options_.on_stuck;
  report(fmt::format("rank {}: NCCL does not close {} ranks' connection within {}", rank_, ranks_,
                     human_time(options_.grace_ns)));
}

void NcclWatchdog::connect(const ncclUniqueId& id) {
  NcclConfig config;
  config.blocking = 1;
  if (options_.min_ctas > 0) {
    constexpr int kMaxChannels = 64;
    config.min_ctas = options_.min_ctas;
    config.max_ctas = kMaxChannels;  // NCCL rejects a minimum without a maximum.
  }
  if (options_.max_ctas > 0) config.max_ctas = options_.max_ctas;
  config.cta_policy = static_cast<int>(options_.cta_policy);
  call(connection(), [&](ncclComm_t) {
    ncclComm_t comm = nullptr;
    const ncclResult_t result =
        ncclCommInitRankConfig(&comm, ranks_, id, rank_, reinterpret_cast<ncclConfig_t*>(&config));
    const std::lock_guard lock(mutex_);
    comm_ = comm;
    return result;
  });
}

void NcclWatchdog::call(const NcclTask& task,
                        const std::function<ncclResult_t(ncclComm_t comm)>& call) {
  end(begin(task) ? call(comm_) : ncclSuccess, nullptr);
  const std::lock_guard lock(mutex_);
  if (!failure_.empty()) throw BackendError(failure_);
}

void NcclWatchdog::enqueue(const NcclTask& task, Stream& stream, const Call& call) {
  end(begin(task) ? call(comm_, as_cuda(stream)) : ncclSuccess, &stream);
}

void NcclWatchdog::reserve(std::size_t calls) {
  device_.make_current();
  const std::lock_guard lock(mutex_);
  drop_ended();
  while (idle_events_.size() < calls)
    idle_events_.push_back(make_event(cudaEventDisableTiming, device_.gpu_rank()));
}

// False after a failure: nothing is called then.
bool NcclWatchdog::begin(const NcclTask& task) {
  const std::lock_guard lock(mutex_);
  if (!failure_.empty()) return false;
  if (pending_.empty()) since_ = now();
  pending_.push_back({task, nullptr, nullptr});
  calling_ = true;
  return true;
}

void NcclWatchdog::end(ncclResult_t result, Stream* stream) {
  const std::lock_guard lock(mutex_);
  if (std::exchange(calling_, false)) {
    Pending& last = pending_.back();
    if (result != ncclSuccess) fail(last.task, reason_of(result));
    if (failure_.empty() && stream != nullptr && !is_captured(*stream)) mark_end(last, *stream);
    if (last.end == nullptr) pending_.pop_back();
  }
  if (failure_.empty()) return;
  if (stream != nullptr) failure_of(*stream)->set(failure_);
  changed_.notify_all();
}

// The stream reaches an event once it has done the work.
void NcclWatchdog::mark_end(Pending& pending, Stream& stream) {
  try {
    if (idle_events_.empty()) {
      idle_events_.push_back(make_event(cudaEventDisableTiming, device_.gpu_rank()));
    }
    check_call(cudaEventRecord(idle_events_.back().get(), as_cuda(stream)), "cudaEventRecord",
               device_.gpu_rank());
  } catch (const BackendError& error) {
    return fail(pending.task, error.what());
  }
  pending.end = std::move(idle_events_.back());
  idle_events_.pop_back();
  pending.stream = failure_of(stream);
}

void NcclWatchdog::fail(const NcclTask& task, const std::string& reason) {
  if (!failure_.empty()) return;
  failure_ = fmt::format("rank {}: NCCL's {} of {} {} between {} ranks failed: {}{}", rank_,
                         task.name, task.count, task.unit, ranks_,
                         old_version_hint(device_.gpu().capability), reason);
  for (const Pending& pending : pending_) {
    if (pending.stream != nullptr) pending.stream->set(failure_);
  }
}

void NcclWatchdog::watch() {
  std::unique_lock lock(mutex_);
  const auto over = [this] { return closing_ || !failure_.empty(); };
  while (!changed_.wait_for(lock, duration(options_.timeout_ns / 1000), over)) poll();
  if (failure_.empty()) return;
  // An abort frees the communicator, which a call may still be using.
  const bool unused =
      changed_.wait_for(lock, duration(options_.grace_ns), [this] { return !calling_; });
  const std::string failure = failure_;
  ncclComm* const comm = unused ? std::exchange(comm_, nullptr) : nullptr;
  lock.unlock();
  if (!unused || !closes_in_time(&ncclCommAbort, comm)) options_.on_stuck(failure);
}

void NcclWatchdog::drop_ended() {
  // Calls end in order, so a binary search suffices. That matters because enqueueing waits for this
  // lock.
  const auto running = std::ranges::partition_point(pending_, [](const Pending& pending) {
    return pending.end != nullptr && cudaEventQuery(pending.end.get()) != cudaErrorNotReady;
  });
  if (running != pending_.begin()) since_ = now();
  for (auto ended = pending_.begin(); ended != running; ++ended) {
    idle_events_.push_back(std::move(ended->end));
  }
  pending_.erase(pending_.begin(), running);
}

// Drops the calls that have ended, and checks for asynchronous errors and for the timeout.
void NcclWatchdog::poll() {
  // Without this, CUDA would also create a context on the first GPU.
  if (!std::exchange(has_polled_, true)) (void)cudaSetDevice(device_.gpu_rank().gpu);
  drop_ended();
  const NcclTask task = pending_.empty() ? connection() : pending_.front().task;
  ncclResult_t result = ncclSuccess;
  if (comm_ != nullptr) (void)ncclCommGetAsyncError(comm_, &result);
  if (result != ncclSuccess && result != ncclInProgress) {
    fail(task, reason_of(result));
  } else if (!pending_.empty() && static_cast<Nanoseconds>(now() - since_) > options_.timeout_ns) {
    if (options_.timed_out) *options_.timed_out = TimedOut::kNccl;
    fail(task, fmt::format("{} {}", kCollectiveTimedOut, human_time(options_.timeout_ns)));
  }
}

// Runs `last` in a detached thread, which is abandoned if NCCL hangs. Returns whether it ended
// within the grace period.
bool NcclWatchdog::closes_in_time(ncclResult_t (*last)(ncclComm_t), ncclComm_t comm) const {
  if (comm == nullptr) return true;
  std::packaged_task<void()> task([last, comm, gpu = device_.gpu_rank().gpu] {
    (void)cudaSetDevice(gpu);
    (void)last(comm);
  });
  const std::future<void> returned = task.get_future();
  std::thread(std::move(task)).detach();
  return returned.wait_for(duration(options_.grace_ns)) == std::future_status::ready;
}

}  // namespace mergewise
