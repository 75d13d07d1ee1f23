// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/group_control_plane.hpp"

#include <algorithm>
#include <utility>

namespace mergewise {
namespace {

class GroupControlPlane final : public ControlPlane {
 public:
  GroupControlPlane(ControlPlane& whole, std::span<const int> ranks, std::string scope)
      : whole_(whole),
        rank_(static_cast<int>(std::ranges::find(ranks, whole.rank()) - ranks.begin())),
        scope_(std::move(scope)) {
    for (const int rank : ranks) hosts_.push_back(whole.hosts().at(static_cast<std::size_t>(rank)));
  }

  [[nodiscard]] int rank() const override { return rank_; }
  [[nodiscard]] int size() const override { return static_cast<int>(hosts_.size()); }
  [[nodiscard]] std::string local_address() const override { return whole_.local_address(); }
  [[nodiscard]] bool single_host() const override { return whole_.single_host(); }
  [[nodiscard]] const std::vector<std::string>& hosts() const override { return hosts_; }

  void barrier() override { all_gather({}); }
  std::vector<std::string> gather(std::string_view mine) override {
    std::vector<std::string> all = all_gather(mine);
    if (rank_ != 0) all.clear();
    return all;
  }
  std::vector<std::string> all_gather(std::string_view mine) override {
    const std::string key = numbered("gathered") + "/";
    set(key + std::to_string(rank_), mine);
    std::vector<std::string> all;
    for (int rank = 0; rank < size(); ++rank) all.push_back(get(key + std::to_string(rank)));
    return all;
  }
  std::string broadcast(std::string_view mine) override { return all_gather(mine).front(); }
  void set(const std::string& key, std::string_view value) override {
    whole_.set(scope_ + "/" + key, value);
  }
  std::string get(const std::string& key) override { return whole_.get(scope_ + "/" + key); }

  void set_phase(std::string_view phase) override { whole_.set_phase(phase); }
  void set_bucket(std::int64_t group) override { whole_.set_bucket(group); }
  void note_progress() override { whole_.note_progress(); }
  [[nodiscard]] TimeoutFlag timeout_flag() const override { return whole_.timeout_flag(); }
  RankFailure report_failure(const std::string& message) override {
    return whole_.report_failure(message);
  }
  ClockSample sample_clock() override { return whole_.sample_clock(); }

 private:
  ControlPlane& whole_;
  int rank_;
  std::string scope_;
  std::vector<std::string> hosts_;
};

}  // namespace

std::unique_ptr<ControlPlane> make_group_control_plane(ControlPlane& whole,
                                                       std::span<const int> ranks,
                                                       std::string scope) {
  return std::make_unique<GroupControlPlane>(whole, ranks, std::move(scope));
}

}  // namespace mergewise
