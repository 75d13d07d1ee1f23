// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/control/control_plane.hpp"

#include "bench/core/error.hpp"
#include "bench/distributed/control/agree_on_addresses.hpp"
#include "bench/distributed/control/bootstrap.hpp"
#include "bench/distributed/control/star_control_plane.hpp"
#include "bench/distributed/net/host_name.hpp"
#include "bench/distributed/net/open_files.hpp"

#include <fmt/format.h>

#include <utility>

namespace mergewise {
namespace {

/// The control plane of a single rank needs no connections and has no peers that could fail.
class LocalControlPlane : public ControlPlane {
 public:
  explicit LocalControlPlane(std::string address) : address_(std::move(address)) {}

  [[nodiscard]] int rank() const override { return 0; }
  [[nodiscard]] int size() const override { return 1; }
  [[nodiscard]] std::string local_address() const override { return address_; }
  [[nodiscard]] bool single_host() const override { return true; }
  [[nodiscard]] const std::vector<std::string>& hosts() const override { return hosts_; }

  void barrier() override {}
  std::vector<std::string> gather(std::string_view mine) override { return all_gather(mine); }
  std::vector<std::string> all_gather(std::string_view mine) override {
    return {std::string(mine)};
  }
  std::string broadcast(std::string_view mine) override { return std::string(mine); }
  void set(const std::string& key, std::string_view value) override { store_[key] = value; }
  std::string get(const std::string& key) override {
    const auto found = store_.find(key);
    if (found != store_.end()) return found->second;
    throw BackendError(fmt::format("no rank published '{}', and there is no other rank", key));
  }
  void set_phase(std::string_view) override {}
  void set_bucket(std::int64_t) override {}
  RankFailure report_failure(const std::string& message) override { return {.message = message}; }
  ClockSample sample_clock() override { return {now(), 0, 0}; }

 private:
  std::string address_;
  std::vector<std::string> hosts_{host_name()};
  std::map<std::string, std::string> store_;
};

}  // namespace

std::string ControlPlane::combine(std::string_view mine, const Combiner& on_rank0) {
  std::vector<std::string> all = gather(mine);
  return broadcast(rank() == 0 ? on_rank0(std::move(all)) : "");
}

std::string ControlPlane::numbered(const std::string& prefix) {
  return fmt::format("{}/{}", prefix, numbers_[prefix]++);
}

std::unique_ptr<ControlPlane> ControlPlane::connect(const RankIdentity& identity,
                                                    const Rendezvous& rendezvous,
                                                    const NetworkOptions& network,
                                                    FailureHandler on_failure) {
  detail::raise_open_files_limit();
  if (identity.size == 1) {
    const auto own = detail::own_addresses(network);
    return std::make_unique<LocalControlPlane>(own.empty() ? "127.0.0.1"
                                                           : own.front().endpoint.host());
  }
  detail::RankConnection connection;
  std::unique_ptr<detail::Coordinator> coordinator;
  if (identity.rank == 0) {
    detail::RootConnections connections = detail::gather_ranks(identity, rendezvous, network);
    auto [mine, coordinator_end] = detail::socket_pair();
    connections.channels[0] = detail::Channel(std::move(coordinator_end), detail::Channel::kLimit);
    coordinator = std::make_unique<detail::Coordinator>(
        std::move(connections.channels), connections.welcome.hosts, network.timeout_ns);
    connection = {detail::Channel(std::move(mine), detail::Channel::kLimit), connections.welcome};
  } else {
    connection = detail::join_rank0(identity, rendezvous, network);
  }
  auto star = std::make_unique<detail::StarControlPlane>(
      identity, std::move(connection.channel), connection.welcome, network.timeout_ns,
      std::move(on_failure), std::move(coordinator));
  if (connection.welcome.choosing) {
    star->set_phase("choosing addresses");
    star->set_local_address(
        detail::agree_on_addresses(*star, detail::own_addresses(network), network.timeout_ns));
  }
  return star;
}

}  // namespace mergewise
