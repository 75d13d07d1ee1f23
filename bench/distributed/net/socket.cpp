// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/net/socket.hpp"

#include "bench/core/error.hpp"

#include <arpa/inet.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <memory>

namespace mergewise::detail {
namespace {

const sockaddr_in& v4(const Endpoint& endpoint) {
  return *reinterpret_cast<const sockaddr_in*>(&endpoint.storage);
}
const sockaddr_in6& v6(const Endpoint& endpoint) {
  return *reinterpret_cast<const sockaddr_in6*>(&endpoint.storage);
}

bool mapped(const Endpoint& endpoint) {
  static constexpr unsigned char kPrefix[12] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  return endpoint.family() == AF_INET6 &&
         std::memcmp(v6(endpoint).sin6_addr.s6_addr, kPrefix, sizeof kPrefix) == 0;
}

void set_option(int fd, int level, int option, int value) {
  setsockopt(fd, level, option, &value, sizeof value);  // Best effort: only speed depends on these.
}

Endpoint any_address(sa_family_t family, int port) {
  sockaddr_storage any{};
  any.ss_family = family;
  return with_port(reinterpret_cast<const sockaddr*>(&any), port);
}

// A link that loses large packets must not stop the ranks from telling each other about it. Every
// IPv6 link and every usual tunnel carries packets of this size.
Descriptor control_socket(int family) {
  constexpr int kSafeSegment = 1024;
  Descriptor fd = tcp_socket(family);
  if (fd) set_option(fd.get(), IPPROTO_TCP, TCP_MAXSEG, kSafeSegment);
  return fd;
}

/// Returns 0 or an errno. The backlog is large, since all ranks of a job may connect at once.
int try_listen(const Endpoint& endpoint, Descriptor& listener) {
  listener = control_socket(endpoint.family());
  if (!listener) return errno;
  set_option(listener.get(), SOL_SOCKET, SO_REUSEADDR, 1);
  if (endpoint.family() == AF_INET6) set_option(listener.get(), IPPROTO_IPV6, IPV6_V6ONLY, 0);
  if (bind(listener.get(), endpoint.address(), endpoint.length) != 0) return errno;
  if (listen(listener.get(), SOMAXCONN) != 0) return errno;
  return 0;
}

[[noreturn]] void listen_failed(const std::string& where, int port, int error) {
  if (error == EADDRINUSE) {
    throw InputError(fmt::format(
        "port {} is in use on this host ({}), so rank 0 cannot listen "
        "there: choose another port or end the process that has it, which may be a second rank 0",
        port, where));
  }
  throw InputError(
      fmt::format("rank 0 cannot listen on {}: {}; give an address of this host and a free port",
                  where, error_text(error)));
}

}  // namespace

std::string error_text(int code) {
  std::string text = std::generic_category().message(code);
  if (code == EMFILE) return text + "; raise the limit of open files (ulimit -n)";
  if (code == ENFILE) return text + "; raise the host's limit of open files (fs.file-max)";
  return text;
}

Endpoint with_port(const sockaddr* address, int port) {
  Endpoint endpoint;
  const auto network_port = htons(static_cast<std::uint16_t>(port));
  if (address->sa_family == AF_INET) {
    endpoint.length = sizeof(sockaddr_in);
    std::memcpy(&endpoint.storage, address, endpoint.length);
    reinterpret_cast<sockaddr_in*>(&endpoint.storage)->sin_port = network_port;
  } else {
    endpoint.length = sizeof(sockaddr_in6);
    std::memcpy(&endpoint.storage, address, endpoint.length);
    reinterpret_cast<sockaddr_in6*>(&endpoint.storage)->sin6_port = network_port;
  }
  return endpoint;
}

Descriptor tcp_socket(int family) {
  Descriptor fd(socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_TCP));
  if (fd) set_option(fd.get(), IPPROTO_TCP, TCP_NODELAY, 1);
  return fd;
}

void Descriptor::close() {
  if (fd_ >= 0) ::close(std::exchange(fd_, -1));
}

const sockaddr* Endpoint::address() const { return reinterpret_cast<const sockaddr*>(&storage); }
sockaddr* Endpoint::address() { return reinterpret_cast<sockaddr*>(&storage); }

std::string Endpoint::host() const {
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (family() == AF_INET) {
    inet_ntop(AF_INET, &v4(*this).sin_addr, text.data(), text.size());
  } else if (mapped(*this)) {
    inet_ntop(AF_INET, v6(*this).sin6_addr.s6_addr + 12, text.data(), text.size());
  } else if (family() == AF_INET6) {
    inet_ntop(AF_INET6, &v6(*this).sin6_addr, text.data(), text.size());
  }
  return text.data();
}

std::string Endpoint::bytes() const {
  if (family() == AF_INET) return {reinterpret_cast<const char*>(&v4(*this).sin_addr), 4};
  return {reinterpret_cast<const char*>(&v6(*this).sin6_addr), 16};
}

int Endpoint::port() const {
  return ntohs(family() == AF_INET ? v4(*this).sin_port : v6(*this).sin6_port);
}

std::string Endpoint::text() const {
  const std::string name = host();
  return fmt::format("{}:{}", !name.contains(':') ? name : "[" + name + "]", port());
}

