// SPDX-License-Identifier: Apache-2.0
// An input is what arrives on a control connection. Every message in it goes to every decoder, and
// what is decoded is used as a rank would use it. No socket is opened and no name is resolved.
#include "bench/distributed/control/channel.hpp"
#include "bench/distributed/control/failure_messages.hpp"
#include "bench/distributed/control/rank_mismatch.hpp"
#include "tests/fuzz/fuzzing.hpp"

#include <vector>

namespace mergewise::detail {
namespace {

constexpr int kRanks = 2;

template <typename Body, typename... Context>
Body decoded(std::string_view bytes, const Context&... context) {
  Body body = Body::decode(bytes, context...);
  const std::string again = body.encode();
  MERGEWISE_CHECK(Body::decode(again, context...).encode() == again, "it comes back as written");
  return body;
}

void decode_rendezvous(const std::string& body) {
  attempt<BackendError>([&] {
    const auto hello = decoded<Hello>(body);
    return find_config_mismatch({{"config", "0"}}, "node0", {&hello});
  });
  attempt<BackendError>(
      [&] { return rank_died_failure(decoded<Welcome>(body, kRanks).hosts, {0, kRanks - 1}, {}); });
  attempt<BackendError>([&] { return decoded<Reject>(body); });
  attempt<BackendError>([&] { return decoded<Offers>(body).offers.front().prefix; });
  attempt<BackendError>([&] {
    const std::vector<Offers> all(kRanks, {{{}, {}}, {0, 0}});
    const auto probes = decoded<Probes>(body, all);
    for (const auto& [rank, marks] : probes.marks)
      MERGEWISE_CHECK(marks.size() == all[rank].offers.size(), "each offer has a mark");
  });
}

void decode_running(const std::string& body) {
  attempt<BackendError>(
      [&] { return rank_error_failure({"node0", "node1"}, 1, body, decoded<Status>(body), {}); });
  attempt<BackendError>([&] { return call_mismatch_failure(0, {}, 1, decoded<Call>(body)); });
  attempt<BackendError>([&] { return decoded<Reply>(body); });
  attempt<BackendError>([&] { return encode_failure(decode_failure(body)); });
}

// The bytes arrive in pieces of this size.
std::vector<std::string> bodies_of(std::string_view bytes, std::size_t piece) {
  std::vector<std::string> bodies;
  attempt<BackendError>([&] {
    Inbox inbox;
    for (std::size_t at = 0; at < bytes.size(); at += piece) {
      inbox.append(bytes.substr(at, piece));
      while (const auto message = inbox.next(Channel::kHandshakeLimit))
        bodies.push_back(message->body);
    }
  });
  return bodies;
}

void receive(const std::string& bytes) {
  std::vector<std::string> bodies = bodies_of(bytes, bytes.size());
  MERGEWISE_CHECK(bodies == bodies_of(bytes, 3), "the messages do not depend on the pieces");
  // A mutation that changes a body's length would seldom change its header too.
  bodies.push_back(bytes);
  for (const std::string& body : bodies) {
    decode_rendezvous(body);
    decode_running(body);
  }
}

}  // namespace
}  // namespace mergewise::detail

// NOLINTNEXTLINE(readability-identifier-naming): the name is libFuzzer's.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  mergewise::detail::receive(mergewise::text_of(data, size));
  return 0;
}
