// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/check.hpp"

#include "bench/core/device_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/measure/cluster_check/gpu_pairs.hpp"
#include "bench/measure/cluster_check/host_checks.hpp"
#include "bench/measure/cluster_check/link_survey.hpp"
#include "bench/measure/cluster_check/network_checks.hpp"
#include "bench/measure/cluster_check/rank_facts.hpp"
#include "bench/measure/cluster_check/rdma_ports.hpp"
#include "bench/measure/cluster_check/slow_hosts.hpp"
#include "bench/result/json_values.hpp"
#include "bench/result/untimed.hpp"
#include "bench/result/utc_now.hpp"
#include "bench/runtime/backend/connectivity_check.hpp"
#include "bench/runtime/replay/exchange.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>

namespace mergewise {
namespace {

constexpr Bytes kLargestTransfer = Bytes{64} << 20;
// Emulated GPUs are slow, so their links are only tested for function.
constexpr Bytes kLargestUntimedTransfer = Bytes{16} << 10;
// The rest of the time is kept for the GPUs inside the hosts.
constexpr double kPartBetweenHosts = 0.7;
// The repetitions of slow collectives leave the rest to the tests of a file and to the surveys.
constexpr double kPartForRepetitions = 0.5;
// A survey finishes its round, so it ends earlier than the budget.
constexpr double kPartUntilLastRound = 0.85;

// Every rank contributes 1, so the sum must equal the number of ranks.
void check_sum(Device& device, Communicator& all) {
  const auto buffer = device.allocate(sizeof(float));
  const auto stream = device.create_stream(StreamRole::kCommunication);
  float sum = 1;
  device.upload(reinterpret_cast<const std::byte*>(&sum), buffer->data(), sizeof sum);
  all.all_reduce(buffer->data(), 1, DType::kFloat32, *stream);
  stream->synchronize();
  device.download(buffer->data(), reinterpret_cast<std::byte*>(&sum), sizeof sum);
  if (sum == static_cast<float>(all.size())) return;
  throw VerificationError(
      fmt::format("an all-reduce of 1 from each of {} ranks gave {}: look at the installation of "
                  "{} and at this "
                  "host's hardware",
                  all.size(), sum, all.id()));
}

// Connects all ranks as a run does, and records the communication library.
void connect_all(CheckRecord& record, ControlPlane& control, Backend& backend,
                 const NetworkOptions& network) {
  control.set_phase("connecting all ranks");
  const Connection all = backend.connect(control, control.size(), network, std::nullopt);
  record.has_checked_sum = !all.flags.has(Flag::kVirtualClock);
  if (record.has_checked_sum) check_sum(backend.device(), *all.communicator());
  record.untimed = why_untimed(all.flags);
  const auto libraries = control.gather(all.communicator()->library());
  for (std::size_t rank = 0; rank < libraries.size(); ++rank) {
    record.ranks[rank]["library"] = libraries[rank];
  }
}

// Tests TCP connectivity. GPUs skip this, because NCCL may choose other routes.
Connectivity try_all_paths(ControlPlane& control, const NetworkOptions& network,
                           const CheckRecord& record, const std::vector<Round>& rounds) {
  if (is_gpu(record.device)) return {};
  control.set_phase("trying the connections");
  RankPairs pairs = ring_pairs(control.size());
  for (const Round& round : rounds) {
    for (const auto& [host, peer] : round)
      pairs.emplace_back(record.hosts.first_rank[host], record.hosts.first_rank[peer]);
  }
  return check_connectivity(control, network, pairs);
}

void add_findings(CheckRecord& record, const std::vector<Finding>& findings) {
  record.findings.append_range(findings);
}

// Unequal cards can be the reason why NCCL hangs, so they are read before it connects.
void add_rdma_devices(CheckRecord& record, ControlPlane& control) {
  const auto devices = gather_json(control, rdma_devices());
  for (std::size_t rank = 0; rank < devices.size(); ++rank)
    record.ranks[rank]["rdma_devices"] = devices[rank];
}

// Adds the findings that need no connection.
void compare_hosts(CheckRecord& record) {
  add_findings(record, host_findings(record.ranks, record.hosts));
  add_findings(record, weaker_ports(record.ranks, record.hosts));
}

// Emulated GPUs only show that the tests work.
void measure_bandwidths(CheckRecord& record, ControlPlane& control, Backend& backend,
                        const NetworkOptions& network, const CheckSettings& settings, Stamp begin) {
  const auto run = [&](std::vector<BusTest> tests) {
    for (BusTest& test : tests) {
      if (record.untimed)
        test = {
            .hosts = test.hosts, .collective = test.collective, .bytes = kLargestUntimedTransfer};
    }
    return run_bus_tests(control, backend, network, record.hosts, tests);
  };
  const auto has_time = [&] {
    const bool is_early =
        static_cast<double>(now() - begin) < kPartForRepetitions * settings.budget_ns;
    return from_rank0(control, int{is_early && !record.untimed && !settings.stop_requested()}) != 0;
  };
  // NCCL reaches the rate of several adapters only with a large buffer. A test takes about five
  // timings, and a rate limit lets a burst pass, so a timing must not be short.
  const BusTester tester{
      .run = run,
      .has_time = has_time,
      .largest = is_gpu(record.device) ? Bytes{1} << 30 : kLargestTransfer,
      .timing_ns = std::clamp(from_rank0(control, settings.budget_ns) / 100, 30e6, 300e6)};
  record.pairs = compare_pairs(record.hosts, tester);
  if (settings.cluster) {
    record.cluster = settings.cluster->name;
    record.against_file = compare_with_file(*settings.cluster, record.hosts, record.pairs, tester);
  }
  if (record.untimed) record.pairs = record.against_file = {};
}

// The surveys have named a very slow host already, with its direction.
void add_bandwidth_findings(CheckRecord& record, const std::optional<Cluster>& cluster) {
  const std::vector<Finding> of_pairs =
      slow_host_findings(record.pairs, record.hosts, record.adapters);
  add_findings(record, without_repeats(of_pairs, record.findings));
  if (cluster)
    add_findings(record, file_findings(record.against_file, *cluster, record.hosts, of_pairs));
}

// Measures the links between the hosts, then each rank's way to another host, and then the links
// between the GPUs of each host.
void survey_all(CheckRecord& record, ControlPlane& control, Backend& backend,
                const NetworkOptions& network, const CheckSettings& settings, Stamp begin) {
  const auto survey = [&](const HostList& ends, const std::vector<Round>& rounds, double part) {
    const Nanoseconds left =
        (kPartUntilLastRound * settings.budget_ns) - static_cast<double>(now() - begin);
    return survey_links(control, backend, network, ends, rounds,
                        {record.untimed ? kLargestUntimedTransfer : kLargestTransfer,
                         std::max(part * left, 1.0), settings.stop_requested});
  };
  const HostList& hosts = record.hosts;
  const std::vector<Round> inside =
      !is_gpu(record.device) ? std::vector<Round>() : pairs_inside_hosts(hosts);
  const bool has_further_ranks = hosts.of_rank.size() > hosts.names.size();
  const std::vector<Round> of_adapters =
      has_further_ranks ? adapter_pairs(hosts) : std::vector<Round>();
  const double part = inside.empty() ? 1 : kPartBetweenHosts;
  const LinkSurvey between =
      survey(hosts, all_host_pairs(hosts.names.size()), of_adapters.empty() ? part : part / 2);
  const GpuEndpoints endpoints = gpu_endpoints(hosts);
  const LinkSurvey adapters = survey(endpoints.gpus, of_adapters, part);
  record.adapter_pairs_tested = adapters.links.size() / (is_gpu(record.device) ? 1 : 2);
  const LinkSurvey gpus = survey(endpoints.gpus, inside, 1);
  record.gpu_pairs_tested = gpus.links.size();
  if (record.untimed) return;
  record.links = between.links;
  record.gpu_links = gpus.links;
  record.adapters = of_adapters.empty() ? adapter_rates(between.links, hosts)
                                        : adapter_rates(adapters.links, endpoints.gpus);
  add_findings(record, between.findings);
  add_findings(record,
               without_repeats(adapter_findings(adapters.findings, endpoints), between.findings));
  add_findings(record, gpu_pair_notes(gpus.findings, endpoints));
}

}  // namespace

std::optional<CheckRecord> check_hosts(ControlPlane& control, Backend& backend,
                                       const NetworkOptions& network,
                                       const CheckSettings& settings) {
  const Stamp begin = now();
  control.set_phase("describing its host");
  CheckRecord record;
  record.started = utc_now();
  record.device = backend.device().id();
  record.hosts = list_hosts(control, control.size());
  const std::vector<Round> rounds = all_host_pairs(record.hosts.names.size());
  const Connectivity paths = try_all_paths(control, network, record, rounds);
  control.set_phase("describing its host");
  record.ranks =
      gather_facts(control, backend, paths.interfaces.empty() ? "" : paths.interfaces.front());
  for (std::size_t rank = 0; rank < record.ranks.size(); ++rank) {
    record.ranks[rank]["host"] = record.hosts.name_of_rank(rank);
    record.ranks[rank]["library"] = nullptr;
    record.ranks[rank]["rdma_devices"] = nullptr;
  }
  if (is_gpu(record.device)) add_rdma_devices(record, control);
  const bool is_rank0 = control.rank() == 0;
  if (is_rank0) {
    if (is_gpu(record.device)) compare_hosts(record);
    settings.on_hosts(record);
    record.findings = shared_gpus(record.ranks, record.hosts);
    add_findings(record, paths.failures);
  }
  const bool can_connect = from_rank0(control, int{record.findings.empty()}) != 0;
  if (can_connect) {
    NetworkOptions tried = network;
    tried.connectivity_checked = true;
    connect_all(record, control, backend, tried);
    measure_bandwidths(record, control, backend, tried, settings, begin);
    survey_all(record, control, backend, network, settings, begin);
    add_bandwidth_findings(record, settings.cluster);
    const auto transports = gather_transports(control, backend);
    for (std::size_t rank = 0; rank < transports.size(); ++rank) {
      record.ranks[rank]["environment"].update(transports[rank].at("environment"));
    }
  }
  if (is_rank0) {
    if (can_connect) {
      add_findings(record, socket_fallback(record.ranks, record.hosts));
      add_findings(record, missing_gpu_direct(record.ranks, record.hosts));
      add_findings(record, below_line_rate(record.links, record.ranks, record.hosts));
    }
    add_findings(record, paths.wrong_interfaces);
    compare_hosts(record);
    std::ranges::stable_partition(record.findings,
                                  [](const Finding& finding) { return finding.must_fix; });
  }
  const auto stops = control.all_gather(settings.stop_requested() ? "stop" : "");
  if (std::ranges::contains(stops, "stop")) return std::nullopt;
  return record;
}

nlohmann::json to_json(const CheckRecord& record) {
  nlohmann::json adapters = nlohmann::json::array();
  for (const AdapterRate& rate : record.adapters)
    adapters.push_back({{"rank", rate.rank}, {"peer", rate.peer}, {"gbps", rate.gbps}});
  nlohmann::json bandwidths = nlohmann::json::array();
  const auto add_row = [&](const Bandwidth& row, bool has_file_rate) {
    std::vector<std::string> hosts;
    for (const std::size_t host : row.test.hosts) hosts.push_back(record.hosts.names[host]);
    bandwidths.push_back(
        {{"hosts", hosts},
         {"collective", name_of(row.test.collective)},
         {"bytes", row.best.bytes},
         {"bus_gb_per_s", row.best.gb_per_s},
         {"expected_gb_per_s", has_file_rate ? nlohmann::json(row.expected_gb_per_s) : nullptr}});
  };
  for (const Bandwidth& row : record.pairs) add_row(row, false);
  for (const Bandwidth& row : record.against_file)
    add_row(row, row.basis != Bandwidth::Basis::kNone);
  return {{"adapters", std::move(adapters)},
          {"bandwidths", std::move(bandwidths)},
          {"cluster", text_or_null(record.cluster)},
          {"schema", kCheckSchema},
          {"started", record.started},
          {"device", record.device},
          {"hosts", record.hosts.names},
          {"ranks", record.ranks},
          {"links", record.links},
          {"gpu_links", record.gpu_links},
          {"untimed", or_null(record.untimed)},
          {"findings", record.findings},
          {"fine", !record.needs_fix()}};
}

}  // namespace mergewise
