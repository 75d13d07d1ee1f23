// SPDX-License-Identifier: Apache-2.0
// Implements rank 0's side of the rendezvous. It accepts connections, drops those that are not
// ranks of this job, and names the ranks that are missing.
#include "bench/core/error.hpp"
#include "bench/distributed/control/bootstrap.hpp"
#include "bench/distributed/control/listener.hpp"
#include "bench/distributed/control/rank_mismatch.hpp"
#include "bench/distributed/control/wrong_host.hpp"
#include "bench/distributed/net/host_name.hpp"
#include "bench/distributed/net/open_files.hpp"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <list>
#include <map>
#include <optional>

namespace mergewise::detail {
namespace {

constexpr std::size_t kMaxUnidentified = 1024;  // waiting connections without a hello
constexpr std::int64_t kSpareFiles = 16;        // for the listener, Gloo and the result
constexpr Stamp kHelloTimeout = 5'000'000'000;
constexpr Stamp kFirstNote = 2'000'000'000;

/// An accepted connection, with its Hello message once that has arrived.
struct Client {
  Channel channel;
  Stamp since = 0;
  std::optional<Hello> hello;
};

class RendezvousServer {
 public:
  RendezvousServer(const RankIdentity& identity, const Rendezvous& rendezvous,
                   const NetworkOptions& network)
      : size_(identity.size),
        expected_(identity.size - (identity.rank == 0 ? 1 : 2)),
        rendezvous_(rendezvous),
        where_(describe(rendezvous)),
        interface_source_(network.interface_variable.empty() ? "--interface"
                                                             : network.interface_variable),
        timeout_ns_(network.timeout_ns),
        until_(now() + static_cast<Stamp>(network.timeout_ns)),
        grace_(std::min(kMaxStartSkew, static_cast<Stamp>(network.timeout_ns / 4))),
        next_note_(now() + std::min(grace_, kFirstNote)) {
    try {
      own_ = own_addresses(network);
    } catch (const InputError& error) {
      reject("rank 0 on {}: {}", host_name(), error.what());
    }
    check_open_files();
    root_ = open_root_listener(rendezvous, network, own_);
  }

  [[noreturn]] void reject_all(const std::string& reason) {
    rejection_ = Reject{true, reason};
    abort_rendezvous();
  }

  RootConnections gather() {
    WrongHostProbe call(rendezvous_, root_.endpoints);
    const Stamp doubt_from = now() + 2 * grace_;
    while (present() < expected_ && now() < until_ && !rejection_ && !should_stop(rendezvous_)) {
      poll_once(until_);
      if (present() == 0) reject_wrong_host(call, doubt_from);
      if (now() >= next_note_) note_missing();
    }
    if (!rejection_ && present() < expected_) reject_missing();
    if (!rejection_) compare_ranks();
    if (rejection_) abort_rendezvous();
    return welcome();
  }

 private:
  void check_open_files() {
    const std::int64_t limit = raise_open_files_limit();
    const std::int64_t needed = count_open_files() + size_ + kSpareFiles;
    if (needed <= limit) return;
    few_files_ = true;
    reject(
        "rank 0 on {} needs {} open files for {} ranks, but its hard limit is {}: raise it with "
        "`ulimit -n` or in the settings of the launcher, or start fewer ranks",
        here_.name, needed, size_, limit);
  }

  void reject_wrong_host(WrongHostProbe& call, Stamp doubt_from) {
    if (const auto reason = call.answer()) throw InputError(*reason);
    // A name or a chosen interface may mean that connections are forwarded to this host.
    if (!call.elsewhere() || !is_literal(rendezvous_.host) || !own_.empty() || now() < doubt_from)
      return;
    throw InputError(
        fmt::format("rank 0 runs on {}, but the rendezvous {} is no address of that host: name the "
                    "host of rank 0 in MASTER_ADDR or --rendezvous",
                    host_name(), where_));
  }

  [[nodiscard]] int present() const {
    return static_cast<int>(
        std::ranges::count_if(clients_, [](const Client& g) { return !!g.hello; }));
  }

  Client* client_of(std::int64_t rank) {
    const auto found = std::ranges::find_if(
        clients_, [&](const Client& client) { return client.hello && client.hello->rank == rank; });
    return found == clients_.end() ? nullptr : &*found;
  }

