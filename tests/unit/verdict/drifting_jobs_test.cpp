// SPDX-License-Identifier: Apache-2.0
// Plays single jobs on a machine whose speed drifts, with the performance model as the truth.
#include "bench/core/median.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/result/one_speed.hpp"
#include "bench/verdict/rows.hpp"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cmath>
#include <random>

namespace mergewise {
namespace {

// At speed 1, one message with all gradients takes as long as the backward pass.
struct PlayedJob {
  double speed = 1;  // the factor of the layer times
  double noise = 0;  // of a step's speed; a third as much hits its backward pass alone
  double backward_cost = 1;
  double later_forward_cost = 1;  // of a forward pass that follows a step of the same plan
  double link_cost = 1;
  std::size_t buckets = 6;
  std::size_t block = 1;
  int ranks = 2;
  bool has_ratio = false;
  bool compresses = false;
};

class DriftingJobs : public ::testing::Test {
 public:
  static constexpr std::size_t kLayers = 12;
  static constexpr Nanoseconds kForwardPass = 60e6;
  static constexpr Nanoseconds kBackwardPass = 120e6;
  static constexpr Nanoseconds kAlone = kForwardPass + kBackwardPass;

  static Profile profile_of(const PlayedJob& job, double speed, double backward = 1,
                            double forward = 1) {
    constexpr Bytes kLayerBytes = 1 << 20;
    Profile profile;
    profile.forward_ns = kForwardPass * speed * forward;
    profile.ranks = job.ranks;
    profile.tensors.resize(kLayers);
    for (ProfileTensor& tensor : profile.tensors) {
      tensor.bytes = kLayerBytes;
      tensor.backward_ns = kBackwardPass / kLayers * speed * backward;
    }
    const double sent = job.compresses ? 0.02 : 1;
    const LinearCost link{
        0, job.ranks > 1 ? job.link_cost * kBackwardPass / kLayers / kLayerBytes / sent : 0};
    profile.all_reduce = profile.all_gather = CollectiveCost{link, {}, {}};
    if (job.compresses) {
      set_compressor(profile, "topk", Options({{"density", 0.01}}));
      profile.compressors["topk"] = {.compress = LinearCost{0, speed},
                                     .decompress = LinearCost{0, speed / 4}};
    }
    return profile;
  }

  static MergePlan plan_of(const PlayedJob& job) {
    std::vector<std::size_t> ends;
    for (std::size_t i = 1; i <= job.buckets; ++i) ends.push_back(i * kLayers / job.buckets);
    return plan_from_ends("test", ends, TimeModel(profile_of(job, 1)).collective());
  }

  static Timeline step_of(const PlayedJob& job, double speed, double backward = 1,
                          double forward = 1) {
    return predict(TimeModel(profile_of(job, speed, backward * job.backward_cost, forward)),
                   plan_of(job));
  }

  static double hidden_in(const Timeline& step) {
    return 1 - step.exposed_ns / std::max(step.comm_busy_ns, 1.0);
  }

  // The model knows none of the planted costs.
  static std::vector<SpeedPoint> response_of(PlayedJob job) {
    job.link_cost = 1;
    return speed_response(profile_of(job, 1), plan_of(job));
  }

  CaseRecord play(const PlayedJob& job, const std::vector<SpeedPoint>& response) {
    CaseRecord record{
        .job = {.model = "net", .batch = 1, .ranks = job.ranks, .running_ranks = job.ranks}};
    record.outcome.status = CaseStatus::kOk;
    record.planned.plan = plan_of(job);
    record.predicted.steps_by_speed = response;
    Timing& timed = record.timed;
    timed.block = job.block;
    Breakdown& parts = record.recorded.breakdown.emplace();
    std::vector<Nanoseconds> computes;
    for (int round = 0; round < 10; ++round) {
      const double alone = job.speed * vary(job.noise);
      timed.compute_alone_forward_ns.push_back(alone * kForwardPass);
      timed.compute_alone_rounds_ns.push_back(alone *
                                              (kForwardPass + vary(job.noise / 3) * kBackwardPass));
      const double speed = job.speed * vary(job.noise);
      for (std::size_t i = 0; i < job.block; ++i) {
        const double forward = i > 0 ? job.later_forward_cost : 1;
        const double backward = vary(job.noise / 3);
        const Timeline step = step_of(job, speed, backward, forward);
        timed.forward_samples_ns.push_back(speed * forward * kForwardPass);
        timed.samples_ns.push_back(step.iteration_ns);
        computes.push_back(speed * (kForwardPass + backward * job.backward_cost * kBackwardPass));
        parts.hidden_shares.push_back(hidden_in(step));
        parts.busy_ns = step.comm_busy_ns;
      }
    }
    parts.hidden_ns = parts.busy_ns * median(parts.hidden_shares);
    timed.summary.emplace().count = timed.samples_ns.size();
    timed.summary->median = median(timed.samples_ns);
    record.compute_alone_ns = median(timed.compute_alone_rounds_ns);
    record.recorded.compute_slowdown_ns = median(computes) - *record.compute_alone_ns;
    if (job.has_ratio) {
      record.job.ratio_fit = RatioFit{.requested = 1, .by_batch = true};
      record.set.comm_ratio = job.link_cost * kAlone / *record.compute_alone_ns;
    }
    return record;
  }

  CaseRecord play(const PlayedJob& job) { return play(job, response_of(job)); }

  static std::vector<CaseRow> rows_after_correction(
      std::vector<std::vector<CaseRecord>>& launches) {
    correct_to_one_speed({launches.begin(), launches.end()});
    if (launches.size() == 1) return rows_of(StepEvidence(launches[0], false));
    return rows_of(
        StepEvidence(std::vector<std::span<const CaseRecord>>(launches.begin(), launches.end())));
  }

