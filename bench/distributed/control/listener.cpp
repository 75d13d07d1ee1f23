// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/control/listener.hpp"

#include "bench/core/error.hpp"
#include "bench/distributed/control/bootstrap.hpp"

#include <algorithm>

namespace mergewise::detail {
namespace {

// The rendezvous address need not be on the network that carries the gradients.
RootListener at_port(const Rendezvous& rendezvous, const std::vector<LocalAddress>& own) {
  RootListener root;
  try {
    root.endpoints = endpoints_of(rendezvous);
  } catch (const BackendError&) {
    root.endpoints.clear();  // A name service may come up later than we do.
  }
  const auto mine = std::ranges::find_if(root.endpoints, is_own);
  const bool one_address = is_literal(rendezvous.host) && rendezvous.other_hosts.empty();
  if (one_address && mine != root.endpoints.end()) {
    root.listener = listen_on(*mine);
  } else if (one_address && own.size() == 1) {
    root.listener = listen_on(with_port(own.front().endpoint.address(), rendezvous.port));
  } else {
    // A host's own name may resolve to 127.0.1.1 on that host, so listen on every address.
    root.listener = listen_everywhere(rendezvous.port);
  }
  return root;
}

RootListener in_file(const Rendezvous& rendezvous, const NetworkOptions& network,
                     const std::vector<LocalAddress>& own) {
  RootListener root;
  // With `--interface lo`, ranks of other hosts must get through to hear why that cannot work.
  const bool loopback = !own.empty() && own.front().endpoint.loopback();
  const bool only_own = !own.empty() && (network.interface.empty() || !loopback);
  root.listener =
      only_own && own.size() == 1 ? listen_on(own.front().endpoint) : listen_everywhere(0);
  Publication publication{random_name(), {}};
  const int port = local_endpoint(root.listener.get()).port();
  for (const LocalAddress& one : own) publication.addresses.emplace_back(one.endpoint.host(), port);
  if (!only_own) {
    for (const Endpoint& endpoint : usable_endpoints())
      publication.addresses.emplace_back(endpoint.host(), port);
  }
  root.token = publication.token;
  root.file = std::make_unique<RendezvousFile>(rendezvous.directory, publication, rendezvous.job);
  return root;
}

}  // namespace

RootListener open_root_listener(const Rendezvous& rendezvous, const NetworkOptions& network,
                                const std::vector<LocalAddress>& own) {
  return rendezvous.kind == Rendezvous::Kind::kFile ? in_file(rendezvous, network, own)
                                                    : at_port(rendezvous, own);
}

}  // namespace mergewise::detail
