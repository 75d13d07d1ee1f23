// SPDX-License-Identifier: Apache-2.0
// Tests the failure messages that ranks receive. A bare connection plays the failing rank. The
// tests in which real processes die are in tests/multirank.
#include "bench/core/error.hpp"
#include "bench/distributed/control/bootstrap.hpp"
#include "bench/distributed/control/control_plane.hpp"
#include "tests/unit/distributed/control/rank_threads.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>
#include <mutex>
#include <string>
#include <vector>

namespace mergewise {
namespace {

using testing::AllOf;
using testing::Each;
using testing::HasSubstr;
using testing::SizeIs;
using testing::ThrowsMessage;

auto is_failure(RankFailure::Kind kind, int rank, bool rank_0_is_gone) {
  return AllOf(testing::Field(&RankFailure::kind, kind),
               testing::Field(&RankFailure::ranks, testing::ElementsAre(rank)),
               testing::Property(&RankFailure::rank_0_is_gone, rank_0_is_gone));
}

class Failure : public testing::Test {
 protected:
  [[nodiscard]] std::unique_ptr<ControlPlane> connect(int rank, int size, Nanoseconds deadline) {
    return ControlPlane::connect(identity_of(rank, size), rendezvous_, on_loopback(deadline),
                                 [this](const RankFailure& failure) {
                                   const std::lock_guard lock(mutex_);
                                   verdicts_.push_back(failure.message);
                                   failures_.push_back(failure);
                                 });
  }

  /// The connection of a rank that will not behave. Ends without a goodbye.
  [[nodiscard]] detail::RankConnection join_bare(int rank, int size) {
    return detail::join_rank0(identity_of(rank, size), rendezvous_, on_loopback());
  }

