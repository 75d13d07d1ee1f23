// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/emulated_link.hpp"

#include "bench/device/host/host_device.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

namespace mergewise {
namespace {

// Only the thread of one stream uses the members, until that stream is idle.
class HostHold final : public StreamHold {
 public:
  void begin(Stream& stream) override {
    as_host(stream).enqueue([this, issued = now()] {
      const Stamp arrival = now();
      const Stamp idle = arrival - idle_since_;
      counts_.backlog_ns = std::max<Stamp>(counts_.backlog_ns.value_or(0) - idle, 0);
      // No collective begins before it was issued.
      begin_ = std::max(issued, arrival - std::max<Stamp>(overslept_ - idle, 0));
      head_start_ = arrival - begin_;
    });
  }

  void end(Stream& stream, const HeldNetwork& network, const SentCollective& sent) override {
    as_host(stream).enqueue(
        [this, &network, sent] { hold_until(begin_ + network.time_of(sent.as_received())); });
  }

  [[nodiscard]] LinkCounts counts() const override { return counts_; }

 private:
  // Waking up late delays the step just as a slow transfer does.
  void hold_until(Stamp end) {
    constexpr Stamp kLongestOversleep = 200'000;
    ++counts_.collectives;
    const Stamp done = now();
    if (done > end + head_start_) ++counts_.overran;
    sleep_until(end);
    idle_since_ = now();
    const Stamp late = idle_since_ - end;
    // A slow transfer is no oversleep, so it only passes on what it could not make up for.
    overslept_ = std::min(late, done > end ? head_start_ : kLongestOversleep);
    counts_.overrun_ns += late - overslept_;
    counts_.backlog_ns = counts_.backlog_ns.value_or(0) + late - overslept_;
  }

  LinkCounts counts_;
  Stamp begin_ = 0;
  Stamp head_start_ = 0;
  Stamp overslept_ = 0;
  Stamp idle_since_ = 0;
};

class HeldCommunicator final : public WaitingCommunicator, public EmulatedLink {
 public:
  HeldCommunicator(Communicator& inner, std::unique_ptr<StreamHold> hold, HeldNetwork network)
      : WaitingCommunicator(inner), hold_(std::move(hold)), network_(std::move(network)) {}

  [[nodiscard]] std::string description() const override {
    const std::string real = WaitingCommunicator::description();
    return network_.ranks > 1 ? fmt::format("{}, held to {}", real, network_.name) : real;
  }
  [[nodiscard]] Communicator& communicator() override { return *this; }
  [[nodiscard]] LinkCounts counts() const override { return hold_->counts(); }
  void hold_to(HeldNetwork network) override { network_ = std::move(network); }

 private:
  void before(Stream& stream) override {
    if (network_.ranks > 1) hold_->begin(stream);
  }
  void after(Stream& stream, const SentCollective& sent) override {
    if (network_.ranks > 1) hold_->end(stream, network_, sent);
  }

  const std::unique_ptr<StreamHold> hold_;
  HeldNetwork network_;
};

}  // namespace

Stamp HeldNetwork::time_of(const SentCollective& sent) const {
  const auto by = [](const Time& time, double bytes) -> Stamp {
    return time && bytes > 0 ? std::llround(time(static_cast<Bytes>(std::ceil(bytes)))) : 0;
  };
  switch (sent.kind) {
    case SentCollective::Kind::kAllReduce:
      return by(all_reduce, sent.bytes);
    case SentCollective::Kind::kReduceScatter:
      return by(reduce_scatter, sent.bytes);
    case SentCollective::Kind::kGatherShards:
      return by(all_gather, sent.bytes / ranks);
    case SentCollective::Kind::kGatherMessages:
      return by(all_gather, sent.bytes);
    case SentCollective::Kind::kAllToAll:
      break;
  }
  return by(all_to_all, sent.bytes);
}

std::unique_ptr<StreamHold> host_hold() { return std::make_unique<HostHold>(); }

std::unique_ptr<EmulatedLink> make_emulated_link(Communicator& inner,
                                                 std::unique_ptr<StreamHold> hold,
                                                 HeldNetwork network) {
  return std::make_unique<HeldCommunicator>(inner, std::move(hold), std::move(network));
}

}  // namespace mergewise