bool Endpoint::loopback() const {
  const std::string name = host();
  return name.starts_with("127.") || name == "::1";
}

std::vector<Endpoint> resolve(const std::string& host, int port) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* first = nullptr;
  const int error = getaddrinfo(host.c_str(), nullptr, &hints, &first);
  if (error != 0) {
    throw BackendError(
        fmt::format("the host name '{}' resolves to no address: {}", host, gai_strerror(error)));
  }
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner(first, &freeaddrinfo);
  std::vector<Endpoint> found;
  for (const addrinfo* item = first; item != nullptr; item = item->ai_next) {
    if (item->ai_family == AF_INET || item->ai_family == AF_INET6) {
      found.push_back(with_port(item->ai_addr, port));
    }
  }
  return found;
}

bool is_literal(const std::string& host) {
  std::array<unsigned char, sizeof(in6_addr)> bytes{};
  return host == "localhost" || inet_pton(AF_INET, host.c_str(), bytes.data()) == 1 ||
         inet_pton(AF_INET6, host.c_str(), bytes.data()) == 1;
}

Descriptor datagram_socket(const Endpoint& endpoint, int port, bool everywhere) {
  Descriptor fd(socket(endpoint.family(), SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const Endpoint at = everywhere ? any_address(endpoint.storage.ss_family, port)
                                 : with_port(endpoint.address(), port);
  if (fd && bind(fd.get(), at.address(), at.length) != 0) fd.close();
  return fd;
}

bool is_own(const Endpoint& endpoint) {
  return static_cast<bool>(datagram_socket(endpoint, 0, false));
}

Descriptor listen_on(const Endpoint& endpoint) {
  Descriptor listener;
  const int error = try_listen(endpoint, listener);
  if (error != 0) listen_failed(endpoint.text(), endpoint.port(), error);
  return listener;
}

Descriptor listen_everywhere(int port) {
  Descriptor listener;
  int error = try_listen(any_address(AF_INET6, port), listener);
  if (error != 0 && error != EADDRINUSE) {  // A host without IPv6.
    error = try_listen(any_address(AF_INET, port), listener);
  }
  if (error != 0) listen_failed("any address", port, error);
  return listener;
}

Descriptor accept_from(int listener) {
  for (;;) {
    Descriptor fd(accept4(listener, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
    if (fd) set_option(fd.get(), IPPROTO_TCP, TCP_NODELAY, 1);
    if (fd || errno != EINTR) return fd;
  }
}

Descriptor connect_to(const Endpoint& to, const Endpoint* from, Nanoseconds limit,
                      std::string& reason) {
  Descriptor fd = control_socket(to.family());
  if (fd && from != nullptr && bind(fd.get(), from->address(), from->length) != 0) {
    throw InputError(fmt::format("{} is not an address of this host ({}): give one that is",
                                 from->host(), error_text(errno)));
  }
  if (!fd ||
      (connect(fd.get(), to.address(), to.length) != 0 && errno != EINPROGRESS && errno != EINTR)) {
    reason = fmt::format("{}: {}", to.text(), error_text(errno));
    return {};
  }
  const Stamp until = now() + static_cast<Stamp>(limit);
  std::vector<pollfd> fds{{fd.get(), POLLOUT, 0}};
  while (fds[0].revents == 0 && now() < until) poll_until(fds, until);
  int error = ETIMEDOUT;
  socklen_t length = sizeof error;
  if (fds[0].revents != 0) getsockopt(fd.get(), SOL_SOCKET, SO_ERROR, &error, &length);
  if (error == 0) return fd;
  reason = fmt::format("{}: {}", to.text(), error_text(error));
  return {};
}

Endpoint local_endpoint(int fd) {
  Endpoint endpoint;
  endpoint.length = sizeof endpoint.storage;
  getsockname(fd, endpoint.address(), &endpoint.length);
  return endpoint;
}

std::pair<Descriptor, Descriptor> socket_pair() {
  int fds[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds) != 0) {
    throw BackendError(fmt::format("no socket pair: {}", error_text(errno)));
  }
  return {Descriptor(fds[0]), Descriptor(fds[1])};
}

Waker::Waker() : fd_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  if (!fd_) throw BackendError(fmt::format("no event descriptor: {}", error_text(errno)));
}

void Waker::wake() {
  const std::uint64_t one = 1;
  while (write(fd_.get(), &one, sizeof one) < 0 && errno == EINTR) {
  }
}

void Waker::clear() {
  std::uint64_t count = 0;
  while (read(fd_.get(), &count, sizeof count) < 0 && errno == EINTR) {
  }
}

void poll_until(std::vector<pollfd>& fds, Stamp until) {
  // Rounded up, so that the last millisecond is slept through, not spun through.
  const Stamp left = std::max<Stamp>(0, until - now() + 999'999) / 1'000'000;
  const int timeout = static_cast<int>(std::min<Stamp>(left, 3'600'000));
  for (pollfd& item : fds) item.revents = 0;
  if (poll(fds.data(), fds.size(), timeout) <= 0) {
    for (pollfd& item : fds) item.revents = 0;
  }
}

}  // namespace mergewise::detail
