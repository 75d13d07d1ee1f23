// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/rank_session.hpp"

#include "bench/config/resolve_config.hpp"
#include "bench/runtime/backend/gpu_variables.hpp"

#include <cstdio>
#include <utility>

namespace mergewise {

RankSession::RankSession(const RunSettings& asked, RankAddress address,
                         const std::filesystem::path& result)
    : asked_(asked),
      address_(std::move(address)),
      backend_(make_backend(asked.config.device, address_.identity, gpu_options(asked.config))),
      shutdown_(address_.identity.rank, address_.local_launch, result,
                address_.network.timeout_ns) {
  shutdown_.remove_rendezvous_dir_at_exit(address_.rendezvous);
  if (address_.identity.rank == 0)
    std::fputs(variable_warnings(asked.config.device).c_str(), stderr);
}

void RankSession::connect() {
  control_ = ControlPlane::connect(address_.identity, address_.rendezvous, address_.network,
                                   [this](const RankFailure& failure) { shutdown_.fail(failure); });
  shutdown_.remove_rendezvous_dir(address_.rendezvous);
  backend_->on_prepared_layer([this] { control_->note_progress(); });
  const RunConfig& asked = asked_.config;
  settings_.emplace(RunSettings{control_->single_host() ? asked : on_several_hosts(asked),
                                asked_.workloads, asked_.networks});
}

void RankSession::guarded(const std::function<void()>& work) {
  try {
    work();
  } catch (const std::exception& error) {
    shutdown_.fail(control_->report_failure(error.what()));
  }
}

void RankSession::measure(const std::function<void(Testbed&)>& work,
                          const std::function<void()>& before_stop) {
  guarded([&] {
    try {
      Testbed testbed(settings(), *control_, address_.network, *backend_);
      work(testbed);
    } catch (const StoppedBySignal&) {
      before_stop();
      shutdown_.stop_together(*control_);
    }
  });
}

ExitCode RankSession::refuse(const std::string& reason) const {
  if (address_.identity.rank == 0 || !address_.local_launch) throw InputError(reason);
  return ExitCode::kBadInput;
}

}  // namespace mergewise
