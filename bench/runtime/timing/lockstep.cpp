// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/timing/lockstep.hpp"

#include "bench/core/error.hpp"
#include "bench/runtime/replay/exchange.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <ranges>
#include <utility>

namespace mergewise {
namespace {

// A rank that took part has sent its steps, and then any forward times. Returns the maximum of each
// over the ranks, and then the block's balance.
std::vector<double> longest_and_balance(const std::vector<std::string>& all, int iterations) {
  const auto sum_of_steps = [iterations](const std::vector<double>& values) {
    return std::ranges::fold_left(values | std::views::take(iterations), 0.0, std::plus());
  };
  std::vector<double> longest(static_cast<std::size_t>(iterations), 0.0);
  double sum = 0;
  double ranks = 0;
  for (const std::string& bytes : all) {
    const auto values = from_bytes<double>(bytes);
    if (values.empty()) continue;
    if (ranks == 0) longest.resize(values.size());
    MERGEWISE_CHECK(values.size() == longest.size(), "all ranks run as many iterations");
    sum += sum_of_steps(values);
    ranks += 1;
    for (std::size_t i = 0; i < values.size(); ++i) longest[i] = std::max(longest[i], values[i]);
  }
  const double slowest = sum_of_steps(longest);
  longest.push_back(slowest > 0 ? sum / ranks / slowest : 1);
  return longest;
}

std::string encode_verified(const Lockstep::Verified& verified) {
  return to_bytes(std::vector<double>{verified.time_ns}) + verified.failure;
}

Lockstep::Verified decode_verified(const std::string& bytes) {
  return {.time_ns = from_bytes<double>(bytes).at(0), .failure = bytes.substr(sizeof(double))};
}

// Returns the error for the first hash that differs from rank 0's, or "".
std::string hash_mismatch(const std::vector<std::string>& all,
                          const std::vector<std::string>& labels) {
  const auto first = from_bytes<std::uint64_t>(all[0]);
  for (std::size_t rank = 1; rank < all.size(); ++rank) {
    const auto theirs = from_bytes<std::uint64_t>(all[rank]);
    for (std::size_t i = 0; i < first.size(); ++i) {
      if (i < theirs.size() && theirs[i] == first[i]) continue;
      return fmt::format(
          "rank {} has another plan for '{}' than rank 0 (hashes differ): all ranks "
          "need the same program and the same config",
          rank, labels[i]);
    }
  }
  return "";
}

}  // namespace

Lockstep::Lockstep(ControlPlane& control, Replayer* replayer, const BlockSchedule& schedule,
                   std::function<bool()> stop_requested)
    : control_(control),
      replayer_(replayer),
      schedule_(from_rank0(control, schedule)),
      stop_requested_(std::move(stop_requested)),
      remaining_(from_rank0(control, left())) {}

// Returns the remaining budget by this rank's clock.
Nanoseconds Lockstep::left() const {
  return schedule_.finish_by == 0 ? 1e18 : static_cast<double>(schedule_.finish_by - now());
}

int Lockstep::block_of(Nanoseconds iteration, Nanoseconds max_ns) const {
  if (iteration <= 0) return schedule_.block;
  if (schedule_.block_limit_ns > 0) max_ns = std::min(max_ns, schedule_.block_limit_ns);
  const int fitting = static_cast<int>(std::min(max_ns / iteration, 1e6));
  return std::clamp(fitting, std::min(2, schedule_.block), schedule_.block);
}

std::string Lockstep::combine(const std::string& mine, const ControlPlane::Combiner& on_rank0) {
  struct Header {
    double stop = 0;  // 1 asks to stop
    Nanoseconds left_ns = 0;
  };
  const auto take_header = [](std::string& bytes) {
    const Header header = from_bytes<Header>(bytes.substr(0, sizeof(Header))).at(0);
    bytes.erase(0, sizeof(Header));
    return header;
  };
  const Header own{.stop = stop_requested_ && stop_requested_() ? 1.0 : 0.0, .left_ns = left()};
  std::string result =
      control_.combine(to_bytes(std::vector{own}) + mine, [&](std::vector<std::string> all) {
        Header agreed = take_header(all[0]);
        for (std::size_t rank = 1; rank < all.size(); ++rank)
          agreed.stop = std::max(agreed.stop, take_header(all[rank]).stop);
        return to_bytes(std::vector{agreed}) + on_rank0(std::move(all));
      });
  const Header agreed = take_header(result);
  if (agreed.stop > 0) interrupted_ = true;
  remaining_ = agreed.left_ns;
  return result;
}

std::vector<Nanoseconds> Lockstep::run_block(PreparedPlan& plan, int iterations) {
  if (replayer_ != nullptr) replayer_->make_ready(plan);
  control_.barrier();
  std::vector<double> mine;
  if (replayer_ != nullptr) {
    replayer_->run(plan, iterations, stamps_);
    for (std::size_t i = 1; i < stamps_.size(); ++i) {
      mine.push_back(static_cast<double>(stamps_[i] - stamps_[i - 1]));
    }
  }
  return longest_of(std::move(mine), plan, iterations);
}

// The clock is sampled while no rank works on the block, since that keeps rank 0 busy.
std::vector<Nanoseconds> Lockstep::record_block(PreparedPlan& plan, int iterations,
                                                bool watches_host, RankStamps& mine) {
  if (replayer_ == nullptr) return run_block(plan, iterations);
  replayer_->make_ready(plan);
  replayer_->make_recorders(plan, iterations, watches_host);
  const ClockSample before = control_.sample_clock();
  control_.barrier();
  std::vector<IterationStamps> block = replayer_->run_with_spans(plan, iterations, watches_host);
  std::vector<Nanoseconds> lengths;
  for (const IterationStamps& iteration : block)
    lengths.push_back(static_cast<double>(iteration.end - iteration.begin));
  std::vector<Nanoseconds> longest = longest_of(std::move(lengths), plan, iterations);
  mine.add_block(std::move(block), before, control_.sample_clock());
  return longest;
}

std::vector<Nanoseconds> Lockstep::longest_of(std::vector<Nanoseconds> mine,
                                              const PreparedPlan& plan, int iterations) {
  if (replayer_ != nullptr) mine.append_range(replayer_->forward_times(plan, iterations));
  auto longest = from_bytes<double>(combine(to_bytes(mine), [iterations](const auto& all) {
    return to_bytes(longest_and_balance(all, iterations));
  }));
  balance_ = longest.back();
  forward_ns_.assign(longest.begin() + iterations, longest.end() - 1);
  longest.resize(static_cast<std::size_t>(iterations));
  return longest;
}

Lockstep::Verified Lockstep::verify(PreparedPlan& plan) {
  control_.barrier();
  Verified mine;
  if (replayer_ != nullptr) {
    try {
      mine.time_ns = replayer_->verify_only(plan);
    } catch (const VerificationError& error) {
      mine.failure = error.what();
    }
  }
  return decode_verified(combine(encode_verified(mine), [](const std::vector<std::string>& all) {
    Verified result;
    for (const std::string& bytes : all) {
      const Verified theirs = decode_verified(bytes);
      result.time_ns = std::max(result.time_ns, theirs.time_ns);
      if (result.failure.empty()) result.failure = theirs.failure;
    }
    return encode_verified(result);
  }));
}

// Verification runs a compressor's real kernels, so its time is no estimate of a step that
// simulates them.
Nanoseconds Lockstep::step_time(PreparedPlan& plan, const Verified& verified) {
  const bool simulates = replayer_ != nullptr && replayer_->simulates_kernels();
  return from_rank0(control_, int{simulates}) != 0 ? run_block(plan, 1).front() : verified.time_ns;
}

void Lockstep::compare_hashes(const std::vector<std::uint64_t>& hashes,
                              const std::vector<std::string>& labels) {
  const std::string mismatch = control_.combine(
      to_bytes(hashes), [&](const auto& all) { return hash_mismatch(all, labels); });
  if (!mismatch.empty()) throw VerificationError(mismatch);
}

}  // namespace mergewise