  /// Waits for one poll interval at most, accepts and reads connections, and drops the closed ones.
  void poll_once(Stamp until) {
    std::vector<pollfd> fds{{root_.listener.get(), POLLIN, 0}};
    for (const Client& client : clients_) fds.push_back({client.channel.fd(), POLLIN, 0});
    poll_until(fds, std::min(until, now() + kPollIntervalNs));
    while (Descriptor socket = accept_from(root_.listener.get())) {
      if (clients_.size() < kMaxUnidentified + static_cast<std::size_t>(size_)) {
        clients_.push_back({Channel(std::move(socket)), now(), std::nullopt});
      }
    }
    if (errno == EMFILE || errno == ENFILE) accept_error_ = errno;
    // Drop closed connections first, so that a rank's retry is not mistaken for a duplicate rank.
    std::vector<Client*> readable;
    for (auto client = clients_.begin(); client != clients_.end();) {
      const bool silent = !client->hello && now() - client->since > kHelloTimeout;
      if (!client->channel.receive() || silent) {
        if (client->hello) gone_[client->hello->rank] = client->hello->host.name;
        client = clients_.erase(client);
      } else {
        readable.push_back(&*client++);
      }
    }
    for (Client* client : readable) read_messages(*client);
    clients_.remove_if([](const Client& client) { return !client.channel.open(); });
  }

  void read_messages(Client& client) {
    try {
      while (client.channel.open()) {
        const auto message = client.channel.next();
        if (!message) return;
        if (message->kind == MessageKind::kHello && !client.hello) {
          admit(client, Hello::decode(message->body));
        } else {
          client.channel.close();
        }
      }
    } catch (const BackendError&) {
      client.channel.close();  // The peer is not a rank, but a port scanner or another program.
    }
  }

  void admit(Client& client, Hello hello) {
    if (hello.protocol == Hello::kProtocol && hello.token != root_.token) {
      client.channel.close();  // It read a stale rendezvous file, and will retry.
      return;
    }
    if (hello.protocol == Hello::kProtocol && hello.job != rendezvous_.job) {
      // The rendezvous continues, because a rank of another job must not be able to end this job.
      const std::string reason = fmt::format(
          "the rank 0 there belongs to job '{}', this rank to '{}', so give each job a port of its "
          "own",
          rendezvous_.job, hello.job);
      client.channel.send(MessageKind::kReject, Reject{true, reason}.encode());
      client.channel.close();
      return;
    }
    if (hello.protocol != Hello::kProtocol) {
      reject(
          "a rank runs another version of mergewise (control protocol {} instead of {}): start "
          "the same build everywhere",
          hello.protocol, Hello::kProtocol);
    } else if (hello.size != size_) {
      reject(
          "rank {} on {} says that there are {} ranks, rank 0 says {}: start all with the same "
          "number of ranks (world size)",
          hello.rank, hello.host.name, hello.size, size_);
    } else if (hello.rank < 1 || hello.rank >= size_) {
      reject("a process on {} says that it is rank {} of {}: ranks besides 0 are from 1 to {}",
             hello.host.name, hello.rank, size_, size_ - 1);
    } else if (!hello.problem.empty()) {
      reject("rank {} on {}: {}", hello.rank, hello.host.name, hello.problem);
    } else if (Client* other = client_of(hello.rank)) {
      if (other->hello->instance == hello.instance) {
        other->channel.close();
        other->hello.reset();
      } else {
        reject("rank {} was started twice (on {} and on {}): give every process its own rank",
               hello.rank, other->hello->host.name, hello.host.name);
      }
    }
    client.channel.send(MessageKind::kHelloSeen, root_.token);
    client.hello = std::move(hello);
  }

  template <typename... Args>
  void reject(fmt::format_string<Args...> format, Args&&... args) {
    if (!rejection_) rejection_ = Reject{true, fmt::format(format, std::forward<Args>(args)...)};
  }

  void compare_ranks() {
    std::vector<const Hello*> others(static_cast<std::size_t>(size_ - 1));
    for (const Client& client : clients_) {
      if (client.hello) others[static_cast<std::size_t>(client.hello->rank - 1)] = &*client.hello;
    }
    if (const auto found = find_unreachable_rank(own_, interface_source_, others))
      reject("{}", *found);
    if (const auto found = find_config_mismatch(rendezvous_.fingerprint, host_name(), others))
      reject("{}", *found);
  }

  std::vector<int> missing_ranks() {
    std::vector<int> missing;
    for (int rank = 1; rank < size_; ++rank) {
      if (client_of(rank) == nullptr) missing.push_back(rank);
    }
    return missing;
  }

  void note_missing() {
    next_note_ = now() + 3 * kMaxStartSkew;
    const std::vector<int> missing = missing_ranks();
    if (!rendezvous_.log || missing.empty()) return;
    const std::string warning = loopback_warning(rendezvous_, root_.endpoints);
    rendezvous_.log(fmt::format("rank 0 on {} waits at {} for {} of {}, at most {:.0f} s more{}{}",
                                host_name(), where_, name_ranks(missing), size_,
                                static_cast<double>(until_ - now()) / 1e9,
                                warning.empty() ? "" : "; ", warning));
  }

