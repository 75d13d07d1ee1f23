// SPDX-License-Identifier: Apache-2.0
#include "bench/strategies/priority.hpp"

#include "bench/strategies/deferral_search.hpp"

namespace mergewise {

std::vector<Collective> Priority::do_collectives(const TimeModel& model) const {
  model.require_dense("strategy 'priority'");
  return {Collective::kAllReduce};
}

MergePlan Priority::do_plan(const Task& task) const {
  return detail::plan_with_deferral(id(), task.model, detail::Deferred::kAllReduce, task.decisions);
}

}  // namespace mergewise
