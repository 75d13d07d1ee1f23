// SPDX-License-Identifier: Apache-2.0
// Executes iterations of a bucketing plan. Compute runs on one stream and collectives on another,
// and events order them as the performance model assumes. The same code serves every device and
// communicator.
#pragma once

#include "bench/core/communication_stream.hpp"
#include "bench/device/device.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/runtime/collective/communicator.hpp"
#include "bench/runtime/nvtx/ranges.hpp"
#include "bench/runtime/replay/bucket_compressor.hpp"
#include "bench/runtime/replay/device_floats.hpp"
#include "bench/runtime/replay/eager_host.hpp"
#include "bench/runtime/replay/gathered_weights.hpp"
#include "bench/runtime/replay/span_recorder.hpp"
#include "kernels/compute/compute.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace mergewise {

class OrderCheck;
struct ReferenceMemory;

/// Enqueues a collective in place on `count` elements. For an all-gather, `count` includes the
/// shards of all ranks. An all-to-all does not work in place, and is not allowed.
void enqueue(Collective collective, Communicator& communicator, std::byte* data, std::size_t count,
             DType dtype, Stream& stream);

/// Where a bucket's gradients are stored when they are sent.
enum class Buffers {
  /// All gradients are in one flat buffer in ready order. A bucket is a slice and needs no copy.
  kSlice,
  /// Each tensor is copied into a fusion buffer and back, as in frameworks that do not own the
  /// gradients.
  kCopy,
  /// Each tensor is sent in place by its own collective, and those of a bucket are launched as one.
  /// With a compressor this is the same as kSlice.
  kApart,
};

/// The structure of one optimizer step.
struct Iteration {
  /// The number of micro-batches. All but the last run without communication.
  int accumulation = 1;
  /// The first forward step that uses each tensor, for plans that overlap communication with the
  /// next forward pass. If it is empty, the first step needs all tensors.
  std::vector<std::size_t> forward_step;
};

enum class ReplayedPasses { kAll, kLastBackward };

/// A plan that is ready to run, with each bucket's element range and events. Replayer::prepare()
/// creates it.
struct PreparedPlan {
  struct PreparedBucket {
    Group planned;
    std::size_t offset = 0;         ///< the elements of all earlier tensors, without padding
    std::size_t count = 0;          ///< elements
    std::size_t forward_step = 0;   ///< the forward step that first needs its tensors
    std::unique_ptr<Event> ready;   ///< to be sent
    std::unique_ptr<Event> done;    ///< arrived
    std::unique_ptr<Event> worked;  ///< the forward pass has got to it
    std::size_t sent_after = 0;     ///< the tensors that are ready when the backward pass sends it
    /// The buckets whose tensors its collective carries, in ready order. That is the bucket itself,
    /// but one part of FSDP's root carries all parts, and the others carry none.
    std::vector<std::size_t> carries{};
  };
  std::string strategy;
  std::vector<PreparedBucket> buckets;
  /// The number of buckets that the backward pass issues. The norm follows them, if there is one.
  /// The next forward pass issues the others.
  std::size_t backward_buckets = 0;
  bool holds = false;  ///< Some buckets wait for a fixed delay after the backward pass starts.
  std::size_t tensor_count = 0;
  /// The element at which each tensor begins in the flat buffers. Every bucket is aligned for the
  /// communicator, like DDP's, which are allocations of their own.
  std::vector<std::size_t> places{};
  std::unique_ptr<PlanMessages> messages{};  ///< where gradients are compressed
  /// The iteration that Replayer::capture() recorded, which run() launches if it is set. It refers
  /// to the members above and to the replayer.
  std::unique_ptr<Graph> graph{};
  /// These index `buckets`, which are in the order of sending. The first has those that the
  /// backward pass fills, and the second those that the next forward pass waits for.
  std::vector<std::size_t> ready_order{};
  std::vector<std::size_t> forward_order{};
  std::unique_ptr<Buffer> norm{};  ///< the number that is summed for it; null if there is no norm

