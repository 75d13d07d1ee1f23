// SPDX-License-Identifier: Apache-2.0
// Implements Replayer::verify(), which checks that a plan reduces every gradient element correctly.
#include "bench/core/error.hpp"
#include "bench/runtime/replay/checked_gather.hpp"
#include "bench/runtime/replay/compressed_reference.hpp"
#include "bench/runtime/replay/gradients.hpp"
#include "bench/runtime/replay/half_gradients.hpp"
#include "bench/runtime/replay/order_check.hpp"
#include "bench/runtime/replay/replayer.hpp"
#include "bench/runtime/replay/wrong_data.hpp"
#include "kernels/blocks/reference_means.hpp"
#include "kernels/compress/widening.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <exception>
#include <utility>

namespace mergewise {
namespace {

// The ranks' parts of the norm repeat with this period, so that fp32 adds them exactly.
constexpr int kNormPeriod = 64;
// A deferred message is in flight until shortly before its buffers and its error feedback are used
// again. Of three steps, one has such a step on either side.
constexpr int kOverlappingSteps = 3;

std::optional<GradientMismatch> find_half_mismatch(std::span<const float> values, int ranks,
                                                   std::size_t tensor, std::size_t first) {
  const HalfGradients halves(ranks);
  for (std::size_t i = 0; i < values.size(); ++i) {
    const float expected = halves.reduced(tensor, first + i);
    if (values[i] != expected) return GradientMismatch{first + i, values[i], expected};
  }
  return std::nullopt;
}

CompressedReference::Gather or_fail(CheckedGather& ranks, const PreparedPlan& plan,
                                    const Communicator& communicator) {
  return [&](std::span<const std::byte> mine, std::vector<std::byte>& all) {
    const std::optional<int> sender = ranks.gather(mine, all);
    if (!sender) return;
    throw wrong_data(
        communicator, plan.strategy,
        fmt::format("the bytes of rank {} do not match their checksum after an all-gather",
                    *sender));
  };
}

// Calls `visit(first, count, place)` for each bucket's part of the elements from `begin` to `end`.
template <typename Visit>
void for_each_stretch(const PreparedPlan& plan, std::size_t begin, std::size_t end, Visit visit) {
  while (begin < end) {
    const auto bucket = std::ranges::find_if(plan.buckets, [&](const auto& candidate) {
      return begin - candidate.offset < candidate.count;
    });
    const std::size_t count = std::min(end, bucket->offset + bucket->count) - begin;
    visit(begin, count, plan.places[bucket->planned.begin] + begin - bucket->offset);
    begin += count;
  }
}

}  // namespace

void Replayer::clear_outputs() {
  if (fusion_buffer_) floats_.clear(send_buffer(), padded_elements());
  if (!compressor_) return;
  floats_.clear(results(), padded_elements());
  state_io_.clear(compressor_state().data(), compressor_state().size());
}

void Replayer::reset_gradients() {
  has_test_values_ = false;
  if (!device_.computes()) return;
  clear_outputs();
  if (!compressor_) return floats_.clear(gradients(), padded_elements());
  // Each piece of each rank gets its own seed.
  const std::uint64_t seed = static_cast<std::uint64_t>(communicator_.rank()) << 40U;
  floats_.fill(gradients(), padded_elements(), [&](std::span<float> piece, std::size_t first) {
    fill_normal(piece, seed + first);
  });
}

void Replayer::fill_known_gradients(const PreparedPlan& plan) {
  const auto known = plan.messages ? &fill_small_gradient : &fill_gradient;
  const HalfGradients halves(communicator_.size());
  const int rank = communicator_.rank();
  for (std::size_t tensor = 0; tensor < plan.tensor_count; ++tensor) {
    floats_.fill(gradients() + bytes_of(plan.places[tensor]),
                 offsets_[tensor + 1] - offsets_[tensor],
                 [&](std::span<float> piece, std::size_t first) {
                   if (plan.messages || dtype_ == DType::kFloat32)
                     return known(piece, rank, tensor, first);
                   for (float& value : piece) value = halves.local(rank, tensor, first++);
                 });
  }
}

Nanoseconds Replayer::verify(PreparedPlan& plan) {
  const Nanoseconds time = verify_only(plan);
  reference_memory_.reset();
  reset_gradients();
  return time;
}

Nanoseconds Replayer::verify_only(PreparedPlan& plan) {
  std::vector<Stamp> stamps;
  if (!device_.computes()) {
    run(plan, 1, stamps, Kernels::kReal);
    return static_cast<Nanoseconds>(stamps.back() - stamps.front());
  }
  OrderCheck order(device_, plan.tensor_count, iteration_.forward_step);
  if (plan.graph) {
    // The timed graph must stay free of the check's work, so a second capture has it.
    auto timed = std::exchange(plan.graph, capture(plan, &order));
    run(plan, 1, stamps);
    plan.graph = std::move(timed);
  }
  has_test_values_ = true;
  clear_outputs();
  fill_known_gradients(plan);
  if (plan.weights) weights_->fill_own_shards(*plan.weights);
  set_norm(plan, static_cast<float>(communicator_.rank() % kNormPeriod + 1));
  const std::uint32_t iteration = compressor_ ? compressor_->iteration() : 0;
  const int steps = plan.messages && plan.reaches_forward() ? kOverlappingSteps : 1;
  run(plan, steps, stamps, Kernels::kReal, &order);
  // The other ranks need this one to check their results, so a wrong order is reported afterwards.
  const std::string violation = order.violation();
  try {
    check_results(plan, iteration, steps);
  } catch (const VerificationError&) {
    if (violation.empty()) throw;
  }
  if (plan.messages) plan.messages->totals = {};
  set_norm(plan, 0);
  if (violation.empty()) return static_cast<Nanoseconds>(stamps[1] - stamps[0]);
  throw VerificationError(fmt::format(
      "strategy '{}' on rank {}: {}: the streams do not wait for each other, so this plan would "
      "look faster than it is",
      plan.strategy, communicator_.rank(), violation));
}

void Replayer::check_results(const PreparedPlan& plan, std::uint32_t iteration, int steps) {
  if (!plan.messages) {
    check_sums(plan);
    check_norm(plan);
    if (plan.weights) weights_->check(*plan.weights, plan.strategy);
  } else if (compression_.blocks != nullptr) {
    check_two_rounds(plan, iteration);
  } else {
    check_means(plan, iteration, steps);
  }
}

// Returns the tensor's elements whose sums this rank has at the end of an iteration.
Shard Replayer::summed_part(const PreparedPlan& plan, std::size_t bucket,
                            std::size_t tensor) const {
  const std::size_t count = offsets_[tensor + 1] - offsets_[tensor];
  const Group& planned = plan.buckets[bucket].planned;
  if (!plan.weights || planned.collective != Collective::kReduceScatter) return {0, count};
  const auto own_shard = [&](std::size_t sent) {
    return shard_of(sent, communicator_.rank(), communicator_.size(),
                    communicator_.aligned_elements(dtype_));
  };
  if (buffers_ == Buffers::kApart) return own_shard(count);
  const std::size_t carrier = planned.in_root ? plan.root.value() : bucket;
  const Group& first = plan.buckets[plan.buckets[carrier].carries.front()].planned;
  const Shard own = own_shard(sent_elements(planned.collective, plan.carried_elements(carrier)));
  const std::size_t place = plan.places[tensor] - plan.places[first.begin];
  const std::size_t begin = std::clamp(own.begin, place, place + count);
  const std::size_t end = std::clamp(own.begin + own.count, place, place + count);
  return {begin - place, end - begin};
}

void Replayer::check_sums(const PreparedPlan& plan) {
  const auto find = dtype_ == DType::kFloat32 ? &find_mismatch : &find_half_mismatch;
  for (std::size_t i = 0; i < plan.backward_buckets; ++i) {
    const Group& bucket = plan.buckets[i].planned;
    for (std::size_t tensor = bucket.begin; tensor < bucket.end; ++tensor) {
      const Shard summed = summed_part(plan, i, tensor);
      const auto check = [&](std::span<const float> piece, std::size_t first) {
        const auto mismatch = find(piece, communicator_.size(), tensor, summed.begin + first);
        if (!mismatch) return;
        throw wrong_data(
            communicator_, plan.strategy,
            fmt::format("bucket {}, tensor {} (in ready order), element {} is {} after the "
                        "reduction, expected {}",
                        i, tensor, mismatch->element, mismatch->found, mismatch->expected));
      };
      floats_.read(gradients() + bytes_of(plan.places[tensor] + summed.begin), summed.count, check);
    }
  }
}

void Replayer::set_norm(const PreparedPlan& plan, float value) {
  if (plan.norm)
    device_.upload(reinterpret_cast<const std::byte*>(&value), plan.norm->data(), kNormBytes);
}

void Replayer::check_norm(const PreparedPlan& plan) {
  if (!plan.norm) return;
  float found = 0;
  device_.download(plan.norm->data(), reinterpret_cast<std::byte*>(&found), kNormBytes);
  int expected = 0;
  for (int rank = 0; rank < communicator_.size(); ++rank) expected += rank % kNormPeriod + 1;
  if (found == static_cast<float>(expected)) return;
  throw wrong_data(communicator_, plan.strategy,
                   fmt::format("the norm is {} after its all-reduce, expected {}", found, expected),
                   "values");
}

void Replayer::check_means(const PreparedPlan& plan, std::uint32_t iteration, int steps) {
  CheckedGather ranks(device_, communicator_, *communication_stream_);
  if (!reference_memory_) reference_memory_ = std::make_shared<ReferenceMemory>();
  CompressedReference reference(compressor_->spec(), iteration, communicator_.rank(),
                                communicator_.size(), dtype_, or_fail(ranks, plan, communicator_),
                                steps, reference_memory_);
  std::exception_ptr failure;
  const std::size_t floats = compression_.compressor->format().state_floats();
  for (std::size_t i = 0; i < plan.buckets.size(); ++i) {
    const PreparedPlan::PreparedBucket& bucket = plan.buckets[i];
    std::vector<std::size_t> tensor_elements;
    for (std::size_t tensor = bucket.planned.begin; tensor < bucket.planned.end; ++tensor) {
      tensor_elements.push_back(offsets_[tensor + 1] - offsets_[tensor]);
    }
    try {
      const auto expected = reference.of(plan.messages->buckets[i].buffers.layout,
                                         bucket.planned.begin, tensor_elements);
      compare(plan, bucket.offset, "the mean", floats_,
              results() + bytes_of(plan.places[bucket.planned.begin]), expected.mean,
              expected.tolerance, 1);
      compare(plan, bucket.offset, "the error-feedback state", state_io_,
              compressor_state().data() + bucket.offset * floats, expected.state, 0, floats);
    } catch (const VerificationError&) {
      // The other ranks still need this rank's messages for the later buckets.
      if (!failure) failure = std::current_exception();
    }
  }
  if (failure) std::rethrow_exception(failure);
}

// Each rank computes one part of the means, and the ranks exchange the digests of their parts. A
// rank computes another part only to name the wrong element in its copy of it.
void Replayer::check_two_rounds(const PreparedPlan& plan, std::uint32_t iteration) {
  const ReferenceMeans reference(
      {compressor_->spec(), compression_.topology.senders, iteration, &fill_small_gradient},
      offsets_);
  const auto compare_piece = [&](std::span<float> means, std::size_t first) {
    round_to(dtype_, means);
    for_each_stretch(plan, first, first + means.size(),
                     [&](std::size_t at, std::size_t count, std::size_t place) {
                       compare(plan, at, "the mean", floats_, results() + bytes_of(place),
                               means.subspan(at - first, count), 0, 1);
                     });
  };
  if (reference.parts() == 1) return reference.compute(0, compare_piece);
  std::vector<std::uint64_t> digests(reference.parts());
  const auto own = static_cast<std::size_t>(communicator_.rank());
  reference.compute(own, [&](std::span<float> means, std::size_t /*first*/) {
    round_to(dtype_, means);
    digests[own] = add_to_digest(digests[own], means);
  });
  CheckedGather ranks(device_, communicator_, *communication_stream_);
  std::vector<std::byte> gathered;
  or_fail(ranks, plan, communicator_)(std::as_bytes(std::span(digests).subspan(own, 1)), gathered);
  std::memcpy(digests.data(), gathered.data(), gathered.size());
  for (std::size_t part = 0; part < digests.size(); ++part) {
    std::uint64_t found = 0;
    const auto add = [&](std::span<const float> piece, std::size_t /*first*/) {
      found = add_to_digest(found, piece);
    };
    for_each_stretch(plan, reference.begin(part), reference.begin(part + 1),
                     [&](std::size_t /*first*/, std::size_t count, std::size_t place) {
                       floats_.read(results() + bytes_of(place), count, add);
                     });
    if (found == digests[part]) continue;
    reference.compute(part, compare_piece);
    throw VerificationError(
        fmt::format("strategy '{}' on rank {}: rank {} expects other means of compressor '{}' than "
                    "this rank: one of the two CPUs is faulty",
                    plan.strategy, own, part, compressor_->spec().id));
  }
}

// Compares the device's values from the element `offset` on with `expected`, and throws
// VerificationError at the first mismatch. Each element has `floats` values.
void Replayer::compare(const PreparedPlan& plan, std::size_t offset, const char* what,
                       DeviceFloats& reader, const void* found, std::span<const float> expected,
                       float tolerance, std::size_t floats) {
  const auto check = [&](std::span<const float> piece, std::size_t first) {
    const auto wanted = expected.subspan(first, piece.size());
    const std::size_t place = first_unexpected(piece, wanted, tolerance);
    if (place == piece.size()) return;
    const std::size_t element = offset + (first + place) / floats;
    std::size_t bucket = 0;
    while (element - plan.buckets.at(bucket).offset >= plan.buckets[bucket].count) ++bucket;
    const auto behind = std::ranges::upper_bound(offsets_, element);
    const auto tensor = static_cast<std::size_t>(behind - offsets_.begin()) - 1;
    throw wrong_data(communicator_, plan.strategy,
                     fmt::format("bucket {}, tensor {} (in ready order), element {}: {} is {} "
                                 "after an iteration with compressor '{}', expected {}",
                                 bucket, tensor, element - offsets_[tensor], what, piece[place],
                                 compressor_->spec().id, wanted[place]));
  };
  reader.read(found, expected.size(), check);
}

}  // namespace mergewise