  /// Reads and drops what comes until the other side closes.
  static void drain(detail::Channel& channel) {
    while (channel.receive()) {
      channel.discard();
      std::vector<pollfd> fds{{channel.fd(), POLLIN, 0}};
      detail::poll_until(fds, now() + 1'000'000'000);
    }
  }

  /// Waits for messages; whether one of this kind is among them.
  static bool has(detail::Channel& channel, detail::MessageKind kind) {
    std::vector<pollfd> fds{{channel.fd(), POLLIN, 0}};
    detail::poll_until(fds, now() + 1'000'000'000);
    EXPECT_TRUE(channel.receive());
    while (const auto message = channel.next()) {
      if (message->kind == kind) return true;
    }
    return false;
  }

  TemporaryDirectory directory_;
  Rendezvous rendezvous_{Rendezvous::Kind::kFile, directory_.path().string(), "", 0};
  std::mutex mutex_;
  std::vector<std::string> verdicts_;  ///< as the handlers were told
  std::vector<RankFailure> failures_;
};

TEST_F(Failure, ADeadRankIsNamedToAllOthersWithPhaseAndBucket) {
  run_threads(4, [&](int rank) {
    if (rank == 2) {
      detail::RankConnection bare = join_bare(2, 4);
      bare.channel.send(detail::MessageKind::kCall, detail::Call{}.encode());  // a barrier
      while (!has(bare.channel, detail::MessageKind::kReply)) {
      }
      return;
    }
    const auto control = connect(rank, 4, kAmple);
    control->set_phase("resnet50 / wfbp, measuring");
    control->set_bucket(17 + rank);
    EXPECT_THAT(
        [&] {
          control->barrier();
          control->barrier();
        },
        ThrowsMessage<BackendError>(AllOf(HasSubstr(rank_here(2) + " died"),
                                          HasSubstr("'resnet50 / wfbp, measuring'"),
                                          HasSubstr("bucket 17 was in flight"))));
    EXPECT_THAT([&] { control->barrier(); },
                ThrowsMessage<BackendError>(HasSubstr(rank_here(2) + " died")));
  });
  EXPECT_THAT(verdicts_, AllOf(SizeIs(3), Each(verdicts_.front())));
  EXPECT_THAT(failures_, Each(is_failure(RankFailure::Kind::kDied, 2, false)));
}

TEST_F(Failure, OutsideOfGroupsTheSurvivorsKnowThePhase) {
  run_threads(2, [&](int rank) {
    if (rank == 1) {
      detail::RankConnection bare = join_bare(1, 2);
      bare.channel.send(detail::MessageKind::kCall, detail::Call{}.encode());  // a barrier
      while (!has(bare.channel, detail::MessageKind::kReply)) {
      }
      return;
    }
    const auto control = connect(rank, 2, kAmple);
    control->set_phase("calibration");
    EXPECT_THAT(
        [&] {
          control->barrier();
          control->barrier();
        },
        ThrowsMessage<BackendError>(HasSubstr(rank_here(1) + " died (its connection closed) during "
                                                             "'calibration';")));
  });
}

TEST_F(Failure, ASilentRankIsNamedAsStalled) {
  run_threads(3, [&](int rank) {
    if (rank == 1) {
      detail::RankConnection bare = join_bare(1, 3);
      return drain(bare.channel);
    }
    const auto control = connect(rank, 3, 2e9);
    EXPECT_THAT([&] { control->barrier(); },
                ThrowsMessage<BackendError>(
                    AllOf(HasSubstr(rank_here(1) + " stalled (no sign of life for 1."))));
  });
  EXPECT_THAT(verdicts_, AllOf(SizeIs(2), Each(HasSubstr(rank_here(1) + " stalled"))));
  EXPECT_THAT(failures_, Each(is_failure(RankFailure::Kind::kStalled, 1, false)));
}

TEST_F(Failure, TheDeathOfRank0IsNoticedByAllOthers) {
  run_threads(3, [&](int rank) {
    if (rank == 0) {
      (void)detail::gather_ranks(identity_of(0, 3), rendezvous_, on_loopback());
      return;
    }
    const auto control = connect(rank, 3, kAmple);
    control->set_bucket(5);
    EXPECT_THAT([&] { control->barrier(); },
                ThrowsMessage<BackendError>(HasSubstr(rank_here(0) + " died")));
  });
  EXPECT_THAT(verdicts_, AllOf(SizeIs(2), Each(HasSubstr(rank_here(0) + " died"))));
  EXPECT_THAT(failures_, Each(is_failure(RankFailure::Kind::kDied, 0, true)));
}

TEST_F(Failure, TheSilenceOfRank0IsNoticedByAllOthers) {
  run_threads(3, [&](int rank) {
    if (rank == 0) {
      auto connections = detail::gather_ranks(identity_of(0, 3), rendezvous_, on_loopback());
      for (detail::Channel& channel : connections.channels) drain(channel);
      return;
    }
    const auto control = connect(rank, 3, 2e9);
    EXPECT_THAT([&] { control->barrier(); },
                ThrowsMessage<BackendError>(HasSubstr(rank_here(0) + " stalled")));
  });
  EXPECT_THAT(verdicts_, AllOf(SizeIs(2), Each(HasSubstr(rank_here(0) + " stalled"))));
  EXPECT_THAT(failures_, Each(is_failure(RankFailure::Kind::kStalled, 0, true)));
}

TEST_F(Failure, AReportBecomesTheVerdictOfAll) {
  run_threads(3, [&](int rank) {
    const auto control = connect(rank, 3, kAmple);
    if (rank == 2) {
      EXPECT_EQ(control->report_failure("gradient 7 is wrong").message,
                rank_here(2) + " reports: gradient 7 is wrong");
    }
    EXPECT_THAT([&] { control->barrier(); },
                ThrowsMessage<BackendError>(rank_here(2) + " reports: gradient 7 is wrong"));
  });
  EXPECT_THAT(verdicts_, AllOf(SizeIs(3), Each(rank_here(2) + " reports: gradient 7 is wrong")));
  EXPECT_THAT(failures_, Each(is_failure(RankFailure::Kind::kError, 2, false)));
}

TEST_F(Failure, AHangDoesNotCallASilentRankAlive) {
  run_threads(2, [&](int rank) {
    if (rank == 1) {
      detail::RankConnection bare = join_bare(1, 2);
      return drain(bare.channel);
    }
    const auto control = connect(rank, 2, kAmple);
    *control->timeout_flag() = TimedOut::kGloo;
    (void)control->report_failure("in any words");
    EXPECT_THAT([&] { control->barrier(); },
                ThrowsMessage<BackendError>(HasSubstr(rank_here(1) + " did not answer")));
  });
}

TEST_F(Failure, NoCallIsAnsweredAfterTheVerdict) {
  run_threads(2, [&](int rank) {
    if (rank == 1) {
      detail::RankConnection bare = join_bare(1, 2);
      bare.channel.send(detail::MessageKind::kReport, "it broke");
      while (!has(bare.channel, detail::MessageKind::kFailure)) {
      }
      // Rank 0 is told last, and waits in its barrier still.
      bare.channel.send(detail::MessageKind::kCall, detail::Call{}.encode());
      return drain(bare.channel);
    }
    const auto control = connect(rank, 2, kAmple);
    EXPECT_THAT([&] { control->barrier(); },
                ThrowsMessage<BackendError>(rank_here(1) + " reports: it broke"));
  });
}

TEST_F(Failure, ADeathExplainsAReportThatCameBefore) {
  std::promise<void> reporting;
  run_threads(3, [&](int rank) {
    if (rank == 2) {
      const detail::RankConnection bare = join_bare(2, 3);
      reporting.get_future().wait();
      return;
    }
    const auto control = connect(rank, 3, kAmple);
    if (rank == 1) {
      reporting.set_value();
      EXPECT_THAT(control->report_failure("connection reset").message,
                  HasSubstr(rank_here(2) + " died"));
    }
    EXPECT_THAT([&] { control->barrier(); },
                ThrowsMessage<BackendError>(HasSubstr(rank_here(2) + " died")));
  });
}

TEST_F(Failure, WhoDoesNotComeToABarrierIsNamedAtTheTimeout) {
  std::promise<void> over;
  auto is_over = over.get_future().share();
  run_threads(3, [&](int rank) {
    const auto control = connect(rank, 3, 2e9);
    if (rank == 2) {
      control->set_phase("computing");
      control->set_bucket(9);
      is_over.wait();
      return;
    }
    EXPECT_THAT([&] { control->barrier(); },
                ThrowsMessage<BackendError>(AllOf(
                    ::testing::ContainsRegex("wait in a barrier since [2-9]\\.[0-9] s for rank 2"),
                    HasSubstr("rank 2 is alive during 'computing'"), HasSubstr("bucket 9"))));
    if (rank == 0) over.set_value();
  });
  EXPECT_THAT(verdicts_, SizeIs(3));
}

TEST_F(Failure, ARankThatMakesProgressMayTakeLongerThanTheTimeout) {
  constexpr Stamp kTimeout = 2'000'000'000;
  run_threads(2, [&](int rank) {
    const auto control = connect(rank, 2, kTimeout);
    for (const Stamp end = now() + 2 * kTimeout; rank == 1 && now() < end;) {
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
      control->note_progress();
    }
    control->barrier();
  });
  EXPECT_THAT(verdicts_, SizeIs(0));
}

TEST_F(Failure, ARankThatDiesBeforeAGatherIsNamedToAllOthers) {
  run_threads(3, [&](int rank) {
    if (rank == 2) return void(join_bare(2, 3));
    const auto control = connect(rank, 3, kAmple);
    EXPECT_THAT([&] { control->gather("x"); },
                ThrowsMessage<BackendError>(HasSubstr(rank_here(2) + " died")));
  });
  EXPECT_THAT(failures_, AllOf(SizeIs(2), Each(is_failure(RankFailure::Kind::kDied, 2, false))));
}

TEST_F(Failure, WhoDoesNotComeToAGatherIsNamedToAllOthers) {
  std::promise<void> over;
  auto is_over = over.get_future().share();
  run_threads(3, [&](int rank) {
    const auto control = connect(rank, 3, 2e9);
    if (rank == 2) return is_over.wait();
    EXPECT_THAT(
        [&] { control->gather("x"); },
        ThrowsMessage<BackendError>(AllOf(HasSubstr("wait in a gather"), HasSubstr("for rank 2"))));
    if (rank == 0) over.set_value();
  });
  EXPECT_THAT(verdicts_, SizeIs(3));
}

TEST_F(Failure, WhoLeftBeforeABarrierIsNamedAtOnce) {
  run_threads(3, [&](int rank) {
    const auto control = connect(rank, 3, kAmple);
    if (rank == 2) return;
    EXPECT_THAT([&] { control->barrier(); },
                ThrowsMessage<BackendError>(HasSubstr(rank_here(2) + " left before the others")));
  });
}

TEST_F(Failure, CallsAfterRank0LeftSaySo) {
  std::promise<void> left;
  run_threads(2, [&](int rank) {
    auto control = connect(rank, 2, kAmple);
    if (rank == 0) {
      control.reset();
      return left.set_value();
    }
    left.get_future().wait();
    EXPECT_THAT([&] { control->barrier(); }, ThrowsMessage<BackendError>(HasSubstr("rank 0 left")));
    EXPECT_THAT([&] { control->get("key"); },
                ThrowsMessage<BackendError>(HasSubstr("rank 0 left")));
  });
  EXPECT_THAT(verdicts_, SizeIs(0));
}

TEST_F(Failure, RanksThatMakeDifferentCallsDisagree) {
  run_threads(2, [&](int rank) {
    const auto control = connect(rank, 2, kAmple);
    EXPECT_THAT(
        [&] { rank == 0 ? control->barrier() : void(control->all_gather("x")); },
        ThrowsMessage<BackendError>(AllOf(HasSubstr("the ranks disagree"), HasSubstr("a barrier"),
                                          HasSubstr("an all-gather"))));
  });
}

TEST_F(Failure, ARankThatSpeaksNonsenseIsAsGoodAsDead) {
  run_threads(2, [&](int rank) {
    if (rank == 1) {
      detail::RankConnection bare = join_bare(1, 2);
      bare.channel.send(detail::MessageKind::kStatus, "nonsense");
      return drain(bare.channel);
    }
    const auto control = connect(rank, 2, kAmple);
    EXPECT_THAT([&] { control->barrier(); },
                ThrowsMessage<BackendError>(HasSubstr(rank_here(1) + " died")));
  });
}

}  // namespace
}  // namespace mergewise
