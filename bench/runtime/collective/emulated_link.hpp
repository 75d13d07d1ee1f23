// SPDX-License-Identifier: Apache-2.0
// Emulates a network that is slower than the real one, among any number of ranks. Each collective
// really runs among the running ones, and ends no sooner than it would on that network.
#pragma once

#include "bench/runtime/collective/waiting_communicator.hpp"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

namespace mergewise {

/// The times of collectives on the network that is emulated.
struct HeldNetwork {
  using Time = std::function<Nanoseconds(Bytes)>;
  std::string name;  ///< for descriptions: "an emulated link of 50 us and 10 Gbit/s"
  int ranks = 1;     ///< With one, nothing is held.
  double gbps = 0;   ///< its rate, by which a single GPU chooses its thread blocks
  /// The time of an all-gather is a function of one rank's bytes, and the others are functions of
  /// the whole buffer. An empty one holds nothing.
  Time all_reduce{};
  Time reduce_scatter{};
  Time all_gather{};
  Time all_to_all{};

  [[nodiscard]] Stamp time_of(const SentCollective& sent) const;
};

/// What the emulation did so far on this rank.
struct LinkCounts {
  std::int64_t collectives = 0;
  std::int64_t overran = 0;  ///< really took longer than the model: these were not held
  Stamp overrun_ns = 0;      ///< the total time by which collectives ended late
  /// How much of that has delayed the latest collective, if it is known. A link catches up while it
  /// is idle.
  std::optional<Stamp> backlog_ns{};
};

/// Controls a communicator that emulates a network. Call its methods while the streams are idle.
class EmulatedLink {
 public:
  virtual ~EmulatedLink() = default;
  /// The link owns it.
  [[nodiscard]] virtual Communicator& communicator() = 0;
  [[nodiscard]] virtual LinkCounts counts() const = 0;
  /// Returns the thread blocks of a collective if this link launches them itself, and otherwise 0.
  [[nodiscard]] virtual int blocks() const { return 0; }
  /// Replaces the network that it was made with.
  virtual void hold_to(HeldNetwork network) = 0;
};

/// Holds one device's stream. Every rank counts from its own arrival, so the ranks may be on
/// several hosts. An early rank then leaves early, but the last one does not.
class StreamHold {
 public:
  virtual ~StreamHold() = default;
  /// Takes a stamp when the stream gets here.
  virtual void begin(Stream& stream) = 0;
  /// Stops the stream until the latest stamp plus the time of `sent`. `network` must stay unchanged
  /// until the stream has passed.
  virtual void end(Stream& stream, const HeldNetwork& network, const SentCollective& sent) = 0;
  [[nodiscard]] virtual LinkCounts counts() const = 0;
};

/// Returns the hold for a CPU's stream. A collective that is queued behind an oversleep makes up
/// for it, by up to 200 us.
[[nodiscard]] std::unique_ptr<StreamHold> host_hold();

/// Wraps `inner`, which must outlive the result.
[[nodiscard]] std::unique_ptr<EmulatedLink> make_emulated_link(Communicator& inner,
                                                               std::unique_ptr<StreamHold> hold,
                                                               HeldNetwork network);

}  // namespace mergewise
