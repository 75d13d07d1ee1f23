// SPDX-License-Identifier: Apache-2.0
// Chooses which ranks take part in a benchmark case that needs fewer ranks than were started.
#pragma once

#include "bench/core/run_modes.hpp"
#include "bench/distributed/control/control_plane.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace mergewise {

/// Returns all ranks: first the `count` chosen ones, then the rest. Both parts keep the launcher's
/// order, so that ring neighbours stay on one host, and rank 0 is always first. `hosts[r]` must be
/// equal for the ranks of one host.
[[nodiscard]] std::vector<int> placed_order(const std::vector<std::string>& hosts, int count,
                                            Placement placement);

/// Formats hosts with their rank counts as "n1 (2), n2 (2)", or as "n1, n2" if each has one rank.
/// Only the first eight hosts are named.
[[nodiscard]] std::string hosts_text(const std::vector<std::string>& hosts);

/// Wraps a control plane and renumbers its ranks so that the chosen ones come first, since a
/// communicator connects the first ranks. Failure messages keep the launcher's numbers.
class PlacedRanks : public ControlPlane {
 public:
  /// All ranks must construct this together. `all` must outlive it. Initially every rank is chosen.
  PlacedRanks(ControlPlane& all, Placement placement);

  /// Chooses `count` ranks. All ranks must make the same calls. Communicators that were connected
  /// before must not be used afterwards.
  void choose(int count);
  [[nodiscard]] std::vector<std::string> chosen_hosts() const;
  /// Returns for each chosen rank a string that identifies its host. Two hosts count as different
  /// if their name, kernel or network namespace differs.
  [[nodiscard]] std::vector<std::string> chosen_places() const;
  [[nodiscard]] bool chosen_share_a_host() const;
  /// Returns how many chosen ranks share this rank's CPUs and memory, whatever their host names
  /// are.
  [[nodiscard]] int chosen_on_this_machine() const;
  /// Identifies this rank's machine, whose containers share its CPUs and memory.
  [[nodiscard]] const std::string& machine() const { return machines_[all_.rank()]; }

  [[nodiscard]] int rank() const override { return rank_; }
  [[nodiscard]] int size() const override { return all_.size(); }
  [[nodiscard]] std::string local_address() const override { return all_.local_address(); }
  [[nodiscard]] bool single_host() const override { return all_.single_host(); }
  [[nodiscard]] const std::vector<std::string>& hosts() const override { return hosts_; }

  void barrier() override { all_.barrier(); }
  std::vector<std::string> gather(std::string_view mine) override;
  std::vector<std::string> all_gather(std::string_view mine) override;
  std::string broadcast(std::string_view mine) override { return all_.broadcast(mine); }
  void set(const std::string& key, std::string_view value) override { all_.set(key, value); }
  std::string get(const std::string& key) override { return all_.get(key); }
  void set_phase(std::string_view phase) override { all_.set_phase(phase); }
  void set_bucket(std::int64_t bucket) override { all_.set_bucket(bucket); }
  void note_progress() override { all_.note_progress(); }
  [[nodiscard]] TimeoutFlag timeout_flag() const override { return all_.timeout_flag(); }
  RankFailure report_failure(const std::string& message) override {
    return all_.report_failure(message);
  }
  ClockSample sample_clock() override { return all_.sample_clock(); }

 private:
  [[nodiscard]] std::vector<std::string> reordered(std::vector<std::string> by_launcher) const;

  ControlPlane& all_;
  Placement placement_;
  std::vector<std::string> machines_;  // by the launcher's numbers
  std::vector<std::string> places_;    // by the launcher's numbers; equal on one host
  std::vector<int> order_;
  std::vector<std::string> hosts_;
  int chosen_;
  int rank_;
};

}  // namespace mergewise
