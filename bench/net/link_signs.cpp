// SPDX-License-Identifier: Apache-2.0
#include "bench/net/link_signs.hpp"

#include "bench/net/socket.hpp"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <cstring>
#include <fstream>
#include <memory>

namespace mergewise::detail {

bool leaves_host(int fd) {
  Endpoint peer;
  peer.length = sizeof peer.storage;
  if (getpeername(fd, peer.address(), &peer.length) != 0 || peer.family() == AF_UNIX) return false;
  return !peer.loopback() && peer.host() != local_endpoint(fd).host();
}

bool host_is_silent(int fd, Stamp duration) {
  tcp_info info{};
  socklen_t length = sizeof info;
  if (!leaves_host(fd) || getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &length) != 0) return false;
  return Stamp{info.tcpi_last_ack_recv} * 1'000'000 >= duration;
}

std::string interface_under(int fd) {
  ifaddrs* first = nullptr;
  if (getifaddrs(&first) != 0) return "";
  const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> owner(first, &freeifaddrs);
  const std::string own = local_endpoint(fd).host();
  for (const ifaddrs* entry = first; entry != nullptr; entry = entry->ifa_next) {
    const int family = entry->ifa_addr == nullptr ? AF_UNSPEC : entry->ifa_addr->sa_family;
    if (family != AF_INET && family != AF_INET6) continue;
    Endpoint endpoint;
    endpoint.length = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    std::memcpy(&endpoint.storage, entry->ifa_addr, endpoint.length);
    if (endpoint.host() == own) return entry->ifa_name;
  }
  return "";
}

std::int64_t bytes_sent_by(const std::string& interface) {
  std::int64_t bytes = 0;
  std::ifstream("/sys/class/net/" + interface + "/statistics/tx_bytes") >> bytes;
  return bytes;
}

}  // namespace mergewise::detail
