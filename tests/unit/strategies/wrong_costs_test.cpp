// SPDX-License-Identifier: Apache-2.0
// Plans the four models from noisy or wrong costs, and predicts those plans with the true ones.
#include "bench/cost/fit.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/strategies/registry.hpp"
#include "tests/support/paths.hpp"
#include "tests/unit/stats/noise.hpp"
#include "tests/unit/strategies/profiles.hpp"
#include "tests/unit/strategies/searching.hpp"
#include "workloads/model.hpp"
#include "workloads/workload.hpp"

#include <gtest/gtest.h>

#include <map>

namespace mergewise {
namespace {

using BucketEnds = std::vector<std::size_t>;

constexpr std::array kFourModels{"resnet50", "inception_v3", "densenet121", "bert_base"};

// The link needs `passes` backward passes to send all gradients.
Profile model_on_link(const char* model, double passes, Nanoseconds latency) {
  static const Accelerator kGpu =
      load_accelerator("v100", test::source_path("configs/accelerators"));
  const Workload workload = make_workload(build_model(model), 64, kGpu);
  Profile profile = times_of(workload);
  const auto bytes = static_cast<double>(TimeModel(profile).bytes(0, profile.tensors.size()));
  profile.all_reduce =
      CollectiveCost{LinearCost{latency, passes * workload.backward_ns() / bytes}, {}, {}};
  return profile;
}

BucketEnds ends_by(const char* strategy, const TimeModel& model, const Options& options = {}) {
  return make_strategy(strategy)->plan(model, options).ends();
}

double loss_against(const TimeModel& truth, const BucketEnds& ends, const BucketEnds& reference) {
  return predict_iteration(truth, ends) / predict_iteration(truth, reference) - 1;
}

MeasuredCost table_on(const LinearCost& line) {
  MeasuredCost table;
  for (Bytes bytes = 1024; bytes <= 1 << 28; bytes *= 4)
    table.points.emplace_back(bytes, line.at(bytes));
  return table;
}

TEST(RobustLine, IgnoresAnyOneWrongPoint) {
  const LinearCost line{1e5, 8};
  for (std::size_t wrong = 0; wrong < 10; ++wrong) {
    for (const double factor : {0.0, 0.5, 1.12, 30.0}) {
      MeasuredCost table = table_on(line);
      table.points[wrong].second *= factor;
      EXPECT_NEAR(fit_robust_line(table).a_ns, line.a_ns, 1) << wrong << " " << factor;
      EXPECT_NEAR(fit_robust_line(table).b_ns_per_byte, line.b_ns_per_byte, 1e-6);
    }
  }
  EXPECT_EQ(fit_robust_line({{{64, 5}}}), (LinearCost{5, 0}));
}

// Like those of nccl-tests, this table is cheaper for tiny and for huge messages than between them.
TEST(RobustLine, FollowsTheSizesThatBucketsCanHaveDespiteNoise) {
  Profile profile = model_on_link("resnet50", 1, 1e5);
  const TimeModel truth(profile);
  const std::size_t tensors = truth.tensor_count();
  SplitMix64 random(2);
  for (int run = 0; run < 100; ++run) {
    MeasuredCost table;
    for (Bytes bytes = 8; bytes <= Bytes{1} << 40; bytes *= 2) {
      const double share = bytes < 2048 || bytes > 1 << 27 ? 0.6 : 1;
      const double noise = 1 + 0.05 * test::normal(random);
      table.points.emplace_back(bytes, share * noise * truth.dense_line()->at(bytes));
    }
    profile.all_reduce->isolated = table;
    const TimeModel fitted = TimeModel(profile).with_fitted_transfers().value();
    EXPECT_NEAR(fitted.transfer(0, tensors) / truth.transfer(0, tensors), 1, 0.1);
    EXPECT_NEAR(fitted.transfer(0, 1) / truth.transfer(0, 1), 1, 0.1);
  }
}

TEST(PublishedRules, SurviveANoisyTableUnlessTheyAreToldToFollowIt) {
  Profile profile = model_on_link("resnet50", 1.7, 1e6);
  const TimeModel truth(profile);
  for (const char* rule : {"mg_wfbp", "omgs"}) {
    SplitMix64 random(1);
    std::map<std::string, int> harmed;
    for (int run = 0; run < 100; ++run) {
      MeasuredCost table = table_on(*truth.dense_line());
      for (auto& [bytes, time] : table.points) time *= 1 + 0.05 * test::normal(random);
      profile.all_reduce->isolated = table;
      for (const std::string costs : {"fit", "table"}) {
        const BucketEnds ends = ends_by(rule, TimeModel(profile), Options({{"costs", costs}}));
        if (loss_against(truth, ends, ends_by(rule, truth)) > 0.03) ++harmed[costs];
      }
    }
    RecordProperty(rule, std::to_string(harmed["fit"]) + " " + std::to_string(harmed["table"]));
    EXPECT_EQ(harmed["fit"], 0) << rule;
    EXPECT_GT(harmed["table"], 0) << rule;
    EXPECT_FALSE(make_strategy(rule)->recorded({}).contains("costs"));
  }
}

// The authors bisect by comparing boundaries that are two apart, and keep the best that they saw.
BucketEnds search_like_the_authors(PlanEvaluator& evaluator, std::size_t tensors) {
  std::map<std::size_t, Nanoseconds> seen;
  const auto time = [&](std::size_t boundary) {
    if (!seen.contains(boundary)) seen[boundary] = evaluator.iteration({boundary, tensors});
    return seen[boundary];
  };
  for (std::size_t low = 1, high = tensors - 1; low + 1 < high;) {
    const std::size_t left = (low + high) / 2;
    const std::size_t right = std::min(left + 2, tensors - 1);
    const Nanoseconds left_time = time(left);
    std::tie(low, high) = left_time > time(right) ? std::pair(right, high) : std::pair(low, left);
  }
  return {std::ranges::min_element(seen, {}, [](const auto& one) { return one.second; })->first,
          tensors};
}

TEST(Mergecomp, SurvivesNoiseAtLeastAsWellAsItsAuthorsSearch) {
  constexpr int kRuns = 200;
  for (const double noise : {0.001, 0.01, 0.05}) {
    std::string losses;
    for (const char* name : kFourModels) {
      double ours = 0;
      double theirs = 0;
      for (const double passes : {0.3, 0.7, 1.5, 3.0}) {
        const TimeModel truth(model_on_link(name, passes, 1e6));
        const std::size_t tensors = truth.tensor_count();
        BucketEnds best{tensors};
        for (std::size_t end = 1; end < tensors; ++end) {
          if (loss_against(truth, {end, tensors}, best) < 0) best = {end, tensors};
        }
        SplitMix64 random(2);
        const auto probe = [&](const BucketEnds& ends) {
          return predict_iteration(truth, ends) * (1 + noise * test::normal(random));
        };
        for (int run = 0; run < kRuns / 4; ++run) {
          test::Asked evaluator(probe, 2 * noise);
          ours +=
              loss_against(truth, make_strategy("mergecomp")->search(truth, {}, evaluator).ends(),
                           best) /
              kRuns;
          EXPECT_LE(evaluator.asked.size(), 18U);
          theirs += loss_against(truth, search_like_the_authors(evaluator, tensors), best) / kRuns;
        }
      }
      losses += std::to_string(ours) + "/" + std::to_string(theirs) + " ";
      EXPECT_LE(ours, theirs) << name << " with noise of " << noise;
    }
    RecordProperty("noise_" + std::to_string(noise), losses);
  }
}

TEST(Robust, IsPredictedWithinOnePercentOfTheOptimum) {
  test::Random random(4);
  for (const test::Shape& shape : test::all_shapes()) {
    for (const std::size_t count : {1U, 2U, 9U, 40U, 700U}) {
      const auto tensors = random.tensors(count, shape);
      const CostModel cost = random.one_in(2) ? CostModel(random.line(shape))
                                              : random.table(test::total_bytes(tensors));
      const TimeModel model(test::profile_of(tensors, cost));
      EXPECT_LE(loss_against(model, ends_by("robust", model), ends_by("optimal", model)), 0.01);
    }
  }
}

// These costs were measured at 100 Mbit/s. The optimum of one scenario is too hard to prove.
TEST(Robust, NeedsNoProofOfAScenariosOptimum) {
  Profile profile = model_on_link("inception_v3", 1, 1e5);
  const auto table = [](const std::vector<Nanoseconds>& times) {
    MeasuredCost cost;
    for (const Nanoseconds time : times)
      cost.points.emplace_back(Bytes{1024} << (2 * cost.points.size()), time);
    return cost;
  };
  profile.ranks = 2;
  profile.bucket_overhead_ns = 3851;
  profile.compressor = "topk";
  profile.density = 0.01;
  profile.all_gather = CollectiveCost{
      table({138724, 343293, 1377285, 5489305, 21822174, 87599197, 351049630}), {}, {}};
  profile.compressors["topk"] = {
      .compress =
          table({16005, 18489, 47383, 115544, 115544, 262412, 921905, 4651159, 18146610, 58730882}),
      .decompress =
          table({813, 1319, 1991, 6151, 21763, 51901, 218504, 633002, 2378669, 10439655})};
  const TimeModel model(profile);
  EXPECT_LE(loss_against(model, ends_by("robust", model), ends_by("optimal", model)), 0.01);
}

TEST(Robust, LosesLittleWhereTheOptimumLosesMuch) {
  std::map<std::string, double> worst;
  for (const char* name : kFourModels) {
    for (const double passes : {0.5, 1.0, 1.5}) {
      for (const Nanoseconds latency : {1e4, 1e6}) {
        const TimeModel planned(model_on_link(name, passes, latency));
        Profile dear_buckets = model_on_link(name, passes, latency);
        dear_buckets.bucket_overhead_ns = 3e5;
        const std::map<std::string, BucketEnds> plans{{"robust", ends_by("robust", planned)},
                                                      {"optimal", ends_by("optimal", planned)}};
        for (const Profile& real : {dear_buckets, model_on_link(name, 1.3 * passes, 1.3 * latency),
                                    model_on_link(name, 0.8 * passes, latency)}) {
          const TimeModel truth(real);
          const BucketEnds best = ends_by("optimal", truth);
          for (const auto& [id, ends] : plans)
            worst[id] = std::max(worst[id], loss_against(truth, ends, best));
        }
      }
    }
  }
  RecordProperty("worst", std::to_string(worst["robust"]) + " " + std::to_string(worst["optimal"]));
  EXPECT_LT(worst["robust"], 0.02);
  EXPECT_GT(worst["optimal"], 0.08);
}

}  // namespace
}  // namespace mergewise
