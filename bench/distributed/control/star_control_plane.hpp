// SPDX-License-Identifier: Apache-2.0
// Implements the control plane for several ranks, as a client of the coordinator on rank 0. Rank 0
// is a client too, and reaches its coordinator over a socket pair. Private to this directory.
#pragma once

#include "bench/distributed/control/channel.hpp"
#include "bench/distributed/control/control_plane.hpp"
#include "bench/distributed/control/coordinator.hpp"
#include "bench/distributed/control/failure_messages.hpp"
#include "bench/distributed/control/message.hpp"
#include "bench/distributed/control/phase_status.hpp"
#include "bench/distributed/control/rank.hpp"
#include "bench/distributed/net/socket.hpp"

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

namespace mergewise::detail {

class StarControlPlane : public ControlPlane {
 public:
  /// `coordinator` is null except on rank 0.
  StarControlPlane(const RankIdentity& identity, Channel channel, Welcome welcome,
                   Nanoseconds timeout_ns, FailureHandler on_failure,
                   std::unique_ptr<Coordinator> coordinator);
  ~StarControlPlane() override;

  [[nodiscard]] int rank() const override { return rank_; }
  [[nodiscard]] int size() const override { return size_; }
  [[nodiscard]] std::string local_address() const override { return address_; }
  [[nodiscard]] bool single_host() const override { return welcome_.single_host; }
  [[nodiscard]] const std::vector<std::string>& hosts() const override { return welcome_.hosts; }

  /// Must be called before any other thread uses this object.
  void set_local_address(std::string address) { address_ = std::move(address); }

  void barrier() override;
  std::vector<std::string> gather(std::string_view mine) override;
  std::vector<std::string> all_gather(std::string_view mine) override;
  std::string broadcast(std::string_view mine) override;
  void set(const std::string& key, std::string_view value) override;
  std::string get(const std::string& key) override;
  void set_phase(std::string_view phase) override { phase_.write(phase); }
  void set_bucket(std::int64_t bucket) override {
    bucket_.store(bucket, std::memory_order_relaxed);
  }
  void note_progress() override { progress_.fetch_add(1, std::memory_order_relaxed); }
  RankFailure report_failure(const std::string& message) override;
  ClockSample sample_clock() override;

 private:
  struct Answer {
    Reply reply;
    Stamp arrived = 0;
  };

  /// These run on the background thread.
  void run();
  void wait_for_messages();
  /// Handles the received messages. Returns false when the background thread should stop.
  bool receive_messages();
  bool handle(const Message& message, Stamp at);
  void send_status();
  void give_up_on_rank0(Stamp silence);
  void fail(const RankFailure& failure);
  [[nodiscard]] Status status() const {
    return {.phase = phase_.read(), .bucket = bucket_.load(), .progress = progress_.load()};
  }

  /// These run on the caller's thread.
  /// Returns the first of `count` successive ids.
  std::int64_t new_id(int count = 1);
  Answer await(std::int64_t id);
  void send(MessageKind kind, std::string_view body);
  /// Enters a collective, and returns the id of the first of its replies.
  std::int64_t enter(CallKind kind, std::string_view body, int replies = 1);
  std::string exchange(CallKind kind, std::string_view body);

  const int rank_;
  const int size_;
  const Welcome welcome_;
  const Timeouts timeouts_;
  const FailureHandler on_failure_;

  std::string address_ = welcome_.address;
  AtomicPhaseName phase_;
  std::atomic<std::int64_t> bucket_{-1};
  std::atomic<std::int64_t> progress_{0};

  // Only the background thread uses these.
  Stamp heard_ = 0;
  Stamp last_wakeup_ = 0;
  Stamp last_heartbeat_ = 0;  ///< moved back to send the next heartbeat sooner

  std::mutex mutex_;  ///< guards the members below; of the channel, only the sending side
  std::condition_variable changed_;
  Channel channel_;
  std::map<std::int64_t, Answer> answers_;
  std::int64_t next_id_ = 0;
  std::int64_t next_sequence_ = 0;
  std::optional<RankFailure> failure_;
  bool rank0_left_ = false;
  std::atomic<bool> stopping_{false};

  std::unique_ptr<Coordinator> coordinator_;
  Waker waker_;
  std::thread thread_;
};

}  // namespace mergewise::detail
