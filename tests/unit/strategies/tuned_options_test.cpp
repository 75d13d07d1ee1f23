// SPDX-License-Identifier: Apache-2.0
// Compares the options that take the word "tuned" with sweeps of their values.
#include "bench/plan/timeline.hpp"
#include "bench/strategies/registry.hpp"
#include "tests/contract/strategies/profiles.hpp"

#include <gtest/gtest.h>

#include <cmath>
#include <string>

namespace mergewise::test {
namespace {

struct TunedOption {
  const char* strategy;
  const char* name;
  Options others;
};

TEST(TunedOption, IsWithinHalfAPercentOfTheBestOf100Values) {
  const auto with = [](const char* name, const char* word) {
    return Options({{name, std::string(word)}});
  };
  const std::vector<TunedOption> all{
      {"megatron", "bucket_size", {}},
      {"megatron", "bucket_size", with("distributed_optimizer", "true")},
      {"dear", "cap_bytes", {}},
      {"dear", "cap_bytes", with("prefetch", "all")},
      {"horovod", "cycle_ns", {}},
      {"horovod", "cycle_ns", with("completion", "async")}};
  for (std::uint64_t seed = 0; seed < 12; ++seed) {
    Profile profile = network(60, seed);
    if (seed % 3 == 0) profile.slowdown = 0.2;
    if (seed % 4 == 0) profile.pack = LinearCost{1e5, 0.1};
    const TimeModel model(profile);
    for (auto [id, name, options] : all) {
      SCOPED_TRACE(std::string(id) + " " + std::to_string(seed));
      const auto strategy = make_strategy(id);
      options.set(name, std::string("tuned"));
      const MergePlan tuned = strategy->plan(model, options);
      EXPECT_TRUE(strategy->recorded(options).is_word(name, "tuned"));
      options.set(name, tuned.tuned.integer(name));
      EXPECT_EQ(strategy->plan(model, options).groups, tuned.groups);
      for (int step = 0; step < 100; ++step) {
        options.set(name, std::int64_t{std::llround(1e3 * std::pow(3e5, step / 99.0))});
        EXPECT_LE(predict_iteration(model, tuned),
                  1.005 * predict_iteration(model, strategy->plan(model, options)));
      }
    }
  }
}

}  // namespace
}  // namespace mergewise::test
