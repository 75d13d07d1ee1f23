// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/paired_launches.hpp"

#include "bench/verdict/step_evidence.hpp"
#include "tests/unit/verdict/timed_cases.hpp"

#include <array>
#include <cmath>

namespace mergewise {
namespace {

class PairedLaunchesTest : public TimedCasesTest {
 public:
  struct Rates {
    int covered = 0;
    int found = 0;
    double mean_margin = 0;
  };

  // Three launches of six plans, whose rounds differ in speed by 5 %. The second plan has the gain.
  Rates trials(double gain, double between_launches) {
    Rates rates;
    for (int trial = 0; trial < kTrials; ++trial) {
      const std::array launches{launch(gain, between_launches), launch(gain, between_launches),
                                launch(gain, between_launches)};
      const StepEvidence evidence(
          std::vector<std::span<const CaseRecord>>(launches.begin(), launches.end()));
      const StepChange change = evidence.mean_change({1}, {0});
      EXPECT_NEAR(change.value, evidence.step(1) / evidence.step(0) - 1, 1e-9);
      rates.covered += change.interval->low <= -gain && -gain <= change.interval->high ? 1 : 0;
      rates.found +=
          change.ordering == Ordering::kFaster || change.ordering == Ordering::kSlower ? 1 : 0;
      rates.mean_margin += (change.interval->high - change.interval->low) / 2 / kTrials;
    }
    return rates;
  }

  static constexpr int kTrials = 200;

 private:
  std::vector<CaseRecord> launch(double gain, double between_launches) {
    block = 1;
    noise = 0.02;
    std::array<double, 10> speeds{};
    for (double& speed : speeds) speed = std::exp(0.05 * normal(random));
    for (std::size_t plan = 0; plan < 6; ++plan) {
      Timing& timed =
          add("plan", plan + 1,
              100 * (plan == 1 ? 1 - gain : 1) * (1 + between_launches * normal(random)))
              .timed;
      for (std::size_t round = 0; round < speeds.size(); ++round)
        timed.samples_ns[round] *= speeds.at(round);
      timed.summary = summarize(timed.samples_ns, 1, 1);
    }
    return std::exchange(cases, {});
  }
};

TEST_F(PairedLaunchesTest, NoiseIsRarelyAChangeAndASmallGainIsFound) {
  const Rates equal = trials(0, 0);
  const Rates gain = trials(0.03, 0);
  RecordProperty("false_changes", equal.found);
  RecordProperty("found_gains", gain.found);
  EXPECT_LE(equal.found, 10);
  EXPECT_GE(gain.found, 160);
  EXPECT_LT(gain.mean_margin, 0.022) << "the quotients of the medians have a margin of about 3 %";
}

TEST_F(PairedLaunchesTest, TheIntervalCoversWhatVariesBetweenLaunches) {
  const Rates rates = trials(0.03, 0.02);
  RecordProperty("covered", rates.covered);
  EXPECT_GE(rates.covered, 184);
}

}  // namespace
}  // namespace mergewise
