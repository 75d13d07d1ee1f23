// SPDX-License-Identifier: Apache-2.0
#include "bench/strategies/given_plan.hpp"

#include <sstream>

namespace mergewise {

std::vector<OptionSpec> GivenPlan::do_options() const {
  const auto text = [](const char* name, const char* summary) {
    return OptionSpec{.name = name,
                      .kind = OptionKind::kText,
                      .summary = summary,
                      .default_value = std::string(),
                      .choices = {}};
  };
  return {text("file", "where the buckets come from"), text("groups", "where each bucket ends")};
}

MergePlan GivenPlan::do_plan(const Task& task) const {
  std::istringstream parts(task.options.word("groups"));
  const auto next_list = [&] {
    std::string part;
    std::getline(parts, part, ';');
    std::istringstream words(part);
    std::vector<std::size_t> numbers;
    for (std::size_t number = 0; words >> number;) numbers.push_back(number);
    return numbers;
  };
  const std::vector<std::size_t> ends = next_list();
  const std::vector<std::size_t> order = next_list();
  if (order.empty()) return plan_from_ends(id(), ends, task.model.collective());
  task.model.require_dense("a plan with an order");
  return plan_in_order(id(), ends, order);
}

}  // namespace mergewise