  /// Whether the backward pass waits for each previous bucket, in every micro-batch.
  bool zero_waits = false;
  /// What the earlier micro-batches of such a plan send, so that no gradient is summed twice.
  std::unique_ptr<Buffer> early_gradients{};
  /// The bucket that carries the reduce-scatter of FSDP's root. Its twin carries the all-gather.
  std::optional<std::size_t> root{};
  /// It is set if the all-gathers carry weights of another type, and leave the gradients in shards.
  std::optional<WeightMessages> weights{};
  CommunicationStream stream = CommunicationStream::kCommon;
  /// The passes before the last backward pass take the same time with any buckets that all arrive
  /// within the step, so a comparison of such plans may leave them out.
  ReplayedPasses passes = ReplayedPasses::kAll;
  bool follows_host = true;  ///< whether the replayer's EagerHost, if it has one, holds the layers
  bool stamps_forward = false;  ///< whether its steps record when their last backward pass begins
  std::vector<SpanRecorder> recorders{};  ///< one for each iteration of its longest recorded block

  /// Returns the elements that this bucket's collective carries, without padding.
  [[nodiscard]] std::size_t carried_elements(std::size_t bucket) const;
  [[nodiscard]] bool reaches_forward() const { return !forward_order.empty(); }
};

/// Owns the gradients and the streams of one rank. Used by one thread. All ranks make the same
/// calls.
class Replayer {
 public:
  /// A hook that lets the caller mark on the communication stream which bucket is in flight or
  /// next. It is called while enqueueing: with a bucket's index before the stream waits for that
  /// bucket, and with -1 after the last one. It may be empty.
  using BucketHook = std::function<void(Stream& communication, std::int64_t bucket)>;

  /// `tensor_bytes` is in ready order and holds whole elements of `dtype`. The referenced objects
  /// must outlive the replayer. With a compressor, a bucket is compressed after packing and
  /// decompressed before unpacking. The error-feedback state carries over from plan to plan until
  /// verify() resets it.
  Replayer(Device& device, Communicator& communicator, Compute& compute,
           const std::vector<Bytes>& tensor_bytes, Buffers buffers, BucketHook on_bucket,
           Iteration iteration = {}, Compression compression = {}, DType dtype = DType::kFloat32);
  ~Replayer();
  Replayer(const Replayer&) = delete;
  Replayer& operator=(const Replayer&) = delete;

  /// Takes the stream for plans that ask for a high priority. Call it before it runs any of them.
  void set_high_priority_stream(std::unique_ptr<Stream> stream) {
    high_priority_stream_ = std::move(stream);
  }
  /// Takes the host that paces the layers, or null. Call it before anything runs. Its steps must
  /// not be captured.
  void set_host(std::unique_ptr<EagerHost> host) { host_ = std::move(host); }
  /// Says how long a forward pass takes, which plans that leave it out need with a host.
  void set_forward_time(Nanoseconds time_ns) {
    if (host_) host_->set_forward_time(time_ns);
  }
  /// Sets the NVTX ranges for later iterations.
  void set_ranges(Ranges ranges) { ranges_ = std::move(ranges); }
  /// Names the NVTX range around each later block. run() calls `while_running`, which may be empty,
  /// when a block is enqueued and before it waits for the streams.
  void set_phase(const std::string& name, std::function<void()> while_running = {}) {
    ranges_.name_blocks(name);
    while_running_ = std::move(while_running);
  }
  /// Gives each iteration of run() an NVTX range with the name of this case, until the next phase.
  void mark_timed_steps(const std::string& of_case) { ranges_.name_steps(of_case); }

  /// Creates the plan's events and message buffers. Throws UnsupportedError for a plan that can
  /// only be simulated (see check_replayable()).
  [[nodiscard]] PreparedPlan prepare(const MergePlan& plan) const;
  /// Returns a plan that runs only the compute, without any communication.
  [[nodiscard]] PreparedPlan prepare_compute_alone() const;

