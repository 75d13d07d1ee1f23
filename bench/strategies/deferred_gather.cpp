// SPDX-License-Identifier: Apache-2.0
#include "bench/strategies/deferred_gather.hpp"

#include "bench/strategies/deferral_search.hpp"

namespace mergewise {

std::vector<Collective> DeferredGather::do_collectives(const TimeModel& model) const {
  model.require_dense("strategy 'deferred_gather'");
  return {Collective::kAllReduce, Collective::kReduceScatter, Collective::kAllGather};
}

MergePlan DeferredGather::do_plan(const Task& task) const {
  static_cast<void>(task.model.require_ranks("strategy 'deferred_gather'"));
  return detail::plan_with_deferral(id(), task.model, detail::Deferred::kAllGather, task.decisions);
}

}  // namespace mergewise
