// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/backend/connectivity_findings.hpp"

#include "bench/core/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <map>
#include <set>
#include <system_error>
#include <tuple>

namespace mergewise {
namespace {

constexpr std::size_t kMaxListedNames = 6;
constexpr std::size_t kMaxNameLength = 300;

enum class Cause { kSameAddress, kFamilies, kNoRoute, kRejected, kDropped, kNoData, kMtu };

Cause cause_of(const PathFailure& failure, const std::string& from, const std::string& to) {
  if (from == to) return Cause::kSameAddress;
  if ((!from.contains(':')) != (!to.contains(':'))) {
    return Cause::kFamilies;
  }
  const bool silent = failure.error == 0 || failure.error == ETIMEDOUT;
  if (failure.step == PathStep::kLarge && silent) return Cause::kMtu;
  if (failure.step != PathStep::kConnect) return Cause::kNoData;
  if (silent) return Cause::kDropped;
  return failure.error == ECONNREFUSED || failure.error == ECONNRESET ? Cause::kRejected
                                                                      : Cause::kNoRoute;
}

std::string open_the_ports() {
  int first = 32768;
  int last = 60999;
  std::ifstream("/proc/sys/net/ipv4/ip_local_port_range") >> first >> last;
  return fmt::format(
      "Gloo listens on ports that the kernel picks, so open the TCP ports {} to {} between all "
      "hosts, or choose another network with --interface",
      first, last);
}

// What happened to the pairs, and what to do.
std::pair<std::string, std::string> words_for(Cause cause, const PathFailure& first) {
  const std::string error = std::generic_category().message(first.error);
  switch (cause) {
    case Cause::kSameAddress:
      return {"different hosts have the same address, so there is no connection",
              "choose the network between the hosts with --interface"};
    case Cause::kFamilies:
      return {"Gloo cannot connect an IPv4 address with an IPv6 address",
              "give --interface a subnet that all hosts are in"};
    case Cause::kNoRoute:
      return {fmt::format("there is no route ({})", error),
              "check the addresses, routes and links of these hosts and whether a firewall rejects "
              "their ports, or choose a network that all hosts share with --interface"};
    case Cause::kRejected:
      return {"connections are refused",
              "a firewall probably rejects them, or another machine has that address; " +
                  open_the_ports()};
    case Cause::kDropped:
      return {"connections get no answer",
              "a firewall probably drops them, or a route leads nowhere; " + open_the_ports()};
    case Cause::kNoData:
      return {"connections open but carry no data",
              "a firewall or a proxy probably cuts them; " + open_the_ports()};
    case Cause::kMtu:
      break;
  }
  return {fmt::format("small packets pass but packets of {} bytes are lost", first.packet),
          "a switch port or a tunnel on the way probably has a smaller MTU than the hosts; set the "
          "same MTU on all of them"};
}

std::string name_first(std::vector<std::string> names) {
  const std::size_t all = names.size();
  names.resize(std::min(all, kMaxListedNames));
  return join(names) +
         (all > kMaxListedNames ? fmt::format(" and {} more", all - kMaxListedNames) : "");
}

Finding finding_of(Cause cause, const std::vector<PathFailure>& failures,
                   const std::vector<std::string>& hosts,
                   const std::vector<std::string>& addresses) {
  std::set<std::pair<std::string, std::string>> seen;
  std::map<std::string, std::size_t> pairs_of;
  std::vector<std::string> pairs;
  for (const PathFailure& failure : failures) {
    const std::string from =
        excerpt(hosts.at(static_cast<std::size_t>(failure.from)), kMaxNameLength);
    const std::string to = excerpt(hosts.at(static_cast<std::size_t>(failure.to)), kMaxNameLength);
    if (!seen.emplace(std::min(from, to), std::max(from, to)).second) continue;
    ++pairs_of[from];
    ++pairs_of[to];
    const std::string& address = addresses.at(static_cast<std::size_t>(failure.to));
    pairs.push_back(cause == Cause::kMtu || to.ends_with(address + ")")
                        ? fmt::format("from {} to {}", from, to)
                        : fmt::format("from {} to {} at {}", from, to, address));
  }
  const auto [what, remedy] = words_for(cause, failures.front());
  Finding finding{cause == Cause::kMtu ? "mtu" : "unreachable",
                  true,
                  {},
                  fmt::format("{} {}", what, name_first(pairs)),
                  remedy};
  for (const auto& [host, count] : pairs_of) {
    if (pairs.size() > 1 && count == pairs.size()) {
      finding.hosts = {host};
      finding.text += fmt::format(", and {} is in all of these pairs", host);
      break;
    }
    finding.hosts.push_back(host);
  }
  return finding;
}

}  // namespace

std::vector<Finding> failure_findings(const std::vector<PathFailure>& failures,
                                      const std::vector<std::string>& hosts,
                                      const std::vector<std::string>& addresses) {
  std::map<Cause, std::vector<PathFailure>> by_cause;
  for (const PathFailure& failure : failures) {
    by_cause[cause_of(failure, addresses.at(static_cast<std::size_t>(failure.from)),
                      addresses.at(static_cast<std::size_t>(failure.to)))]
        .push_back(failure);
  }
  std::vector<Finding> findings;
  for (const auto& [cause, its] : by_cause) {
    findings.push_back(finding_of(cause, its, hosts, addresses));
  }
  return findings;
}

std::vector<Finding> wrong_interface_findings(const std::vector<WrongInterface>& wrong_interfaces) {
  std::map<std::tuple<bool, bool, std::string, std::string>, std::vector<std::string>> hosts_of;
  for (const WrongInterface& one : wrong_interfaces) {
    auto& hosts = hosts_of[{one.receives, one.asked, excerpt(one.meant), excerpt(one.taken)}];
    const std::string host = excerpt(one.host, kMaxNameLength);
    if (!std::ranges::contains(hosts, host)) hosts.push_back(host);
  }
  std::vector<Finding> findings;
  for (const auto& [key, hosts] : hosts_of) {
    const auto& [receives, asked, meant, taken] = key;
    const std::string remedy =
        receives ? "that interface answers ARP requests for the other one, so set "
                   "net.ipv4.conf.all.arp_ignore=1 and arp_announce=2"
                 : fmt::format(
                       "the kernel's routes choose the interface, so give each interface a "
                       "subnet of its own, or route the other hosts over {}",
                       meant);
    findings.push_back(
        {"other_interface", asked, hosts,
         fmt::format("on {} the data {} by {}, although the ranks use the address of {}",
                     name_first(hosts), receives ? "arrive" : "leave", taken, meant),
         remedy});
  }
  return findings;
}

}  // namespace mergewise