  /// Captures one iteration as a device graph and stores it in the plan, which must have run
  /// before. This is not allowed with a compressor, whose work differs in every iteration. It does
  /// nothing on a device without graphs.
  void capture(PreparedPlan& plan);

  /// Runs iterations without host synchronization between them. `stamps` receives iterations + 1
  /// timestamps of the compute stream: the start, and the end of each iteration. An iteration
  /// normally begins with a forward pass. If the plan overlaps with the next forward pass, it
  /// begins with a backward pass instead, and an untimed forward pass precedes the block. An
  /// all-reduce of one element then realigns the ranks. It does not allocate if `stamps` has the
  /// capacity and a block this long ran before.
  void run(PreparedPlan& plan, int iterations, std::vector<Stamp>& stamps);
  /// Returns how long each iteration of the plan's latest block ran before its last backward pass,
  /// which is its forward pass without accumulation. Nothing is known of a graph, of a plan that
  /// lacks `stamps_forward`, and of one whose collectives overlap with that time.
  [[nodiscard]] std::vector<Nanoseconds> forward_times(const PreparedPlan& plan,
                                                       int iterations) const;
  /// Runs iterations like run(), but without a graph, and records timestamps around every stage of
  /// every bucket. With `watches_host`, the spans show where the device waited for the calling
  /// thread. That must be the same in all calls for one plan.
  [[nodiscard]] std::vector<IterationStamps> run_with_spans(PreparedPlan& plan, int iterations,
                                                            bool watches_host = false);
  /// Creates the events of such a block. Call it before the barrier of a timed block.
  void make_recorders(PreparedPlan& plan, int iterations, bool watches_host = false);
  /// Returns an upper bound on the events that record one iteration.
  [[nodiscard]] std::size_t span_events(const PreparedPlan& plan) const;
  /// Runs one iteration, and returns how long the calling thread took to enqueue it. It lets the
  /// streams drain every few layers, outside that time, so a full launch queue adds nothing.
  [[nodiscard]] Nanoseconds time_enqueueing(PreparedPlan& plan);
  /// Sends the plan's buckets once, back to back, while the compute stream is idle.
  void run_collectives(PreparedPlan& plan);
  /// The times of compute alone, measured with an event after each forward step and each tensor.
  struct LayerTimes {
    Nanoseconds forward_ns = 0;                 ///< of the pass
    std::vector<Nanoseconds> forward_steps_ns;  ///< of each step
    std::vector<Nanoseconds> backward_ns;       ///< that ends with each tensor ready
  };
  [[nodiscard]] std::vector<LayerTimes> run_layers(int iterations);

  /// Runs one iteration on known gradients, and returns its duration. Every element is compared
  /// with the exact sum. With a compressor, the iteration starts from zero error-feedback state,
  /// and both mean and state are compared with CompressedReference or ReferenceMeans. A mismatch
  /// throws VerificationError, which names the strategy, bucket, tensor (by its index in ready
  /// order), element, both values and the compressor. Afterwards the gradients are zero, so that
  /// timed iterations never overflow. With a compressor they are nearly normal instead, because its
  /// work may depend on the values, and its state and message totals are cleared.
  /// If the plan gathers weights of another type, each rank checks its shard of the sums, and all
  /// weights. It always runs the compressor's real kernels. It also throws if a collective started
  /// before its gradients were ready, or if a bucket was used before it had arrived. A plan with a
  /// graph takes a second iteration for that. Compressed buckets that arrive in the next forward
  /// pass are checked after several iterations, between which the host does not synchronize. On a
  /// device that does not compute, it checks nothing.
  Nanoseconds verify(PreparedPlan& plan);
  /// Does the same, but leaves the test values in the buffers, since the next verification would
  /// overwrite them again. The next block replaces them.
  Nanoseconds verify_only(PreparedPlan& plan);
  /// Does the work that would otherwise precede the plan's next block, and that takes each rank
  /// another time. Call it before the barrier of a timed block.
  void make_ready(PreparedPlan& plan);