  void reject_missing() {
    const std::vector<int> missing = missing_ranks();
    if (should_stop(rendezvous_)) {
      rejection_ =
          Reject{false, fmt::format("stopped by a signal while {} of {} had not come to the "
                                    "rendezvous {}; nothing was measured",
                                    name_ranks(missing), size_, where_)};
      return;
    }
    if (accept_error_ != 0) {
      rejection_ =
          Reject{false, fmt::format("rank 0 on {} could not accept {} of {}: {}", here_.name,
                                    name_ranks(missing), size_, error_text(accept_error_))};
      return;
    }
    const auto gone =
        std::ranges::find_if(missing, [this](int rank) { return gone_.contains(rank); });
    if (gone != missing.end()) {
      rejection_ =
          Reject{false, fmt::format("rank {} on {} came to the rendezvous {} but went away; the "
                                    "others stop. Look at its own output for the reason.",
                                    *gone, gone_[*gone], where_)};
      return;
    }
    rejection_ = Reject{
        false,
        fmt::format("{} of {} did not come to the rendezvous {} within {}; the others stop. Was it "
                    "started, with the same rendezvous, and can its host reach rank 0? A firewall "
                    "must leave that port open.",
                    name_ranks(missing), size_, where_, human_time(timeout_ns_))};
  }

  /// Sends the rejection to all ranks and throws. It waits briefly for late ranks, which would
  /// otherwise look for rank 0 until their own timeout.
  [[noreturn]] void abort_rendezvous() {
    const Stamp until = now() + (rejection_->bad_input ? grace_ : 0);
    int told = 0;
    while (told + present() < expected_ && now() < until && !should_stop(rendezvous_)) {
      poll_once(until);
      if (few_files_) told += send_rejection();  // That frees descriptors for the next ranks.
    }
    send_rejection();
    if (rejection_->bad_input) throw InputError(rejection_->reason);
    throw BackendError(rejection_->reason);
  }

  int send_rejection() {
    std::vector<Channel*> channels;
    for (Client& client : clients_) {
      if (!client.hello) continue;
      client.channel.send(MessageKind::kReject, rejection_->encode());
      channels.push_back(&client.channel);
    }
    close_gracefully(channels, now() + 1'000'000'000);
    clients_.remove_if([](const Client& client) { return !client.channel.open(); });
    return static_cast<int>(channels.size());
  }

  RootConnections welcome() {
    const auto size = static_cast<std::size_t>(size_);
    Welcome own{true, "", {}, own_.size() > 1};
    // A connection from another host best shows at which address rank 0 is reachable.
    const Client* remote = nullptr;
    for (const Client& client : clients_) {
      if (!client.hello) continue;
      const bool is_remote = !client.hello->host.same_host(here_);
      if (is_remote) own.single_host = false;
      if (client.hello->choosing) own.choosing = true;
      if (remote == nullptr || (is_remote && remote->hello->host.same_host(here_)))
        remote = &client;
    }
    if (own.single_host) own.choosing = false;
    own.address =
        (own_.empty() ? local_endpoint(remote->channel.fd()) : own_.front().endpoint).host();
    std::vector<HostInfo> hosts(size, here_);
    std::vector<std::string> addresses(size, own.address);
    for (const Client& client : clients_) {
      if (!client.hello) continue;
      const Hello& hello = *client.hello;
      hosts[static_cast<std::size_t>(hello.rank)] = hello.host;
      // A rank on rank 0's host may have connected over loopback, which other hosts cannot reach.
      if (own.single_host || !hello.host.same_host(here_) || hello.address_fixed) {
        addresses[static_cast<std::size_t>(hello.rank)] = hello.address;
      }
    }
    own.hosts = distinct_names(hosts, addresses);
    RootConnections connections{std::vector<Channel>(size), own};
    for (Client& client : clients_) {
      if (!client.hello) continue;
      const auto rank = static_cast<std::size_t>(client.hello->rank);
      Welcome message = own;
      message.address = addresses[rank];
      client.channel.set_limit(Channel::kLimit);
      client.channel.send(MessageKind::kWelcome, message.encode());
      connections.channels[rank] = std::move(client.channel);
    }
    return connections;
  }

  HostInfo here_ = this_host();
  int size_;
  int expected_;  // All ranks except rank 0 and this one.
  Rendezvous rendezvous_;
  std::string where_;
  std::string interface_source_;
  Nanoseconds timeout_ns_;
  Stamp until_;
  Stamp grace_;
  Stamp next_note_;
  bool few_files_ = false;
  int accept_error_ = 0;
  std::vector<LocalAddress> own_;
  RootListener root_;
  std::list<Client> clients_;
  std::map<std::int64_t, std::string> gone_;  // The hosts of ranks that joined and disconnected.
  std::optional<Reject> rejection_;
};

}  // namespace

void reject_on_behalf_of_rank0(const RankIdentity& identity, const Rendezvous& rendezvous,
                               const NetworkOptions& network, const std::string& reason) {
  RendezvousServer(identity, rendezvous, network).reject_all(reason);
}

RootConnections gather_ranks(const RankIdentity& identity, const Rendezvous& rendezvous,
                             const NetworkOptions& network) {
  return RendezvousServer(identity, rendezvous, network).gather();
}

}  // namespace mergewise::detail