  CaseRow row_of(const PlayedJob& job) {
    std::vector<std::vector<CaseRecord>> launches{{play(job)}};
    return rows_after_correction(launches).front();
  }

  double vary(double deviation) { return std::exp(deviation * normal_(random_)); }

 private:
  std::mt19937_64 random_{1};
  std::normal_distribution<> normal_;
};

TEST_F(DriftingJobs, AJobWithARatioAgreesWithASteadyOneWithAndWithoutTopK) {
  for (const bool compresses : {false, true}) {
    for (const double speed : {0.82, 1.2}) {
      const PlayedJob job{.speed = speed, .has_ratio = true, .compresses = compresses};
      const CaseRow row = row_of(job);
      const Timeline steady = step_of(job, 1);
      EXPECT_NEAR(row.step_ns.value.value() / steady.iteration_ns, 1, 0.002) << compresses << speed;
      EXPECT_NEAR(row.hidden.value(), hidden_in(steady), 0.01) << compresses << speed;
      EXPECT_NEAR(row.comm_ratio.value(), 1, 1e-6);
      EXPECT_NEAR(row.raw_ratios.value().first, 1 / speed, 1e-6);
      EXPECT_FALSE(row.missed_ratio);
    }
  }
}

TEST_F(DriftingJobs, LaunchesThatAreFarFromTheirRatioMissItAlthoughTheyAverageToIt) {
  std::vector<std::vector<CaseRecord>> launches{{play({.speed = 0.7, .has_ratio = true})},
                                                {play({.speed = 1.5, .has_ratio = true})}};
  EXPECT_NEAR(rows_after_correction(launches).front().missed_ratio.value(), 1 / 0.7, 1e-6);
}

TEST_F(DriftingJobs, ACaseIsCorrectedInAllLaunchesOrInNone) {
  std::vector<std::vector<CaseRecord>> launches{{play({.has_ratio = true})},
                                                {play({.has_ratio = true}, {})}};
  EXPECT_FALSE(rows_after_correction(launches).front().is_corrected);
}

TEST_F(DriftingJobs, NoPlantedCostBecomesAGain) {
  for (const double speed : {0.85, 1.0, 1.15}) {
    for (const std::size_t block : {1, 5}) {
      const auto step = [&](PlayedJob job) {
        job.speed = speed;
        job.block = block;
        return row_of(job).step_ns.value.value();
      };
      const Nanoseconds plain = step({.has_ratio = true});
      EXPECT_GT(step({.backward_cost = 1.2, .has_ratio = true}), 1.01 * plain);
      EXPECT_GT(step({.link_cost = 1.1}), 1.005 * step({}));
      EXPECT_GE(step({.later_forward_cost = 1.05, .has_ratio = true}),
                (block > 1 ? 1.01 : 1) * plain);
    }
  }
}

TEST_F(DriftingJobs, NoiseRarelyMarksSlowerComputeAndASlowdownMostlyDoes) {
  const auto marks = [&](double backward_cost) {
    const PlayedJob job{.noise = 0.05, .backward_cost = backward_cost};
    const std::vector<SpeedPoint> response = response_of(job);
    int count = 0;
    for (int trial = 0; trial < 200; ++trial) {
      std::vector<std::vector<CaseRecord>> launches{{play(job, response)}};
      count += int{rows_after_correction(launches).front().proven_slowdown().has_value()};
    }
    RecordProperty(fmt::format("marks_at_{}", backward_cost), count);
    return count;
  };
  EXPECT_LE(marks(1), 10);
  EXPECT_GE(marks(1.15), 160);
}

// Two processes slow each other by a tenth, and the machine drifts by 5 % between the two jobs.
TEST_F(DriftingJobs, PooledEfficienciesAndHiddenSharesCoverTheTruth) {
  constexpr int kTrials = 600;
  const PlayedJob job{.speed = 0.8};  // The link limits it, so its hidden share follows the speed.
  const double alone = job.speed / 1.1;
  const std::vector<SpeedPoint> response = response_of(job);
  const std::vector<SpeedPoint> of_one = response_of({.ranks = 1});
  for (const std::size_t count : {2, 3, 5}) {
    int efficiencies = 0;
    int shares = 0;
    for (int trial = 0; trial < kTrials; ++trial) {
      std::vector<std::vector<CaseRecord>> launches;
      for (std::size_t i = 0; i < count; ++i) {
        launches.push_back({play({.speed = alone * vary(0.05), .noise = 0.03, .ranks = 1}, of_one),
                            play({.speed = job.speed * vary(0.05), .noise = 0.03}, response)});
      }
      const std::vector<CaseRow> rows = rows_after_correction(launches);
      const CaseRow& row = rows.back();
      // Both figures hold for the speed that the output states.
      const Nanoseconds stated = rows.front().compute_alone_ns.value();
      const double efficiency = stated / step_of(job, 1.1 * stated / kAlone).iteration_ns;
      efficiencies += int{row.efficiency.low <= efficiency && efficiency <= row.efficiency.high};
      const double share = hidden_in(step_of(job, row.compute_alone_ns.value() / kAlone));
      const Interval ends = row.hidden_interval.value();
      shares += int{ends.low <= share && share <= ends.high};
    }
    RecordProperty(fmt::format("covered_with_{}", count),
                   fmt::format("{} and {} of {}", efficiencies, shares, kTrials));
    EXPECT_GE(efficiencies, 0.93 * kTrials) << count;
    EXPECT_GE(shares, 0.93 * kTrials) << count;
  }
}

}  // namespace
}  // namespace mergewise
