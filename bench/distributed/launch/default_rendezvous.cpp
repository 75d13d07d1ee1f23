// SPDX-License-Identifier: Apache-2.0
#include "bench/distributed/launch/default_rendezvous.hpp"

#include "bench/core/digest.hpp"
#include "bench/core/error.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/launch/job.hpp"
#include "bench/distributed/launch/slurm.hpp"
#include "bench/distributed/net/socket.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <sstream>
#include <vector>

namespace mergewise {
namespace {

// These lie below the ports that Linux hands out by itself, and below PyTorch's 29400 and 29500.
constexpr int kFirstPort = 20000;
constexpr std::uint64_t kPorts = 8999;

int port_of_key(std::uint64_t key) { return kFirstPort + static_cast<int>(key % kPorts); }

int port_of_job(const RankIdentity& identity, const VariableLookup& environment) {
  const std::string job = job_of(identity, environment);
  const auto number = [&](const char* name) {
    return std::strtoull(environment(name).value_or("0").c_str(), nullptr, 10);
  };
  // Jobs of an array share nodes and have numbers in a row: unlike a digest, a sum keeps them
  // apart.
  constexpr std::uint64_t kStepsApart = 64;
  const std::uint64_t key = job.starts_with("slurm-")
                                ? number("SLURM_JOB_ID") * kStepsApart + number("SLURM_STEP_ID")
                                : digest_of(job);
  return port_of_key(key);
}

// Open MPI 4 lists its hosts as in "login,n[2:7-9,11]-ib@0(5)", its own first; 2 is the number of
// digits. The second one has rank 0 where mpirun's own has no rank. "" where there is no second.
std::string second_host(std::string list) {
  list.resize(std::min(list.find('@'), list.size()));
  std::vector<std::string> names;
  while (names.size() < 2 && !list.empty()) {
    const std::size_t open = list.find_first_of("[,");
    const std::size_t close = open < list.size() && list[open] == '[' ? list.find(']') : open;
    const std::size_t end = std::min(list.find(',', close), list.size());
    if (close == open || close == std::string::npos) {
      names.push_back(list.substr(0, end));
    } else {
      std::istringstream numbers(list.substr(open + 1, close - open));
      unsigned short digits = 0;
      unsigned first = 0;
      unsigned next = 0;
      char mark = 0;
      numbers >> digits >> mark >> first >> mark >> next;
      const auto name = [&](unsigned number) {
        return fmt::format("{}{:0{}}{}", list.substr(0, open), number, digits,
                           list.substr(close + 1, end - close - 1));
      };
      names.push_back(name(first));
      if (mark != ']') names.push_back(name(mark == '-' ? first + 1 : next));
    }
    list.erase(0, end + 1);
  }
  return names.size() < 2 ? "" : names[1];
}

// Open MPI 4 says "JOB.0;tcp://10.0.0.1,10.1.0.1:PORT", Open MPI 5 calls its job
// "prterun-HOST-PID@1".
std::vector<std::string> hosts_of_mpirun(const VariableLookup& environment) {
  constexpr std::string_view kScheme = "tcp://";
  const std::string uri = environment("OMPI_MCA_orte_hnp_uri").value_or("");
  std::vector<std::string> hosts;
  if (const std::size_t scheme = uri.find(kScheme); scheme != std::string::npos) {
    const std::size_t begin = scheme + kScheme.size();
    std::istringstream list(uri.substr(begin, uri.find(':', begin) - begin));
    for (std::string host; std::getline(list, host, ',');) hosts.push_back(host);
    const std::string second = second_host(environment("OMPI_MCA_orte_node_regex").value_or(""));
    if (!second.empty()) hosts.push_back(second);
    return hosts;
  }
  constexpr std::string_view kRuntime = "prterun-";
  const std::string name = environment("PMIX_NAMESPACE").value_or("");
  if (name.starts_with(kRuntime) && name.rfind('-') > kRuntime.size()) {
    hosts.push_back(name.substr(kRuntime.size(), name.rfind('-') - kRuntime.size()));
  }
  return hosts;
}

// Returns our port if torchrun's agent listens on MASTER_PORT itself. On one host, the agent
// usually got an ephemeral port, and any outgoing connection may hold the next one. Between hosts,
// a firewall is set up for the next one.
int port_beside_agent(int agents_port, const RankIdentity& identity,
                      const VariableLookup& environment) {
  const bool one_host = environment("LOCAL_WORLD_SIZE") == std::to_string(identity.size);
  return one_host ? port_of_key(static_cast<std::uint64_t>(agents_port)) : agents_port + 1;
}

Rendezvous at_master(const std::string& host, const std::string& port, const RankIdentity& identity,
                     const VariableLookup& environment) {
  // PyTorch takes an IPv6 address without brackets.
  const bool bare = host.contains(':') && !host.starts_with('[');
  if (bare && !detail::is_literal(host.substr(0, host.find('%')))) {
    throw InputError(fmt::format(
        "MASTER_ADDR='{}' is neither a host name nor an address: the port belongs in MASTER_PORT",
        excerpt(host)));
  }
  Rendezvous rendezvous =
      parse_rendezvous(fmt::format("tcp:{}:{}", bare ? "[" + host + "]" : host, port));
  const bool agent_listens = environment("TORCHELASTIC_USE_AGENT_STORE") == "True";
  if (agent_listens) rendezvous.port = port_beside_agent(rendezvous.port, identity, environment);
  return rendezvous;
}

// Since Slurm 26.05, tasks are numbered in the order of the switches, but nodes are listed by name.
// Only rank 0 knows its node. The others expect it on the first one, and ask the controller for the
// rest only if it is not there.
std::optional<Rendezvous> at_node_of_rank_0(
    int port, const RankIdentity& identity, const VariableLookup& environment,
    const std::function<std::string(const std::string&)>& address_of) {
  const std::string list = environment("SLURM_STEP_NODELIST").value_or("");
  const std::vector<std::string> nodes = node_names(list);
  if (nodes.empty()) return std::nullopt;
  const std::string own = environment("SLURMD_NODENAME").value_or("");
  const bool knows_the_node = identity.rank == 0 && std::ranges::contains(nodes, own);
  Rendezvous rendezvous{Rendezvous::Kind::kTcp, "",
                        address_of(knows_the_node ? own : nodes.front()), port};
  if (nodes.size() > 1) rendezvous.list_all_hosts = [list] { return node_addresses(list); };
  return rendezvous;
}

}  // namespace

std::optional<Rendezvous> default_rendezvous(
    const RankIdentity& identity, const VariableLookup& environment,
    const std::function<std::string(const std::string&)>& address_of) {
  const auto master = environment("MASTER_ADDR");
  const auto master_port = environment("MASTER_PORT");
  if (master && master_port) return at_master(*master, *master_port, identity, environment);
  const bool mpirun = mpirun_started_all_ranks(identity, environment);
  if (identity.size == 1 || (!mpirun && !srun_started_all_ranks(identity, environment)))
    return std::nullopt;
  const int port = port_of_job(identity, environment);
  if (master) return at_master(*master, std::to_string(port), identity, environment);
  if (mpirun && environment("OMPI_COMM_WORLD_LOCAL_SIZE") == std::to_string(identity.size)) {
    const std::string directory =
        environment("PMIX_SERVER_TMPDIR").value_or(environment("TMPDIR").value_or("/tmp"));
    return Rendezvous{Rendezvous::Kind::kFile, directory, "", 0};
  }
  if (!mpirun) return at_node_of_rank_0(port, identity, environment, address_of);
  // Under mpirun a step is that of its daemons, and may leave out the node of rank 0.
  const auto nodes = node_names(environment("SLURM_JOB_NODELIST").value_or(""));
  std::vector<std::string> hosts = hosts_of_mpirun(environment);
  if (!nodes.empty()) hosts.insert(hosts.begin(), address_of(nodes.front()));
  if (hosts.empty()) return std::nullopt;
  Rendezvous rendezvous{Rendezvous::Kind::kTcp, "", hosts.front(), port};
  rendezvous.other_hosts.assign(hosts.begin() + 1, hosts.end());
  return rendezvous;
}

}  // namespace mergewise
