// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/shared_command.hpp"

#include "bench/loaders/plan_file.hpp"
#include "bench/measure/session/stop_signals.hpp"
#include "bench/plan/time_model.hpp"

#include <nlohmann/json.hpp>

namespace mergewise {

std::optional<ReadyPlan> plan_on_rank0(ControlPlane& control, const StrategyCommand& command,
                                       const Profile& profile) {
  std::string answer;
  if (control.rank() == 0) {
    constexpr Stamp kInterval = 100'000'000;
    Stamp last = now();
    // An empty answer tells the others to go on waiting, since the command may outlast their
    // timeout.
    const ReadyPlan own = plan_by_command(command, profile, [&] {
      if (now() - last > kInterval) {
        control.broadcast("");
        last = now();
      }
      return stop_requested();
    });
    answer = control.broadcast(nlohmann::json{
        {"buckets", given_buckets(own.plan).text()},
        {"failed", own.failed},
        {"reason", own.reason},
        {"stopped",
         stop_requested()}}.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
  }
  while (answer.empty()) answer = control.broadcast("");
  const auto shared = nlohmann::json::parse(answer);
  if (shared.at("stopped")) return std::nullopt;
  const GivenBuckets buckets = parse_given_buckets(shared.at("buckets"));
  return ReadyPlan{command.name, buckets.plan(command.name, TimeModel(profile).collective()),
                   shared.at("reason"), shared.at("failed")};
}

}  // namespace mergewise
