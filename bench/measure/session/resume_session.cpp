// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/resume_session.hpp"

#include "bench/core/error.hpp"
#include "bench/distributed/control/placement.hpp"
#include "bench/result/facts.hpp"
#include "bench/result/result_keys.hpp"
#include "bench/runtime/backend/machines.hpp"

#include <nlohmann/json.hpp>

#include <cstdio>

namespace mergewise {

void record_setup(ControlPlane& control, const Backend& backend, const SessionOptions& options,
                  ResultWriter* writer) {
  const PlacedRanks placed(control, Placement::kPacked);
  RunSetup setup = options.setup.value();
  setup.ranks = control.size();
  setup.ranks_per_host = ranks_per_host(placed.chosen_places());
  *setup.machines = gather_machines(control, environment_of(backend));
  if (writer != nullptr) writer->set_setup(setup);
}

ResumeState resume(const RunSettings& settings, ControlPlane& control, ResultWriter* writer) {
  std::vector<SetKey> order;
  for (const CaseSet& set : list_sets(settings)) order.push_back(set.key());
  ResumeState found;
  try {
    if (writer != nullptr) {
      writer->resume(order);
      const Result result = writer->snapshot();
      found.finished = sets_of(result.cases);
      std::fprintf(stderr, "resuming after %zu finished cases\n", result.cases.size());
    }
  } catch (const InputError& error) {
    found.error = error.what();
  }
  found.error = control.broadcast(found.error);
  std::string marks;  // All ranks list the same sets.
  for (const SetKey& key : order) marks += found.finished.contains(key) ? 'x' : '-';
  marks = control.broadcast(marks);
  for (std::size_t i = 0; i < order.size(); ++i) {
    if (marks.at(i) == 'x') found.finished.insert(order[i]);
  }
  return found;
}

KeptFits earlier_fits(ControlPlane& control, const ResultWriter* writer,
                      const SessionOptions& options) {
  std::vector<FittedJob> jobs;
  if (writer != nullptr)
    jobs = fitted_jobs_of(options.first_result.empty() ? writer->snapshot()
                                                       : read_result(options.first_result));
  return kept_fits(
      fitted_jobs_from(nlohmann::json::parse(control.broadcast(to_json(jobs).dump()))));
}

}  // namespace mergewise
