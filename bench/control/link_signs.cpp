// SPDX-License-Identifier: Apache-2.0
#include "bench/control/link_signs.hpp"

#include "bench/control/socket.hpp"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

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

}  // namespace mergewise::detail
