// SPDX-License-Identifier: Apache-2.0
// The control plane connects every rank to rank 0 over TCP. It performs the rendezvous, exchanges
// small messages, and uses heartbeats to name a rank that has died or stalled, which Gloo and NCCL
// cannot do.
#pragma once

#include "bench/core/units.hpp"
#include "bench/distributed/control/collective_timeout.hpp"
#include "bench/distributed/control/rank.hpp"
#include "bench/distributed/control/rank_failure.hpp"

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

/// The offset of a rank's clock from rank 0's clock, estimated from the ping with the shortest
/// round trip.
struct ClockSample {
  Stamp at = 0;               ///< this rank's clock when sampled
  Nanoseconds offset_ns = 0;  ///< this rank's clock minus rank 0's
  Nanoseconds error_ns = 0;   ///< error bound: half of the shortest round trip
};

/// The connections form a star around rank 0. A single rank needs no connection. A background
/// thread sends heartbeats and receives messages.
/// One thread of every rank makes the collective calls (barrier, gather, all_gather, broadcast), in
/// the same order on all ranks. None returns before all ranks have made it. If a rank fails before
/// or during such a call, the call throws BackendError with the failure message.
class ControlPlane {
 public:
  /// The background thread calls this once when a rank dies, stalls, reports a failure or makes a
  /// mismatched collective call. The handler may exit the process, but must not destroy the control
  /// plane. A single rank has no background thread and never calls the handler.
  using FailureHandler = std::function<void(const RankFailure& failure)>;

  /// Performs the rendezvous. Throws BackendError after the timeout; rank 0 names the missing
  /// ranks, and the other ranks name rank 0's address. Throws InputError if the ranks differ in
  /// world size or config fingerprint, if the port is in use, or if a rank was started twice.
  static std::unique_ptr<ControlPlane> connect(const RankIdentity& identity,
                                               const Rendezvous& rendezvous,
                                               const NetworkOptions& network,
                                               FailureHandler on_failure);
  /// Says goodbye, so that the other ranks do not take the exit for a crash.
  virtual ~ControlPlane() = default;

  [[nodiscard]] virtual int rank() const = 0;
  [[nodiscard]] virtual int size() const = 0;
  /// Returns the address at which other ranks reach this one, and to which Gloo binds. It is one
  /// that --interface or --address allows, or else the address of the control connection.
  [[nodiscard]] virtual std::string local_address() const = 0;
  /// True when all ranks run on this host (equal boot id and network namespace).
  [[nodiscard]] virtual bool single_host() const = 0;
  /// Returns every rank's host name in rank order, identically on all ranks. Different hosts with
  /// the same name are distinguished as "NAME (ADDRESS)".
  [[nodiscard]] virtual const std::vector<std::string>& hosts() const = 0;

  virtual void barrier() = 0;
  /// Returns the bytes of all ranks in rank order on rank 0, and an empty vector on the others.
  virtual std::vector<std::string> gather(std::string_view mine) = 0;
  /// Returns the bytes of all ranks, in rank order. Rank 0 sends them once for each pair of ranks,
  /// so use gather() or combine() for more than a few values, and for frequent calls.
  virtual std::vector<std::string> all_gather(std::string_view mine) = 0;
  /// Returns the bytes that rank 0 passed.
  virtual std::string broadcast(std::string_view mine) = 0;

  /// Gets the bytes of all ranks, in rank order.
  using Combiner = std::function<std::string(std::vector<std::string> all)>;
  /// Gathers, calls `on_rank0` there alone, and returns its result on every rank.
  [[nodiscard]] std::string combine(std::string_view mine, const Combiner& on_rank0);

  /// These access a key-value store on rank 0, which the backends use for their own rendezvous.
  /// get() blocks until the key is set, and throws BackendError after the timeout.
  virtual void set(const std::string& key, std::string_view value) = 0;
  virtual std::string get(const std::string& key) = 0;

  /// Returns "prefix/0", "prefix/1", ... on successive calls, so that each object that the ranks
  /// build together has its own keys in the store. Ranks that make the same calls get the same
  /// strings. Only the thread that makes the collective calls may call this.
  [[nodiscard]] std::string numbered(const std::string& prefix);

  /// These record this rank's progress for heartbeats and failure messages: a short phase name and
  /// a bucket index (-1 for none). Both are wait-free. Only one thread may set the phase, which is
  /// truncated to 127 bytes. Any thread may set the bucket.
  virtual void set_phase(std::string_view phase) = 0;
  virtual void set_bucket(std::int64_t bucket) = 0;
  /// Says that this rank has finished a piece of a long task. The ranks that wait for it in a
  /// collective call then start their timeout again. It is wait-free, and any thread may call it.
  virtual void note_progress() {}

  /// Reports this rank's failure to rank 0, waits briefly, and returns the failure that rank 0
  /// chooses. That failure may have another cause, such as the dead peer behind a broken
  /// connection.
  virtual RankFailure report_failure(const std::string& message) = 0;
  /// Returns the flag that report_failure() sends along. A communicator sets it before it fails.
  [[nodiscard]] virtual TimeoutFlag timeout_flag() const { return timed_out_; }

  /// Measures this rank's clock offset from rank 0. All ranks must call this.
  virtual ClockSample sample_clock() = 0;

 private:
  std::map<std::string, int> numbers_;
  TimeoutFlag timed_out_ = std::make_shared<std::atomic<TimedOut>>(TimedOut::kNothing);
};

}  // namespace mergewise
