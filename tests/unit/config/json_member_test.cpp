// SPDX-License-Identifier: Apache-2.0
#include "bench/config/json_member.hpp"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include <utility>

namespace mergewise {
namespace {

TEST(JsonMember, IsNullAtFirstAndItsCopiesAreDeep) {
  JsonMember original;
  EXPECT_TRUE(std::as_const(original)->is_null());
  (*original)["ranks"] = 2;
  const JsonMember constructed = original;
  JsonMember assigned;
  assigned = original;
  (*original)["ranks"] = 4;
  EXPECT_EQ(constructed->at("ranks"), 2);
  EXPECT_EQ(assigned->at("ranks"), 2);
}

}  // namespace
}  // namespace mergewise
