// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/net/interfaces.hpp"

#include "bench/core/error.hpp"
#include "bench/core/text.hpp"

#include <fmt/format.h>
#include <ifaddrs.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <memory>
#include <set>
#include <sstream>

namespace mergewise::detail {
namespace {

std::vector<std::string> entries_of(std::string list) {
  std::ranges::replace(list, ',', ' ');
  std::istringstream words(list);
  std::vector<std::string> entries;
  for (std::string word; words >> word;) entries.push_back(word);
  return entries;
}

// No interface has a slash in its name. A single address is a subnet of its own.
bool is_subnet(const std::string& entry) {
  return entry.contains('/') || (is_literal(entry) && entry != "localhost");
}

bool lies_in(const Endpoint& endpoint, const std::string& subnet) {
  const std::size_t slash = subnet.find('/');
  const std::string address = subnet.substr(0, slash);
  const int max_bits = !address.contains(':') ? 32 : 128;
  int bits = max_bits;
  bool valid = is_literal(address);
  if (slash != std::string::npos) {
    const char* end = subnet.data() + subnet.size();
    const auto parsed = std::from_chars(subnet.data() + slash + 1, end, bits);
    valid = valid && parsed.ec == std::errc{} && parsed.ptr == end && bits >= 0 && bits <= max_bits;
  }
  if (!valid) {
    throw InputError(fmt::format("'{}' is not a subnet: write it like 10.1.0.0/16 or fd00:1::/64",
                                 excerpt(subnet)));
  }
  return common_bits(endpoint, resolve(address, 0).front()) >= bits;
}

std::string name_of_index(int index) {
  std::array<char, IF_NAMESIZE> name{};
  return if_indextoname(static_cast<unsigned>(index), name.data()) != nullptr ? name.data() : "";
}

template <typename Value>
void append_bytes(std::string& bytes, const Value& value) {
  bytes.append(reinterpret_cast<const char*>(&value), sizeof value);
}

void append_attribute(std::string& bytes, unsigned short type, const std::string& value) {
  append_bytes(bytes, rtattr{static_cast<unsigned short>(sizeof(rtattr) + value.size()), type});
  bytes += value;
  bytes.resize(RTA_ALIGN(bytes.size()));
}

// Builds the netlink request that `ip route get TO from FROM ipproto tcp` sends.
std::string route_request(const Endpoint& from, const Endpoint& to) {
  rtmsg route{};
  route.rtm_family = static_cast<unsigned char>(to.family());
  route.rtm_dst_len = route.rtm_src_len = static_cast<unsigned char>(8 * to.bytes().size());
  std::string body;
  append_bytes(body, route);
  append_attribute(body, RTA_DST, to.bytes());
  append_attribute(body, RTA_SRC, from.bytes());
  append_attribute(body, RTA_IP_PROTO, std::string(1, IPPROTO_TCP));
  nlmsghdr header{};
  header.nlmsg_len = static_cast<std::uint32_t>(sizeof header + body.size());
  header.nlmsg_type = RTM_GETROUTE;
  header.nlmsg_flags = NLM_F_REQUEST;
  std::string request;
  append_bytes(request, header);
  return request + body;
}

// Reads a value at offset `at`, or returns zeros if the bytes end too early.
template <typename Value>
Value read_at(std::string_view bytes, std::size_t at) {
  Value value{};
  if (at + sizeof value <= bytes.size()) std::memcpy(&value, bytes.data() + at, sizeof value);
  return value;
}

std::string interface_in(std::string_view answer) {
  if (read_at<nlmsghdr>(answer, 0).nlmsg_type != RTM_NEWROUTE ||
      read_at<rtmsg>(answer, sizeof(nlmsghdr)).rtm_type != RTN_UNICAST) {
    return "";
  }
  for (std::size_t at = sizeof(nlmsghdr) + sizeof(rtmsg);;) {
    const auto attribute = read_at<rtattr>(answer, at);
    if (attribute.rta_len < sizeof attribute) return "";
    if (attribute.rta_type == RTA_OIF) {
      return name_of_index(read_at<int>(answer, at + sizeof attribute));
    }
    at += RTA_ALIGN(attribute.rta_len);
  }
}

}  // namespace

std::vector<LocalAddress> local_addresses() {
  ifaddrs* first = nullptr;
  if (getifaddrs(&first) != 0) {
    throw BackendError(
        fmt::format("the network interfaces cannot be listed: {}", error_text(errno)));
  }
  const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> owner(first, &freeifaddrs);
  std::vector<LocalAddress> found;
  for (const ifaddrs* item = first; item != nullptr; item = item->ifa_next) {
    const int family = item->ifa_addr == nullptr ? AF_UNSPEC : item->ifa_addr->sa_family;
    if (family != AF_INET && family != AF_INET6) continue;
    LocalAddress address{item->ifa_name, with_port(item->ifa_addr, 0)};
    if (family == AF_INET6 && address.endpoint.bytes().starts_with('\xfe')) continue;
    if (item->ifa_netmask != nullptr) {
      for (const char byte : with_port(item->ifa_netmask, 0).bytes()) {
        address.prefix += std::popcount(static_cast<unsigned char>(byte));
      }
    }
    const unsigned flags = item->ifa_flags;
    address.running = (flags & IFF_RUNNING) != 0;
    address.carries_traffic =
        (flags & IFF_LOOPBACK) == 0 && (flags & (IFF_NOARP | IFF_POINTOPOINT)) != IFF_NOARP;
    found.push_back(address);
  }
  std::ranges::stable_partition(
      found, [](const LocalAddress& one) { return one.endpoint.family() == AF_INET; });
  return found;
}

std::vector<LocalAddress> matching_addresses(const std::string& list,
                                             const std::vector<LocalAddress>& all) {
  std::vector<LocalAddress> found;
  std::set<std::string> taken;
  int number = 0;
  for (const std::string& entry : entries_of(list)) {
    for (const LocalAddress& one : all) {
      const bool named = is_subnet(entry) ? lies_in(one.endpoint, entry)
                                          : one.label == entry || one.base_name() == entry;
      if (!named || !taken.insert(one.label + " " + one.endpoint.host()).second) continue;
      found.push_back(one);
      found.back().entry = number;
    }
    ++number;
  }
  if (found.empty()) {
    std::vector<std::string> valid;
    for (const LocalAddress& one : all)
      valid.push_back(fmt::format("{} ({}/{})", one.label, one.endpoint.host(), one.prefix));
    throw InputError(
        fmt::format("no network interface '{}' with an address on this host. Valid: {}",
                    excerpt(list, 200), join(valid)));
  }
  const auto down = [](const LocalAddress& one) { return !one.running; };
  if (!std::ranges::all_of(found, down)) std::erase_if(found, down);
  std::ranges::stable_partition(found,
                                [](const LocalAddress& one) { return !one.endpoint.loopback(); });
  return found;
}

std::vector<Endpoint> usable_endpoints() {
  std::vector<Endpoint> found;
  for (const LocalAddress& one : local_addresses()) {
    if (one.running) found.push_back(one.endpoint);
  }
  std::ranges::stable_partition(found, [](const Endpoint& one) { return !one.loopback(); });
  return found;
}

int common_bits(const Endpoint& one, const Endpoint& other) {
  if (one.family() != other.family()) return -1;
  const std::string first = one.bytes();
  const std::string second = other.bytes();
  int bits = 0;
  for (std::size_t i = 0; i < first.size(); ++i) {
    bits += std::countl_zero(static_cast<unsigned char>(first[i] ^ second[i]));
    if (first[i] != second[i]) break;
  }
  return bits;
}

std::string sending_interface(int fd) {
  Endpoint peer;
  peer.length = sizeof peer.storage;
  if (getpeername(fd, peer.address(), &peer.length) != 0) return "";
  // A socket for both families has IPv4 addresses inside IPv6 ones, which host() takes out.
  const std::string request =
      route_request(resolve(local_endpoint(fd).host(), 0).front(), resolve(peer.host(), 0).front());
  const Descriptor kernel(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
  if (!kernel || send(kernel.get(), request.data(), request.size(), 0) < 0) return "";
  // The kernel has answered by the time that send() returns.
  std::array<char, 4096> answer{};
  const ssize_t got = recv(kernel.get(), answer.data(), answer.size(), MSG_DONTWAIT);
  return got <= 0 ? "" : interface_in({answer.data(), static_cast<std::size_t>(got)});
}

std::string receiving_interface(int fd) {
  const int on = 1;
  std::array<char, 256> options{};
  auto length = static_cast<socklen_t>(options.size());
  if (local_endpoint(fd).family() != AF_INET ||
      setsockopt(fd, IPPROTO_IP, IP_PKTINFO, &on, sizeof on) != 0 ||
      getsockopt(fd, IPPROTO_IP, IP_PKTOPTIONS, options.data(), &length) != 0) {
    return "";
  }
  const std::string_view bytes(options.data(), length);
  if (read_at<cmsghdr>(bytes, 0).cmsg_type != IP_PKTINFO) return "";
  return name_of_index(read_at<in_pktinfo>(bytes, CMSG_LEN(0)).ipi_ifindex);
}

}  // namespace mergewise::detail
