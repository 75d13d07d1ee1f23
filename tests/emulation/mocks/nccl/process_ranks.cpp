// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/mocks/nccl/process_ranks.hpp"

#include "bench/core/error.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

namespace mergewise::fake_nccl {
namespace {

// NCCL waits for ever. This timeout outlasts those of Mergewise, which are under test.
constexpr Nanoseconds kRankTimeout = 300e9;

std::size_t given_bytes(const Request& request, std::size_t ranks) {
  if (request.send == nullptr) return 0;
  const std::size_t blocks = request.function == Function::kReduceScatter ? ranks : 1;
  return blocks * request.count * type_of(request.type).size;
}

}  // namespace

std::string ProcessRanks::new_id() { return fmt::format("mergewise-nccl-{}-{}", getpid(), now()); }

std::unique_ptr<ProcessRanks> ProcessRanks::connect(const std::string& id, int rank,
                                                    int ranks) try {
  const auto directory = std::filesystem::temp_directory_path() / id;
  std::filesystem::create_directory(directory);
  auto connected = std::make_unique<ProcessRanks>(ControlPlane::connect(
      {rank, ranks, rank, RankSource::kFlags}, parse_rendezvous("file:" + directory.string()),
      {"", "127.0.0.1", kRankTimeout}, [](const RankFailure&) {}));
  if (rank == 0) std::filesystem::remove_all(directory);
  return connected;
} catch (const Error&) {
  return nullptr;
}

ProcessRanks::ProcessRanks(std::unique_ptr<ControlPlane> control)
    : control_(std::move(control)), ring_(*control_, control_->size(), kRankTimeout, true) {}

bool ProcessRanks::meet(const Requests& requests) try {
  const auto ranks = static_cast<std::size_t>(control_->size());
  std::string asked;
  std::vector<std::byte> mine;
  for (const Request& request : requests) {
    asked += fmt::format("{} {} {} {};", static_cast<int>(request.function), request.count,
                         static_cast<int>(request.type), request.root);
    mine.insert(mine.end(), request.send, request.send + given_bytes(request, ranks));
  }
  for (const std::string& theirs : control_->all_gather(asked)) {
    if (theirs != asked) return false;
  }
  std::vector<std::byte> all(ranks * mine.size());
  ring_.all_gather(mine.data(), mine.size(), all.data());
  std::size_t offset = 0;
  for (const Request& request : requests) {
    Requests parts(ranks, request);
    for (std::size_t rank = 0; rank < ranks; ++rank) {
      parts[rank].send = all.data() + rank * mine.size() + offset;
      if (static_cast<int>(rank) != control_->rank()) parts[rank].receive = nullptr;
    }
    perform(ranks, [&](std::size_t rank) -> const Request& { return parts[rank]; });
    offset += given_bytes(request, ranks);
  }
  return true;
} catch (const Error&) {
  return false;
}

bool ProcessRanks::send_and_receive(const Requests& requests) try {
  std::vector<PeerBytes> peers(static_cast<std::size_t>(control_->size()));
  std::vector<std::byte> data;
  for (const Request& request : requests) {
    PeerBytes& peer = peers.at(static_cast<std::size_t>(request.root));
    const bool sends = request.function == Function::kSend;
    Shard& shard = sends ? peer.sent : peer.received;
    shard = {.begin = data.size(), .count = request.count};
    data.resize(data.size() + request.count);
    if (sends) std::copy_n(request.send, request.count, data.data() + peer.sent.begin);
  }
  ring_.all_to_all(data.data(), data.data(), peers);
  for (const Request& request : requests) {
    if (request.function == Function::kSend) continue;
    const Shard part = peers[static_cast<std::size_t>(request.root)].received;
    std::copy_n(data.data() + part.begin, part.count, request.receive);
    fake_cuda::mark_written(request.receive, part.count);
  }
  return true;
} catch (const Error&) {
  return false;
}

}  // namespace mergewise::fake_nccl
