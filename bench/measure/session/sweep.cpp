// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/sweep.hpp"

#include "bench/loaders/device_rules.hpp"

#include <utility>

namespace mergewise {

bool can_be_swept(const RunConfig& config, const RunConfig::Nccl& nccl, int ranks) {
  return config.link ? can_be_emulated(nccl) : ranks > 1;
}

std::vector<SweptConnection> connect_sweep(
    const RunConfig& config, int ranks,
    const std::function<Connection(const RunConfig::Nccl&)>& connect) {
  std::vector<SweptConnection> sweep;
  for (const RunConfig::Nccl& nccl : config.nccl_sweep) {
    sweep.push_back({nccl, changes_of(nccl, gpu_options(config).nccl), std::nullopt});
    if (can_be_swept(config, nccl, ranks)) sweep.back().connection = connect(nccl);
  }
  return sweep;
}

std::string not_used_in(const CaseSet& set, const RunConfig::Nccl& nccl,
                        const Communicator& communicator) {
  if (!nccl.register_buffers || set.compressor.id == "none") return communicator.not_used();
  return "register_buffers not used because compressed messages lie in buffers of their own";
}

std::vector<Replay> add_swept_cases(
    CaseSet& set, const std::vector<SweptConnection>& sweep,
    const std::function<Replay(Communicator*, const RunConfig::Nccl&)>& replay_over) {
  set.sweeps = !sweep.empty();
  const std::size_t planned = set.strategies.size();
  const char* const reason = set.link ? "not used because NCCL sends nothing over an emulated link"
                                      : "not used because one rank sends nothing: add a 'link'";
  std::vector<Replay> replays;
  for (const auto& [nccl, changes, connection] : sweep) {
    SweptCase swept{changes};
    if (Communicator* const communicator = connection ? connection->communicator() : nullptr) {
      replays.push_back(replay_over(communicator, nccl));
      swept = {changes, communicator->description(), not_used_in(set, nccl, *communicator),
               replays.back().replayer.get(), connection->link.get()};
    }
    for (std::size_t i = 0; i < planned; ++i) {
      PlannedStrategy strategy = set.strategies[i];
      strategy.swept = swept;
      if (connection) {
        set.strategies.push_back(std::move(strategy));
      } else {
        set.left_out.push_back({std::move(strategy), reason});
      }
    }
  }
  return replays;
}

std::int64_t swept_settings(const RunConfig& config, int ranks) {
  return 1 + std::ranges::count_if(config.nccl_sweep, [&](const auto& nccl) {
           return can_be_swept(config, nccl, ranks);
         });
}

}  // namespace mergewise
