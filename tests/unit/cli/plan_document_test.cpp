// SPDX-License-Identifier: Apache-2.0
#include "bench/cli/plan/plan_document.hpp"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <string>
#include <vector>

namespace mergewise {
namespace {

Profile profile_of(const std::vector<Bytes>& sizes) {
  Profile profile;
  for (std::size_t i = 0; i < sizes.size(); ++i) {
    profile.tensors.push_back({"t" + std::to_string(i), sizes[i], 1e3, std::nullopt, "", {}});
  }
  CollectiveCost cost;
  cost.isolated = CostModel(LinearCost{1e3, 1});
  profile.all_reduce = cost;
  return profile;
}

TEST(PlanDocument, NamesTheTensorsInReadyOrder) {
  const Profile profile = profile_of({4, 8, 12});
  const TimeModel model(profile);
  Optima optima(model);
  const nlohmann::json json = plan_document(plan_case("single", {}, model, optima), profile);
  EXPECT_EQ(json["schema"], "mergewise/plan/1");
  EXPECT_EQ(json["tensors"], (std::vector<std::string>{"t0", "t1", "t2"}));
  EXPECT_EQ(json["groups"], std::vector<int>{3});
  EXPECT_TRUE(json["gap"].is_number());
  EXPECT_GT(json["iteration_ns"], 0);
}

}  // namespace
}  // namespace mergewise
