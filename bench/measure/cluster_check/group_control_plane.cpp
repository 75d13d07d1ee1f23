// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/cluster_check/two_rank_control_plane.hpp"

#include <utility>

namespace mergewise {
namespace {

class TwoRankControlPlane final : public ControlPlane {
 public:
  TwoRankControlPlane(ControlPlane& whole, int first, int second, std::string scope)
      : whole_(whole),
        rank_(whole.rank() == first ? 0 : 1),
        scope_(std::move(scope)),
        hosts_{whole.hosts().at(static_cast<std::size_t>(first)),
               whole.hosts().at(static_cast<std::size_t>(second))} {}

  [[nodiscard]] int rank() const override { return rank_; }
  [[nodiscard]] int size() const override { return 2; }
  [[nodiscard]] std::string local_address() const override { return whole_.local_address(); }
  [[nodiscard]] bool single_host() const override { return whole_.single_host(); }
  [[nodiscard]] const std::vector<std::string>& hosts() const override { return hosts_; }

  void barrier() override { all_gather({}); }
  std::vector<std::string> gather(std::string_view mine) override {
    std::vector<std::string> both = all_gather(mine);
    if (rank_ != 0) both.clear();
    return both;
  }
  std::vector<std::string> all_gather(std::string_view mine) override {
    const std::string key = numbered("gathered") + "/";
    set(key + std::to_string(rank_), mine);
    return {get(key + "0"), get(key + "1")};
  }
  std::string broadcast(std::string_view mine) override { return all_gather(mine).front(); }
  void set(const std::string& key, std::string_view value) override {
    whole_.set(scope_ + "/" + key, value);
  }
  std::string get(const std::string& key) override { return whole_.get(scope_ + "/" + key); }

  void set_phase(std::string_view phase) override { whole_.set_phase(phase); }
  void set_bucket(std::int64_t group) override { whole_.set_bucket(group); }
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

std::unique_ptr<ControlPlane> make_two_rank_control_plane(ControlPlane& whole, int first,
                                                          int second, std::string scope) {
  return std::make_unique<TwoRankControlPlane>(whole, first, second, std::move(scope));
}

}  // namespace mergewise
