// SPDX-License-Identifier: Apache-2.0
#include "bench/verdict/closing_list.hpp"

#include "tests/support/ranking_text.hpp"
#include "tests/unit/verdict/timed_cases.hpp"

#include <gmock/gmock.h>

namespace mergewise {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

class ClosingList : public TimedCasesTest {
 protected:
  [[nodiscard]] std::string listed() const { return closing_list(cases, decide_verdict(cases)); }
};

TEST_F(ClosingList, HasTheFastestOfEachKindAndWhatCompressionAdds) {
  add("ddp", 1, 100, 120, 100);
  add("priority", 2, 100, 120, 50).needs = PlanNeeds::kNoClipping;
  add("deferred_gather", 3, 160).needs = PlanNeeds::kOtherRuntime;
  add("optimal", 4, 180);
  add("single", 5, 260);
  compressor = "topk";
  add("ddp", 1, 160);
  add("omgs", 2, 120);
  compressor = "int8";
  add("ddp", 1, 200);
  EXPECT_EQ(listed(), R"(Without compression, against DDP's default (200.0 ms per step):
  priority         150.0 ms  -25.0 %  is the fastest; needs a custom loop without gradient clipping
  deferred_gather  160.0 ms  -20.0 %  is the fastest that can clip; needs the experimental defer_updates
  optimal          180.0 ms  -10.0 %  is the fastest that plain DDP can run
The gain of priority comes from 50.0 ms more overlap.

With lossy compression, against DDP's default without compression (200.0 ms per step):
  omgs with topk  120.0 ms  -40.0 %  is the fastest with this compressor
  ddp with topk   160.0 ms  -20.0 %  has DDP's default buckets
  ddp with int8   200.0 ms   +0.0 %  has DDP's default buckets, and its change is not measurable
)");
}

TEST_F(ClosingList, ClaimsOnlyWhatWasCompared) {
  add("ddp", 1, 200);
  EXPECT_EQ(listed(), "");
  add("megatron", 2, 150).needs = PlanNeeds::kOtherRuntime;
  add("fsdp", 3, 150).needs = PlanNeeds::kOtherRuntime;
  EXPECT_THAT(listed(), AllOf(HasSubstr("ties for first place with fsdp; does not run in DDP\n"),
                              HasSubstr("baseline  was compared with no other buckets"),
                              Not(HasSubstr("fastest"))));
  samples = 4;
  add("omgs", 4, 100).stopped = "max";
  EXPECT_THAT(listed(),
              AllOf(HasSubstr("undecided"), HasSubstr("--samples"), Not(HasSubstr("fastest"))));
}

TEST_F(ClosingList, AScoreNeedsTheMostThatAnyOfItsPlansNeeds) {
  for (const char* name : {"a", "b"}) {
    model = name;
    add("ddp", 1, 200);
    add("priority", 2, 150).needs = model == "a" ? PlanNeeds::kDdp : PlanNeeds::kNoClipping;
  }
  EXPECT_THAT(listed(), HasSubstr("over 2 jobs, against DDP's default:\n  priority   -25.0 %  is "
                                  "the fastest; needs a custom loop"));
}

TEST_F(ClosingList, NoTableDeniesDdpWhatDeferUpdatesRuns) {
  for (const char* name : {"a", "b"}) {
    model = name;
    add("ddp", 1, 200);
    add("deferred_gather", 2, 150).needs = PlanNeeds::kOtherRuntime;
  }
  for (const std::string& text : {ranking(cases), summary_of_run(cases)})
    EXPECT_THAT(text, AllOf(HasSubstr("needs defer_updates"), Not(HasSubstr("for DDP"))));
}

}  // namespace
}  // namespace mergewise
