// SPDX-License-Identifier: Apache-2.0
// Defines the messages of the control protocol and their binary encoding. The ranks exchange them
// with the coordinator, which is the server on rank 0. Private to this directory.
#pragma once

#include "bench/core/units.hpp"
#include "bench/distributed/control/rank.hpp"
#include "bench/distributed/control/rank_failure.hpp"
#include "bench/distributed/net/address_choice.hpp"

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise::detail {

enum class MessageKind : std::uint8_t {
  kHello = 1,      ///< to rank 0: a Hello
  kHelloSeen,      ///< from rank 0: its token; the rank then waits for kWelcome
  kWelcome,        ///< from rank 0: a Welcome, once all ranks have joined
  kReject,         ///< from rank 0: a Reject
  kStatus,         ///< the heartbeat; to rank 0: a Status; from rank 0: a timestamp
  kStatusRequest,  ///< from rank 0: asks for a kStatus now
  kCall,           ///< to rank 0: a Call, which enters a collective
  kSet,            ///< to rank 0: key, value
  kGet,            ///< to rank 0: request id, key
  kPing,           ///< to rank 0: request id
  kReply,          ///< from rank 0: the Reply to a kCall, kGet or kPing
  kReport,         ///< to rank 0: the rank's own error message
  kFailure,        ///< a RankFailure; to rank 0, it says why the rank gave up on rank 0
  kFailureSeen,    ///< to rank 0: acknowledges the failure message
  kGoodbye,        ///< either way: the sender exits on purpose
  kEcho,           ///< to rank 0: the timestamp of its heartbeat, returned at once
  kTimedOut,       ///< to rank 0: a TimedOut, before the kReport of a collective that timed out
};

struct Message {
  MessageKind kind;
  std::string body;
};

/// Encodes integers as 8 little-endian bytes, and strings with a length prefix.
class Writer {
 public:
  Writer& number(std::int64_t value);
  Writer& text(std::string_view value);
  [[nodiscard]] std::string take() { return std::move(bytes_); }

 private:
  std::string bytes_;
};

/// Reads what a Writer wrote. Throws BackendError when the bytes end too early.
class Reader {
 public:
  explicit Reader(std::string_view bytes) : bytes_(bytes) {}
  std::int64_t number();
  /// Also throws for a number outside of these bounds, which are inclusive.
  std::int64_t number(std::int64_t least, std::int64_t most);
  std::string text();

 private:
  std::string_view bytes_;
};

/// Identifies the host that a rank runs on.
struct HostInfo {
  std::string boot_id;
  std::int64_t network_namespace = 0;  ///< its inode
  std::string name;
  [[nodiscard]] bool same_host(const HostInfo& other) const {
    return boot_id == other.boot_id && network_namespace == other.network_namespace;
  }
};
[[nodiscard]] HostInfo this_host();

struct Hello {
  static constexpr std::int64_t kProtocol = 7;
  std::int64_t protocol = kProtocol;
  std::string token;     ///< from the rendezvous file; empty for TCP
  std::string instance;  ///< random id; distinguishes a retry from a duplicate process
  std::int64_t rank = 0;
  std::int64_t size = 0;
  HostInfo host;
  std::string address;         ///< the requested address, else the connection's local one
  bool address_fixed = false;  ///< it was requested by --interface or --address
  bool choosing = false;       ///< --interface allows it further addresses
  std::string problem;         ///< why it cannot use its --interface or --address; else ""
  std::string job;
  ConfigFingerprint fingerprint;

  [[nodiscard]] std::string encode() const;
  /// Throws BackendError if the bytes are not a Hello. The fields after `protocol` are read only if
  /// the protocol version matches.
  [[nodiscard]] static Hello decode(std::string_view bytes);
};

struct Welcome {
  bool single_host = false;
  std::string address;             ///< where the others reach this rank
  std::vector<std::string> hosts;  ///< by rank; no two hosts have the same name
  bool choosing = false;           ///< some rank has several addresses, so the ranks negotiate next
  [[nodiscard]] std::string encode() const;
  /// Throws BackendError unless it names a host for each of the `ranks`.
  [[nodiscard]] static Welcome decode(std::string_view bytes, int ranks);
};

struct Reject {
  bool bad_input = false;  ///< true throws InputError, false BackendError
  std::string reason;
  [[nodiscard]] std::string encode() const;
  [[nodiscard]] static Reject decode(std::string_view bytes);
};

/// The progress of a rank, which it sends with every heartbeat.
struct Status {
  std::string phase;
  std::int64_t bucket = -1;   ///< -1: none
  std::int64_t progress = 0;  ///< how often it has called ControlPlane::note_progress()
  [[nodiscard]] std::string encode() const;
  [[nodiscard]] static Status decode(std::string_view bytes);
};

enum class CallKind : std::int64_t { kBarrier = 0, kAllGather, kBroadcast, kGather };
[[nodiscard]] std::string_view to_string(CallKind kind);

struct Call {
  /// Rank 0 gets one Reply for each rank in a gather, with the ids from this one on, because all
  /// parts together may exceed the size of a message.
  std::int64_t id = 0;
  std::int64_t sequence = 0;  ///< counts this rank's collectives from 0
  CallKind kind = CallKind::kBarrier;
  std::string body;
  [[nodiscard]] std::string encode() const;
  [[nodiscard]] static Call decode(std::string_view bytes);
};

struct Reply {
  std::int64_t id = 0;
  bool failed = false;  ///< the body is the error's text
  std::string body;
  [[nodiscard]] std::string encode() const;
  [[nodiscard]] static Reply decode(std::string_view bytes);
};

/// The addresses that a rank offers for its collectives, if it may use several.
struct Offers {
  static constexpr std::size_t kMost = 32;
  std::vector<Offer> offers;  ///< from 1 to kMost
  std::vector<int> ports;     ///< at which they can be probed; 0 where the rank could not listen
  [[nodiscard]] std::string encode() const;
  [[nodiscard]] static Offers decode(std::string_view bytes);
};

/// What a rank found when it probed the offers of other ranks.
struct Probes {
  /// By rank, with '+' (reached) or '-' for each of its offers.
  std::map<std::size_t, std::string> marks;
  [[nodiscard]] std::string encode() const;
  /// Throws BackendError unless the marks fit `all`, which has the offers by rank.
  [[nodiscard]] static Probes decode(std::string_view bytes, const std::vector<Offers>& all);
};

[[nodiscard]] std::string encode_failure(const RankFailure& failure);
[[nodiscard]] RankFailure decode_failure(std::string_view bytes);

/// Returns 128 random bits as hexadecimal digits.
[[nodiscard]] std::string random_name();

}  // namespace mergewise::detail
