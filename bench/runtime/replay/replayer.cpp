// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/replay/replayer.hpp"

#include "bench/core/error.hpp"
#include "bench/plan/timeline_limits.hpp"
#include "bench/runtime/replay/gradients.hpp"
#include "bench/runtime/replay/message_compressor.hpp"
#include "bench/runtime/replay/order_check.hpp"
#include "bench/runtime/replay/two_round_compressor.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <span>

namespace mergewise {
namespace {

std::vector<std::size_t> element_offsets(const std::vector<Bytes>& tensor_bytes, DType dtype) {
  std::vector<std::size_t> offsets{0};
  offsets.reserve(tensor_bytes.size() + 1);
  for (const Bytes bytes : tensor_bytes) {
    MERGEWISE_CHECK(bytes >= 0 && bytes % size_of(dtype) == 0, "gradients are whole elements");
    offsets.push_back(offsets.back() + static_cast<std::size_t>(bytes / size_of(dtype)));
  }
  return offsets;
}

// Marks the tensors that the next forward pass may use once this collective has ended.
void mark_usable(OrderCheck& order, const PreparedPlan& plan, std::size_t index, Stream& stream) {
  if ((plan.norm || plan.zero_waits) && index < plan.backward_buckets) return;
  const bool is_the_norm = plan.norm && index == plan.backward_buckets;
  for (std::size_t i = is_the_norm ? 0 : index; i < (is_the_norm ? index : index + 1); ++i) {
    const Group& bucket = plan.buckets[i].planned;
    if (bucket.collective != Collective::kReduceScatter) order.set_arrived(stream, bucket);
  }
}

}  // namespace

void enqueue(Collective collective, Communicator& communicator, std::byte* data, std::size_t count,
             DType dtype, Stream& stream) {
  switch (collective) {
    case Collective::kAllReduce:
      return communicator.all_reduce(data, count, dtype, stream);
    case Collective::kReduceScatter:
      return communicator.reduce_scatter(data, count, dtype, stream);
    case Collective::kAllGather:
      return communicator.all_gather(data, count, dtype, stream);
    case Collective::kAllToAll:
      break;
  }
  MERGEWISE_CHECK(false, "the collective works in place");
}

Replayer::Replayer(Device& device, Communicator& communicator, Compute& compute,
                   const std::vector<Bytes>& tensor_bytes, Buffers buffers, BucketHook on_bucket,
                   Iteration iteration, Compression compression, DType dtype)
    : device_(device),
      communicator_(communicator),
      compute_(compute),
      buffers_(buffers),
      dtype_(dtype),
      on_bucket_(std::move(on_bucket)),
      iteration_(std::move(iteration)),
      compression_(std::move(compression)),
      offsets_(element_offsets(tensor_bytes, dtype)),
      weights_(
          std::make_unique<GatheredWeights>(device, communicator, elements(), tensor_bytes.size())),
      floats_(device, dtype),
      state_io_(device),
      start_(device.create_event()),
      captured_backward_start_(device.create_event(EventUse::kHold)),
      compute_stream_(device.create_stream(StreamRole::kCompute)),
      common_stream_(device.create_stream(StreamRole::kCommunication)) {
  MERGEWISE_CHECK(iteration_.accumulation >= 1, "an iteration has at least one micro-batch");
  MERGEWISE_CHECK(
      iteration_.forward_step.empty() || iteration_.forward_step.size() == tensor_bytes.size(),
      "each tensor is used by a forward step");
  for (const std::size_t step : iteration_.forward_step) {
    MERGEWISE_CHECK(step < compute.forward_steps(), "a tensor is used by a step that is not there");
  }
  const Bytes bytes = bytes_of(padded_elements());
  gradient_buffer_ = communicator.allocate(device, bytes);
  if (buffers_ == Buffers::kCopy) fusion_buffer_ = communicator.allocate(device, bytes);
  if (compression_.blocks != nullptr) {
    compressor_ =
        std::make_unique<TwoRoundCompressor>(device, communicator, compression_, offsets_, dtype);
  } else if (compression_.compressor != nullptr) {
    compressor_ =
        std::make_unique<MessageCompressor>(device, communicator, compression_, offsets_, dtype);
  }
  if (!compressor_) return;
  mean_buffer_ = device.allocate(bytes);
  // Simulated kernels read no values, and whatever needs some makes its own.
  has_test_values_ = simulates_kernels();
  if (!has_test_values_) reset_gradients();
}

Replayer::~Replayer() = default;

std::byte* Replayer::gradients() { return gradient_buffer_->data(); }

std::byte* Replayer::send_buffer() {
  return buffers_ == Buffers::kCopy ? fusion_buffer_->data() : gradients();
}

std::byte* Replayer::results() { return mean_buffer_ ? mean_buffer_->data() : gradients(); }

std::span<float> Replayer::compressor_state() {
  return compressor_ ? compressor_->state() : std::span<float>();
}

void Replayer::copy_tensors(const PreparedPlan& plan, std::size_t bucket, Buffer& from,
                            Buffer& to) {
  const Group& planned = plan.buckets[bucket].planned;
  for (std::size_t tensor = planned.begin; tensor < planned.end; ++tensor) {
    const Bytes offset = bytes_of(plan.places[tensor]);
    const Bytes size = bytes_of(offsets_[tensor + 1] - offsets_[tensor]);
    if (size > 0) device_.copy(*compute_stream_, from.data() + offset, to.data() + offset, size);
  }
}

// Opens an NVTX range for this bucket's work on the stream.
Range Replayer::open_range(Stream& stream, const Pass& pass, RangeKind kind, std::size_t bucket) {
  const PreparedPlan::PreparedBucket& own = pass.plan.buckets[bucket];
  const std::size_t count =
      kind == RangeKind::kCollective ? pass.plan.carried_elements(bucket) : own.count;
  Bytes bytes = is_norm(own.planned) ? kNormBytes : bytes_of(count);
  if (pass.plan.weights && own.planned.collective == Collective::kAllGather)
    bytes = static_cast<Bytes>(count) * size_of(pass.plan.weights->dtype);
  return ranges_.open(stream, {kind, pass.plan.strategy, bucket, bytes});
}

void Replayer::launch_forward(EagerHost* host, std::size_t begin, std::size_t end) {
  if (host == nullptr) return compute_.forward(*compute_stream_, begin, end);
  for (std::size_t step = begin; step < end; ++step) {
    host->launch_forward(*compute_stream_, step);
    compute_.forward(*compute_stream_, step);
  }
}

void Replayer::launch_backward(EagerHost* host, std::size_t tensor) {
  if (host != nullptr) host->launch_backward(*compute_stream_, tensor);
  compute_.backward(*compute_stream_, tensor);
}

void Replayer::enqueue_backward(const Pass& pass, std::size_t tensor) {
  const Bytes bytes = bytes_of(offsets_[tensor + 1] - offsets_[tensor]);
  const Range range =
      ranges_.open(*compute_stream_, {RangeKind::kLayer, pass.plan.strategy, tensor, bytes});
  launch_backward(host_of(pass.plan), tensor);
  drain(pass);
}

void Replayer::open(const Pass& pass, Lane lane) {
  if (pass.spans == nullptr) return;
  pass.spans->open(lane, lane == Lane::kCompute ? *compute_stream_ : *communication_stream_);
}

void Replayer::close(const Pass& pass, Activity activity, std::size_t index) {
  if (pass.spans == nullptr) return;
  if (activity == Activity::kTransfer) {
    pass.spans->close(Lane::kCommunication, *communication_stream_, activity, index);
  } else {
    pass.spans->close(Lane::kCompute, *compute_stream_, activity, index);
  }
}

void Replayer::enqueue_forward(const Pass& pass, std::size_t begin, std::size_t end) {
  // Simulated compute launches once for a whole range, so the pieces are not single layers.
  constexpr std::size_t kStepsPerDrain = 16;
  EagerHost* const host = host_of(pass.plan);
  if (pass.drained_ns == nullptr) return launch_forward(host, begin, end);
  for (std::size_t step = begin; step < end; step += kStepsPerDrain) {
    launch_forward(host, step, std::min(step + kStepsPerDrain, end));
    drain(pass);
  }
}

void Replayer::enqueue_forward(const Pass& pass) {
  const Range range = ranges_.open(*compute_stream_, {RangeKind::kForward, pass.plan.strategy});
  enqueue_forward(pass, 0, compute_.forward_steps());
  close(pass, Activity::kForward, 0);
}

// Enqueues a whole backward pass without communication.
void Replayer::enqueue_backward(const Pass& pass) {
  const Range range = ranges_.open(*compute_stream_, {RangeKind::kBackward, pass.plan.strategy});
  for (std::size_t tensor = 0; tensor < pass.plan.tensor_count; ++tensor) {
    enqueue_backward(pass, tensor);
  }
  close(pass, Activity::kBackward, 0);
}

// Returns null if this pass runs the compressor's kernels, or has no compressor.
const SimulatedKernels* Replayer::simulated_kernels(const Pass& pass) const {
  return pass.plan.messages && pass.plan.messages->skips_kernels ? &compression_.simulated.value()
                                                                 : nullptr;
}

void Replayer::enqueue_packing(const Pass& pass, std::size_t index) {
  const bool copies = buffers_ == Buffers::kCopy;
  if (!copies && !compressor_) return;
  Stream& compute = *compute_stream_;
  if (copies) copy_tensors(pass.plan, index, *gradient_buffer_, *fusion_buffer_);
  const SimulatedKernels* const simulated = simulated_kernels(pass);
  if (simulated != nullptr && copies) compute_.resume_after_work(compute);
  if (compressor_) {
    const Range range = open_range(compute, pass, RangeKind::kCompress, index);
    if (simulated != nullptr) {
      compute_.hold(compute, simulated->cost.compress(bytes_of(pass.plan.buckets[index].count)));
    } else {
      compressor_->compress(*pass.plan.messages, index, compute);
    }
  }
  if (simulated == nullptr) compute_.resume_after_work(compute);
  close(pass, Activity::kPack, index);
}

// Enqueues each bucket's backward work, followed by its packing and compression. A collective is
// enqueued once its bucket and all that are sent before it are ready, because a stream can only
// wait for an event that has been recorded.
void Replayer::enqueue_communicating_backward(const Pass& pass) {
  Stream& compute = *compute_stream_;
  if (pass.plan.holds || pass.plan.stamps_forward) compute.record(pass.backward_start);
  if (pass.plan.buckets.empty()) enqueue_backward(pass);
  std::size_t to_send = 0;
  std::size_t tensor = 0;
  for (const std::size_t i : pass.plan.ready_order) {
    PreparedPlan::PreparedBucket& bucket = pass.plan.buckets[i];
    {
      const Range range = open_range(compute, pass, RangeKind::kBackward, i);
      for (; tensor < bucket.sent_after; ++tensor) enqueue_backward(pass, tensor);
    }
    close(pass, Activity::kBackward, i);
    enqueue_packing(pass, i);
    if (pass.order != nullptr) pass.order->set_ready(compute, bucket.planned);
    compute.record(*bucket.ready);
    if (pass.plan.root && bucket.planned.end == pass.plan.tensor_count) {
      // FSDP reduces its root when the backward pass has ended, and before a last block.
      compute.record(*pass.plan.buckets[*pass.plan.root].ready);
      enqueue_collective(pass, *pass.plan.root);
    }
    for (; to_send < pass.plan.backward_buckets &&
           pass.plan.buckets[to_send].planned.end <= bucket.planned.end;
         ++to_send) {
      if (!pass.plan.buckets[to_send].planned.in_root) enqueue_collective(pass, to_send);
    }
    if (pass.plan.zero_waits && i > 0) enqueue_pause(pass, i - 1);
  }
  if (pass.plan.norm) enqueue_norm(pass);
}

// Stops the compute stream until the bucket has arrived.
void Replayer::enqueue_pause(const Pass& pass, std::size_t index) {
  compute_stream_->wait(*pass.plan.buckets[index].done);
  compute_.resume(*compute_stream_);
  open(pass, Lane::kCompute);
}

// Only ZeRO-2 communicates before the last micro-batch.
void Replayer::enqueue_early_micro_batch(const Pass& pass) {
  const bool reaches_forward = pass.plan.reaches_forward();
  if (pass.plan.zero_waits) {
    enqueue_communicating_backward(pass);
    enqueue_pause(pass, pass.plan.backward_buckets - 1);
  } else if (reaches_forward) {
    enqueue_backward(pass);
  }
  enqueue_forward(pass);
  if (!reaches_forward) enqueue_backward(pass);
}

// No bucket may be used before the norm has arrived, because its update depends on that.
void Replayer::enqueue_norm(const Pass& pass) {
  enqueue_collective(pass, pass.plan.backward_buckets);
  compute_stream_->wait(*pass.plan.buckets[pass.plan.backward_buckets].done);
}

// `ready` is never recorded for the norm, or for a bucket that is gathered for the next forward
// pass. They need none, because the communication stream is in order and the reduce-scatters come
// first.
void Replayer::enqueue_collective(const Pass& pass, std::size_t index) {
  PreparedPlan::PreparedBucket& bucket = pass.plan.buckets[index];
  Stream& communication = *communication_stream_;
  if (EagerHost* const host = host_of(pass.plan)) host->launch_collective();
  if (on_bucket_) on_bucket_(communication, static_cast<std::int64_t>(index));
  // Without this wait, the verification of a plan fails.
  communication.wait(*bucket.ready);
  if (const auto* not_before = std::get_if<NotBefore>(&bucket.planned.release)) {
    device_.hold(communication, pass.backward_start, not_before->after_backward_start);
  } else if (const auto* before_forward = std::get_if<BeforeForward>(&bucket.planned.release)) {
    if (before_forward->issued_with) {
      // This wait changes only times. CudaReplay.OrdersTheStreamsAsThePlanSays checks it.
      communication.wait(*pass.plan.buckets[*before_forward->issued_with].worked);
    }
  }
  if (pass.order != nullptr && index < pass.plan.backward_buckets) {
    for (const std::size_t part : bucket.carries)
      pass.order->before_sending(communication, pass.plan.buckets[part].planned);
  }
  open(pass, Lane::kCommunication);
  const Range range = open_range(communication, pass, RangeKind::kCollective, index);
  enqueue_transfer(pass, index);
  close(pass, Activity::kTransfer, index);
  for (const std::size_t part : bucket.carries) {
    if (pass.order != nullptr) mark_usable(*pass.order, pass.plan, part, communication);
    communication.record(*pass.plan.buckets[part].done);
  }
  if (pass.spans != nullptr) pass.spans->resume_compute();
}

void Replayer::enqueue_transfer(const Pass& pass, std::size_t index) {
  if (compressor_) {
    enqueue_stages(pass, index);
  } else if (is_norm(pass.plan.buckets[index].planned)) {
    communicator_.all_reduce(pass.plan.norm->data(), 1, DType::kFloat32, *communication_stream_);
  } else {
    enqueue_uncompressed(pass, index);
  }
}

void Replayer::enqueue_uncompressed(const Pass& pass, std::size_t index) {
  const PreparedPlan& plan = pass.plan;
  const PreparedPlan::PreparedBucket& bucket = plan.buckets[index];
  const Collective collective = bucket.planned.collective;
  Stream& stream = *communication_stream_;
  if (pass.is_early)
    return enqueue(collective, communicator_, plan.early_gradients->data(), bucket.count, dtype_,
                   stream);
  if (plan.weights && collective == Collective::kAllGather)
    return weights_->enqueue(*plan.weights, index, stream);
  if (buffers_ != Buffers::kApart) {
    const Group& first = plan.buckets[bucket.carries.front()].planned;
    return enqueue(collective, communicator_, send_buffer() + bytes_of(plan.places[first.begin]),
                   sent_elements(collective, plan.carried_elements(index)), dtype_, stream);
  }
  communicator_.group_begin();
  for (const std::size_t part : bucket.carries) {
    const Group& planned = plan.buckets[part].planned;
    for (std::size_t tensor = planned.begin; tensor < planned.end; ++tensor) {
      enqueue(collective, communicator_, gradients() + bytes_of(plan.places[tensor]),
              offsets_[tensor + 1] - offsets_[tensor], dtype_, stream);
    }
  }
  communicator_.group_end();
}

// Enqueues a compressed bucket's transfer. If it has several stages, each gets a range and a span.
void Replayer::enqueue_stages(const Pass& pass, std::size_t index) {
  Stream& stream = *communication_stream_;
  const Bytes bytes = bytes_of(pass.plan.buckets[index].count);
  for (const Stage stage : compressor_->stages()) {
    const bool part = stage != Stage::kWhole;
    const RangeLabel label{RangeKind::kCollective, pass.plan.strategy, index, bytes,
                           name_of(stage)};
    const Range range = part ? ranges_.open(stream, label) : Range();
    if (const SimulatedKernels* simulated = simulated_kernels(pass);
        simulated != nullptr && stage == Stage::kReduce) {
      simulated->between_rounds->resume_after_work(stream);
      simulated->between_rounds->hold(stream, simulated->cost.reduce(bytes));
    } else {
      compressor_->communicate(*pass.plan.messages, index, stage, stream);
    }
    if (part && pass.spans != nullptr) pass.spans->close_stage(stream, stage, index);
  }
}

// Enqueues the compute stream's work on a bucket that has arrived. An optimizer update would belong
// here.
void Replayer::enqueue_arrival(const Pass& pass, std::size_t index) {
  PreparedPlan::PreparedBucket& bucket = pass.plan.buckets[index];
  drain(pass);
  // Without this wait, the verification of a plan fails.
  compute_stream_->wait(*bucket.done);
  const Range update = open_range(*compute_stream_, pass, RangeKind::kUpdate, index);
  if (buffers_ != Buffers::kCopy && !compressor_) return;
  if (pass.order != nullptr) pass.order->before_unpacking(*compute_stream_, bucket.planned);
  open(pass, Lane::kCompute);
  if (compressor_) {
    const Range range = open_range(*compute_stream_, pass, RangeKind::kDecompress, index);
    if (const SimulatedKernels* simulated = simulated_kernels(pass)) {
      // A sleep that ends late shortens the next one, so that many buckets do not add up errors.
      compute_.resume_after_work(*compute_stream_);
      compute_.hold(*compute_stream_, simulated->cost.decompress(bytes_of(bucket.count)));
    } else {
      compressor_->decompress(*pass.plan.messages, index, *compute_stream_);
    }
  }
  if (buffers_ == Buffers::kCopy) {
    copy_tensors(pass.plan, index, *fusion_buffer_,
                 compressor_ ? *mean_buffer_ : *gradient_buffer_);
  }
  close(pass, Activity::kUnpack, index);
}

// Each forward step waits for the buckets that carry its tensors.
void Replayer::enqueue_waiting_forward(const Pass& pass) {
  auto& buckets = pass.plan.buckets;
  const std::size_t steps = compute_.forward_steps();
  const std::vector<std::size_t>& order = pass.plan.forward_order;
  std::size_t next = 0;  // the place in that order of the next bucket to wait for
  // All-gathers that wait for no forward work go back to back, however long the host needs to
  // enqueue the layers.
  std::size_t to_gather = pass.plan.backward_buckets + (pass.plan.norm ? 1 : 0);
  const auto gather_up_to = [&](std::size_t end) {
    for (; to_gather < end || (to_gather < buckets.size() &&
                               buckets[to_gather].planned.release == Release{BeforeForward{}});
         ++to_gather) {
      if (!buckets[to_gather].planned.in_root) enqueue_collective(pass, to_gather);
    }
  };
  if (pass.plan.root) enqueue_collective(pass, buckets.size() - 1 - *pass.plan.root);
  gather_up_to(0);
  for (std::size_t step = 0; step < steps || next < order.size();) {
    for (; next < order.size() && buckets[order[next]].forward_step <= step; ++next) {
      const std::size_t index = order[next];
      const bool gathers = index >= pass.plan.backward_buckets;
      gather_up_to(index + 1);
      enqueue_arrival(pass, index);
      if (gathers) compute_stream_->record(*buckets[index].worked);
    }
    compute_.resume(*compute_stream_);
    open(pass, Lane::kCompute);
    const Range range = ranges_.open(*compute_stream_, {RangeKind::kForward, pass.plan.strategy});
    const std::size_t end = next < order.size() ? buckets[order[next]].forward_step : steps;
    if (pass.order != nullptr) pass.order->before_forward(*compute_stream_, end);
    enqueue_forward(pass, step, end);
    close(pass, Activity::kForward, next == 0 ? 0 : order[next - 1]);
    step = end;
  }
}

void Replayer::enqueue_earlier_passes(const Pass& pass) {
  const bool reaches_forward = pass.plan.reaches_forward();
  for (int batch = 1; batch < iteration_.accumulation; ++batch) {
    enqueue_early_micro_batch({pass.plan, pass.backward_start,
                               batch <= kMaxShownMicroBatches ? pass.spans : nullptr,
                               pass.drained_ns, nullptr, true});
  }
  if (iteration_.accumulation - 1 > kMaxShownMicroBatches) {
    close(pass, reaches_forward ? Activity::kForward : Activity::kBackward, 0);
  }
  if (!reaches_forward) enqueue_forward(pass);
}

// An iteration starts with the forward pass. If the plan overlaps communication with the next
// forward pass, it starts with the backward pass instead.
void Replayer::enqueue_iteration(const Pass& pass) {
  const Range range = ranges_.open(*compute_stream_, {RangeKind::kIteration, pass.plan.strategy});
  const bool reaches_forward = pass.plan.reaches_forward();
  compute_.resume(*compute_stream_);
  open(pass, Lane::kCompute);
  if (pass.plan.passes == ReplayedPasses::kAll) {
    enqueue_earlier_passes(pass);
  } else if (EagerHost* const host = host_of(pass.plan)) {
    host->skip_forward(*compute_stream_);
  }
  enqueue_communicating_backward(pass);
  if (reaches_forward) {
    enqueue_waiting_forward(pass);
  } else {
    for (std::size_t i = 0; i < pass.plan.buckets.size(); ++i) enqueue_arrival(pass, i);
  }
  // The next iteration may use every tensor.
  if (pass.order != nullptr && !pass.plan.buckets.empty())
    pass.order->before_forward(*compute_stream_, std::numeric_limits<std::size_t>::max());
  if (on_bucket_) on_bucket_(*communication_stream_, -1);
  if (pass.plan.messages) compressor_->end_iteration();
}

}  // namespace mergewise