  [[nodiscard]] bool simulates_kernels() const { return compression_.simulated.has_value(); }
  [[nodiscard]] Stream& compute_stream() { return *compute_stream_; }
  [[nodiscard]] Stream& communication_stream(const PreparedPlan& plan);

  // The pointers below refer to device memory. The host must access it with Device::upload() and
  // download().

  /// Elements of all gradients.
  [[nodiscard]] std::size_t elements() const { return offsets_.back(); }
  [[nodiscard]] std::byte* gradients();
  /// Returns the optimizer's input. With a compressor, these are the means, in a separate buffer.
  /// Otherwise they are the sums, which overwrite the gradients.
  [[nodiscard]] std::byte* results();
  /// Returns this rank's error-feedback state, which is empty without a compressor.
  [[nodiscard]] std::span<float> compressor_state();
  /// Returns the memory that collectives work on: the gradients, or the fusion buffer with kCopy.
  [[nodiscard]] std::byte* send_buffer();

 private:
  // An iteration that is being enqueued.
  struct Pass {
    PreparedPlan& plan;
    Event& backward_start;
    SpanRecorder* spans;          // null but in the span pass
    Stamp* drained_ns = nullptr;  // null but in time_enqueueing()
    OrderCheck* order = nullptr;  // null but in verify()
    bool is_early = false;        // a micro-batch before the last
  };
  enum class Kernels { kAsConfigured, kReal };

  void run(PreparedPlan& plan, int iterations, std::vector<Stamp>& stamps, Kernels kernels,
           OrderCheck* order = nullptr);
  [[nodiscard]] std::unique_ptr<Graph> capture(PreparedPlan& plan, OrderCheck* order);
  void begin_block(PreparedPlan& plan, int iterations, Kernels kernels = Kernels::kAsConfigured);
  void enqueue_untimed_forward(const PreparedPlan& plan);
  [[nodiscard]] EagerHost* host_of(const PreparedPlan& plan) const {
    return plan.follows_host ? host_.get() : nullptr;
  }
  void launch_forward(EagerHost* host, std::size_t begin, std::size_t end);
  void launch_backward(EagerHost* host, std::size_t tensor);
  [[nodiscard]] const SimulatedKernels* simulated_kernels(const Pass& pass) const;
  void enqueue_packing(const Pass& pass, std::size_t index);
  void launch(PreparedPlan& plan);
  void end_block(PreparedPlan& plan);
  void enqueue_iteration(const Pass& pass);
  void enqueue_earlier_passes(const Pass& pass);
  void enqueue_forward(const Pass& pass);
  void enqueue_forward(const Pass& pass, std::size_t begin, std::size_t end);
  void enqueue_backward(const Pass& pass);
  void enqueue_backward(const Pass& pass, std::size_t tensor);
  void enqueue_communicating_backward(const Pass& pass);
  void enqueue_waiting_forward(const Pass& pass);
  void enqueue_collective(const Pass& pass, std::size_t index);
  void enqueue_transfer(const Pass& pass, std::size_t index);
  void enqueue_uncompressed(const Pass& pass, std::size_t index);
  void enqueue_early_micro_batch(const Pass& pass);
  void enqueue_pause(const Pass& pass, std::size_t index);
  void enqueue_norm(const Pass& pass);
  void enqueue_stages(const Pass& pass, std::size_t index);
  void enqueue_arrival(const Pass& pass, std::size_t index);
  void synchronize();
  void drain(const Pass& pass);
  [[nodiscard]] std::vector<std::size_t> places_for(const MergePlan& plan) const;
  [[nodiscard]] std::size_t padded_elements() const;
  [[nodiscard]] std::size_t sent_elements(Collective collective, std::size_t count) const;
  [[nodiscard]] std::size_t sending_micro_batches(const PreparedPlan& plan) const {
    return plan.zero_waits ? static_cast<std::size_t>(iteration_.accumulation) : 1;
  }
  [[nodiscard]] std::size_t stages() const {
    return compressor_ ? compressor_->stages().size() : 1;
  }
  [[nodiscard]] Range open_range(Stream& stream, const Pass& pass, RangeKind kind,
                                 std::size_t bucket);
  void open(const Pass& pass, Lane lane);
  void close(const Pass& pass, Activity activity, std::size_t index);
  void copy_tensors(const PreparedPlan& plan, std::size_t bucket, Buffer& from, Buffer& to);
  [[nodiscard]] std::size_t forward_step_of(const Group& bucket) const;
  void clear_outputs();
  void reset_gradients();
  void compress_once(PreparedPlan& plan);
  void fill_known_gradients(const PreparedPlan& plan);
  void check_results(const PreparedPlan& plan, std::uint32_t iteration, int steps);
  [[nodiscard]] WeightMessages prepare_weights(const PreparedPlan& plan, DType dtype) const;
  [[nodiscard]] Shard summed_part(const PreparedPlan& plan, std::size_t bucket,
                                  std::size_t tensor) const;
  void check_sums(const PreparedPlan& plan);
  void set_norm(const PreparedPlan& plan, float value);
  void check_norm(const PreparedPlan& plan);
  void check_means(const PreparedPlan& plan, std::uint32_t iteration, int steps);
  void check_two_rounds(const PreparedPlan& plan, std::uint32_t iteration);
  void compare(const PreparedPlan& plan, std::size_t offset, const char* what, DeviceFloats& reader,
               const void* found, std::span<const float> expected, float tolerance,
               std::size_t floats);
  [[nodiscard]] Bytes bytes_of(std::size_t count) const {
    return static_cast<Bytes>(count) * size_of(dtype_);
  }

