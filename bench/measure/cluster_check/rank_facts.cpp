// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/rank_facts.hpp"

#include "bench/core/text.hpp"
#include "bench/result/cpu_info.hpp"
#include "bench/result/json_values.hpp"
#include "bench/result/text_file.hpp"
#include "bench/runtime/backend/link_speed.hpp"

#include <fmt/format.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <nlohmann/json.hpp>

#include <chrono>
#include <memory>
#include <set>

namespace mergewise {
namespace {

using nlohmann::json;

json interface_json(const std::string& name) {
  if (name.empty()) return nullptr;
  const auto mtu = read_number(std::filesystem::path("/sys/class/net") / name / "mtu");
  return {{"name", name},
          {"gbps", or_null(link_gbps(name))},
          {"mtu", mtu ? json(static_cast<int>(*mtu)) : json(nullptr)}};
}

// Describes the interface in use, and all others that are up and have an IPv4 address.
json interfaces_json(const std::string& used) {
  std::set<std::string> names;
  if (!used.empty()) names.insert(used);
  ifaddrs* first = nullptr;
  if (getifaddrs(&first) == 0) {
    const std::unique_ptr<ifaddrs, decltype(&freeifaddrs)> owner(first, &freeifaddrs);
    for (const ifaddrs* entry = first; entry != nullptr; entry = entry->ifa_next) {
      const bool usable = entry->ifa_addr != nullptr && entry->ifa_addr->sa_family == AF_INET &&
                          (entry->ifa_flags & IFF_RUNNING) != 0 &&
                          (entry->ifa_flags & IFF_LOOPBACK) == 0;
      if (usable) names.insert(entry->ifa_name);
    }
  }
  json all = json::array();
  for (const std::string& name : names) all.push_back(interface_json(name));
  return all;
}

// Returns this host's wall-clock time at the instant when rank 0's monotonic clock was 0. The
// values of two hosts differ by the offset between their wall clocks.
Stamp wall_origin(const ClockSample& sample) {
  const auto wall = std::chrono::duration_cast<std::chrono::nanoseconds>(
      std::chrono::system_clock::now().time_since_epoch());
  return wall.count() - now() + static_cast<Stamp>(sample.offset_ns);
}

json own_facts(ControlPlane& control, const Backend& backend, const std::string& routed) {
  const ClockSample clock = control.sample_clock();
  const std::string used = !routed.empty() ? routed : interface_of(control.local_address());
  return {{"rank", control.rank()},
          {"boot_id", or_null(read_line("/proc/sys/kernel/random/boot_id"))},
          {"processors", cpu_affinity()},
          {"address", control.local_address()},
          {"interface", interface_json(used)},
          {"interfaces", interfaces_json(used)},
          {"clock_offset_ns", wall_origin(clock)},
          {"clock_error_ns", clock.error_ns},
          {"gpu_used_bytes", or_null(backend.used_gpu_memory())},
          {"environment", environment_of(backend)}};
}

}  // namespace

std::vector<json> gather_json(ControlPlane& control, const json& mine) {
  // The value of a variable need not be UTF-8.
  const std::string own = mine.dump(-1, ' ', false, json::error_handler_t::replace);
  std::vector<json> ranks;
  for (const std::string& text : control.gather(own)) ranks.push_back(json::parse(text));
  return ranks;
}

std::vector<json> gather_facts(ControlPlane& control, const Backend& backend,
                               const std::string& routed) {
  std::vector<json> ranks = gather_json(control, own_facts(control, backend, routed));
  if (control.rank() != 0) return {};
  const auto origin = ranks.front().at("clock_offset_ns").get<Stamp>();
  for (json& rank : ranks)
    rank["clock_offset_ns"] = rank.at("clock_offset_ns").get<Stamp>() - origin;
  return ranks;
}

json fact(const json& facts, const std::string& pointer) {
  const json::json_pointer place(pointer);
  return facts.contains(place) ? facts.at(place) : json(nullptr);
}

std::string fact_text(const json& facts, const std::string& pointer) {
  const json value = fact(facts, pointer);
  if (value.is_null()) return "";
  if (value.is_number_float()) return fmt::format("{:g}", value.get<double>());
  return value.is_string() ? excerpt(value.get<std::string>()) : value.dump();
}

}  // namespace mergewise
