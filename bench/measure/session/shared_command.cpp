// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/shared_command.hpp"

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
        {"ends", own.plan.ends()}, {"reason", own.reason}, {"stopped", stop_requested()}}
                                   .dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
  }
  while (answer.empty()) answer = control.broadcast("");
  const auto shared = nlohmann::json::parse(answer);
  if (shared.at("stopped")) return std::nullopt;
  const std::vector<std::size_t> ends = shared.at("ends");
  return ReadyPlan{command.name,
                   plan_from_ends(command.name, ends, TimeModel(profile).collective()),
                   shared.at("reason"), ends.empty()};
}

}  // namespace mergewise
