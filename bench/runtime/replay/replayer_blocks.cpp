// SPDX-License-Identifier: Apache-2.0
// Implements the Replayer's blocks, which are runs of iterations without host synchronization
// between them, and collects their timestamps.
#include "bench/core/error.hpp"
#include "bench/plan/timeline_limits.hpp"
#include "bench/runtime/replay/replayer.hpp"

#include <algorithm>
#include <exception>
#include <utility>

namespace mergewise {

// Simulated kernels read no gradients, unless the sizes of their messages are still to be found.
void Replayer::make_ready(PreparedPlan& plan) {
  reference_memory_.reset();
  const bool needs_sizes = simulates_kernels() && plan.messages && plan.messages->needs_sizes;
  if (has_test_values_ && (needs_sizes || !simulates_kernels())) {
    reset_gradients();
  } else if (needs_sizes && device_.computes()) {
    state_io_.clear(compressor_state().data(), compressor_state().size());
  }
  const bool lacks_messages = plan.messages && compressor_->lacks_absent_ranks(*plan.messages);
  if (needs_sizes || lacks_messages) compress_once(plan);
}

// Gives the sizes of the messages, and those of the ranks that do not run. That needs no layers and
// no peer.
void Replayer::compress_once(PreparedPlan& plan) {
  PlanMessages& messages = *plan.messages;
  messages.needs_sizes = false;
  messages.skips_kernels = false;
  messages.is_verification = false;
  compressor_->begin_block(messages, 1, gradients(), results());
  for (std::size_t i = 0; i < plan.buckets.size(); ++i)
    compressor_->compress(messages, i, *compute_stream_);
  compressor_->fill_absent_ranks(messages, *compute_stream_);
  compressor_->end_iteration();
  end_block(plan);
}

Stream& Replayer::communication_stream(const PreparedPlan& plan) {
  if (plan.stream == CommunicationStream::kCommon) return *common_stream_;
  MERGEWISE_CHECK(high_priority_stream_ != nullptr, "a plan has the stream that it asks for");
  return *high_priority_stream_;
}

void Replayer::begin_block(PreparedPlan& plan, int iterations, Kernels kernels) {
  MERGEWISE_CHECK(iterations >= 1, "a block has at least one iteration");
  communication_stream_ = &communication_stream(plan);
  while (ends_.size() < static_cast<std::size_t>(iterations)) {
    ends_.push_back(device_.create_event(EventUse::kTime));
    backward_starts_.push_back(device_.create_event(EventUse::kHold));
  }
  if (kernels == Kernels::kAsConfigured) make_ready(plan);
  if (plan.messages) {
    plan.messages->skips_kernels = compression_.simulated && kernels != Kernels::kReal;
    plan.messages->is_verification = kernels == Kernels::kReal;
    const bool copies = buffers_ == Buffers::kCopy;
    compressor_->begin_block(*plan.messages, iterations, send_buffer(),
                             copies ? send_buffer() : results());
  }
  // A message may have two parts, each with its own collective.
  communicator_.reserve(1 + static_cast<std::size_t>(iterations) * plan.buckets.size() *
                                sending_micro_batches(plan) * (stages() + (compressor_ ? 1 : 0)));
  device_.anchor_clock();
  if (plan.reaches_forward()) enqueue_untimed_forward(plan);
  compute_stream_->record(*start_);
}

// A fast rank leaves this pass early, and its first step would include the wait for the others. A
// collective realigns the ranks. A barrier of the hosts would also drain the GPU's launch queue,
// which consecutive steps never do.
void Replayer::enqueue_untimed_forward(const PreparedPlan& plan) {
  if (communicator_.size() > 1 && !barrier_buffer_) {
    const float zero = 0;
    barrier_buffer_ = device_.allocate(sizeof zero);
    device_.upload(reinterpret_cast<const std::byte*>(&zero), barrier_buffer_->data(), sizeof zero);
  }
  compute_.resume(*compute_stream_);
  launch_forward(host_of(plan), 0, compute_.forward_steps());
  if (barrier_buffer_)
    communicator_.all_reduce(barrier_buffer_->data(), 1, DType::kFloat32, *compute_stream_);
}

void Replayer::end_block(PreparedPlan& plan) {
  synchronize();
  if (plan.messages) compressor_->end_block(*plan.messages);
}

// Leaves both streams idle, even when it throws. A failure of the communication stream takes
// precedence, because it is the cause.
void Replayer::synchronize() {
  std::exception_ptr failure;
  for (Stream* stream : {communication_stream_, compute_stream_.get()}) {
    try {
      stream->synchronize();
    } catch (...) {
      if (!failure) failure = std::current_exception();
    }
  }
  if (failure) std::rethrow_exception(failure);
}

void Replayer::capture(PreparedPlan& plan) { plan.graph = capture(plan, nullptr); }

std::unique_ptr<Graph> Replayer::capture(PreparedPlan& plan, OrderCheck* order) {
  MERGEWISE_CHECK(!compressor_, "an iteration that compresses was to be repeated");
  communication_stream_ = &communication_stream(plan);
  return device_.capture({compute_stream_.get(), communication_stream_}, [&] {
    enqueue_iteration({plan, *captured_backward_start_, nullptr, nullptr, order});
  });
}

void Replayer::launch(PreparedPlan& plan) {
  const Range range = ranges_.open(*compute_stream_, {RangeKind::kIteration, plan.strategy});
  plan.graph->launch();
  communicator_.watch_graph(*communication_stream_);
}

void Replayer::run(PreparedPlan& plan, int iterations, std::vector<Stamp>& stamps) {
  run(plan, iterations, stamps, Kernels::kAsConfigured);
}

void Replayer::run(PreparedPlan& plan, int iterations, std::vector<Stamp>& stamps, Kernels kernels,
                   OrderCheck* order) {
  const BlockRange block = ranges_.open_block();
  begin_block(plan, iterations, kernels);
  const auto count = static_cast<std::size_t>(iterations);
  for (std::size_t i = 0; i < count; ++i) {
    const Range step = ranges_.open_step(*compute_stream_);
    if (plan.graph) {
      launch(plan);
    } else {
      enqueue_iteration({plan, *backward_starts_[i], nullptr, nullptr, i == 0 ? order : nullptr});
    }
    compute_stream_->record(*ends_[i]);
  }
  if (while_running_) while_running_();
  end_block(plan);
  stamps.clear();
  stamps.push_back(start_->stamp());
  for (std::size_t i = 0; i < count; ++i) stamps.push_back(ends_[i]->stamp());
}

std::vector<Nanoseconds> Replayer::forward_times(const PreparedPlan& plan, int iterations) const {
  if (!plan.stamps_forward || plan.graph || plan.reaches_forward()) return {};
  std::vector<Nanoseconds> times;
  for (std::size_t i = 0; i < static_cast<std::size_t>(iterations); ++i) {
    const Event& begin = i == 0 ? *start_ : *ends_[i - 1];
    times.push_back(static_cast<Nanoseconds>(backward_starts_[i]->stamp() - begin.stamp()));
  }
  return times;
}

// A bucket needs two events each for its backward work, its transfer, its unpacking and the
// forward work that waits for it.
std::size_t Replayer::span_events(const PreparedPlan& plan) const {
  return plan.buckets.size() * ((plan.reaches_forward() ? 8 : 6) + stages()) *
             std::min<std::size_t>(sending_micro_batches(plan), kMaxShownMicroBatches + 1) +
         2 * static_cast<std::size_t>(std::min(iteration_.accumulation, kMaxShownMicroBatches) + 3);
}

void Replayer::make_recorders(PreparedPlan& plan, int iterations, bool watches_host) {
  std::erase_if(plan.recorders,
                [&](const SpanRecorder& own) { return own.watches_host() != watches_host; });
  while (std::ssize(plan.recorders) < iterations)
    plan.recorders.emplace_back(device_, span_events(plan), watches_host);
}

std::vector<IterationStamps> Replayer::run_with_spans(PreparedPlan& plan, int iterations,
                                                      bool watches_host) {
  make_recorders(plan, iterations, watches_host);
  const auto spans = std::span(plan.recorders).first(static_cast<std::size_t>(iterations));
  const BlockRange block = ranges_.open_block();
  begin_block(plan, iterations);
  for (std::size_t i = 0; i < spans.size(); ++i) {
    const Range step = ranges_.open_step(*compute_stream_);
    spans[i].clear();
    communicator_.mark_waits([own = &spans[i]](Stream& stream) { own->mark_wait(stream); });
    enqueue_iteration({plan, *backward_starts_[i], &spans[i]});
    communicator_.mark_waits({});
    compute_stream_->record(*ends_[i]);
  }
  if (while_running_) while_running_();
  end_block(plan);
  std::vector<IterationStamps> result;
  Stamp begin = start_->stamp();
  for (std::size_t i = 0; i < spans.size(); ++i) {
    const Stamp end = ends_[i]->stamp();
    result.push_back({begin, end, spans[i].spans()});
    begin = end;
  }
  return result;
}

void Replayer::drain(const Pass& pass) {
  if (pass.drained_ns == nullptr) return;
  const Stamp begin = now();
  synchronize();
  *pass.drained_ns += now() - begin;
}

Nanoseconds Replayer::time_enqueueing(PreparedPlan& plan) {
  const BlockRange block = ranges_.open_block();
  begin_block(plan, 1);
  synchronize();
  Stamp drained = 0;
  const Stamp begin = now();
  if (plan.graph) {
    launch(plan);
  } else {
    enqueue_iteration({plan, *backward_starts_[0], nullptr, &drained});
  }
  const Stamp end = now();
  end_block(plan);
  return static_cast<Nanoseconds>(end - begin - drained);
}

// The buffers of messages are shared with other plans, so the buckets are compressed first.
void Replayer::run_collectives(PreparedPlan& plan) {
  const BlockRange block = ranges_.open_block();
  begin_block(plan, 1);
  const Pass pass{.plan = plan, .backward_start = *backward_starts_[0], .spans = nullptr};
  compute_.resume(*compute_stream_);
  for (const std::size_t i : plan.ready_order) enqueue_packing(pass, i);
  synchronize();
  for (std::size_t i = 0; i < plan.buckets.size(); ++i) {
    if (!plan.buckets[i].carries.empty()) enqueue_transfer(pass, i);
  }
  if (plan.messages) compressor_->end_iteration();
  end_block(plan);
}

std::vector<Replayer::LayerTimes> Replayer::run_layers(int iterations) {
  const BlockRange block = ranges_.open_block();
  const std::size_t steps = compute_.forward_steps();
  const std::size_t tensors = offsets_.size() - 1;
  std::vector<std::unique_ptr<Event>> marks(1 + steps + tensors);
  for (auto& mark : marks) mark = device_.create_event();
  const auto between = [&](std::size_t from, std::size_t to) {
    return static_cast<Nanoseconds>(marks[to]->stamp() - marks[from]->stamp());
  };
  std::vector<LayerTimes> result;
  device_.anchor_clock();
  for (int iteration = 0; iteration < iterations; ++iteration) {
    compute_stream_->record(*marks[0]);
    compute_.resume(*compute_stream_);
    for (std::size_t step = 0; step < steps; ++step) {
      launch_forward(host_.get(), step, step + 1);
      compute_stream_->record(*marks[1 + step]);
    }
    for (std::size_t tensor = 0; tensor < tensors; ++tensor) {
      launch_backward(host_.get(), tensor);
      compute_stream_->record(*marks[1 + steps + tensor]);
    }
    compute_stream_->synchronize();
    LayerTimes times{between(0, steps), {}, {}};
    for (std::size_t i = 0; i < steps; ++i) times.forward_steps_ns.push_back(between(i, i + 1));
    for (std::size_t i = steps; i < steps + tensors; ++i) {
      times.backward_ns.push_back(between(i, i + 1));
    }
    result.push_back(std::move(times));
  }
  return result;
}

}  // namespace mergewise
