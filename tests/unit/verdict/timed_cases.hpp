// SPDX-License-Identifier: Apache-2.0
// A fixture that makes timed cases with seeded noise.
#pragma once

#include "bench/result/result.hpp"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

namespace mergewise {

class TimedCasesTest : public ::testing::Test {
 public:
  // The times are in ms. A step is its compute and its exposed communication. Cases with the same
  // `first_bucket` have the same plan.
  CaseRecord& add(const char* strategy, std::size_t first_bucket, double compute, double busy = 0,
                  double exposed = 0) {
    CaseRecord& record = cases.emplace_back();
    record.job.model = model;
    record.job.ranks = 2;
    if (ratio > 0) record.job.ratio_fit = RatioFit{ratio, false, 1, ""};
    record.set.compressor = compressor;
    record.choice.strategy = strategy;
    record.choice.options.set("unit", "tensor");
    record.outcome.status = CaseStatus::kOk;
    record.planned.plan = plan_from_ends(strategy, {first_bucket, 99});
    record.timed.block = block;
    record.predicted.step_ns = 1e6 * (compute + exposed);
    for (int i = 0; i < samples; ++i)
      record.timed.samples_ns.push_back(1e6 * (compute + exposed) * (1 + noise * normal(random)));
    record.timed.summary = summarize(record.timed.samples_ns, record.timed.block, 1);
    Breakdown& breakdown = record.recorded.breakdown.emplace();
    breakdown.iteration_ns = 1e6 * (compute + exposed);
    breakdown.busy_ns = 1e6 * busy;
    breakdown.hidden_ns = 1e6 * (busy - exposed);
    return record;
  }

  void skip(const char* strategy) {
    CaseRecord& record = add(strategy, 98, 1);
    record.outcome.status = CaseStatus::kSkipped;
    record.timed.summary.reset();
    record.predicted.step_ns.reset();
  }

  std::vector<CaseRecord> cases;
  std::string model = "net";
  std::string compressor = "none";
  double ratio = 0;
  int samples = 10;
  std::size_t block = 2;
  double noise = 0;
  std::mt19937_64 random{1};
  std::normal_distribution<> normal;
};

}  // namespace mergewise