  Device& device_;
  Communicator& communicator_;
  Compute& compute_;
  Buffers buffers_;
  DType dtype_;
  BucketHook on_bucket_;
  Iteration iteration_;
  Compression compression_;
  std::unique_ptr<EagerHost> host_;
  Ranges ranges_;
  std::function<void()> while_running_;
  bool has_test_values_ = false;      // The gradients are not yet those for timed steps.
  std::vector<std::size_t> offsets_;  // in elements, one longer than the tensors
  std::unique_ptr<Buffer> gradient_buffer_;
  std::unique_ptr<Buffer> fusion_buffer_;   // only with kCopy
  std::unique_ptr<Buffer> barrier_buffer_;  // the element whose all-reduce realigns the ranks
  // This exists only with a compressor. If means were decompressed into the gradients, each
  // iteration would compress the previous one's output.
  std::unique_ptr<Buffer> mean_buffer_;
  std::unique_ptr<BucketCompressor> compressor_;
  std::unique_ptr<GatheredWeights> weights_;
  std::shared_ptr<ReferenceMemory> reference_memory_;  // only between verifications
  DeviceFloats floats_;                                // of gradients and results
  DeviceFloats state_io_;  // of the error-feedback state, which is always fp32
  // The events must be declared before the streams, whose destructors still run queued records.
  std::unique_ptr<Event> start_;
  std::unique_ptr<Event> captured_backward_start_;  // of all graphs, which run one after the other
  // One per iteration of the largest block so far.
  std::vector<std::unique_ptr<Event>> ends_;
  std::vector<std::unique_ptr<Event>> backward_starts_;
  std::unique_ptr<Stream> compute_stream_;
  std::unique_ptr<Stream> common_stream_;
  std::unique_ptr<Stream> high_priority_stream_;
  // One of these two. It changes only between blocks, when all streams are idle.
  Stream* communication_stream_ = common_stream_.get();
};

}  // namespace mergewise
