// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/collective/nccl/nccl_communicator.hpp"

#include "bench/core/error.hpp"
#include "tests/emulation/mocks/cuda/fake_gpus.hpp"
#include "tests/emulation/mocks/nccl/fake_nccl.hpp"
#include "tests/unit/distributed/control/rank_threads.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace mergewise {
namespace {

using fake_nccl::Trouble;
using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::ThrowsMessage;

using Names = std::vector<std::string>;

/// Of NCCL's calls on the first GPU, and of what is copied there.
Names names(const fake_cuda::FakeGpus& gpus) {
  Names names;
  for (const fake_cuda::Call& call : gpus.calls()) {
    const bool counts = call.name.rfind("nccl", 0) == 0 || call.name.rfind("cudaMem", 0) == 0;
    if (call.gpu == 0 && counts) names.push_back(call.name);
  }
  return names;
}

/// What rank 0 of some calls for a task, once all are connected.
Names calls_of(int ranks, const NcclOptions& options,
               const std::function<void(Communicator&, float* data, Stream&)>& task) {
  fake_cuda::FakeGpus gpus(ranks);
  Names calls;
  run_ranks(ranks, [&](ControlPlane& control) {
    const auto device = make_cuda_device({.rank = control.rank(), .local_rank = control.rank()});
    const auto communicator = make_nccl_communicator(control, ranks, *device, options);
    const auto stream = device->create_stream(StreamRole::kCommunication);
    const auto memory = device->allocate(1024);
    control.barrier();
    if (control.rank() == 0) gpus.forget_calls();
    control.barrier();
    task(*communicator, reinterpret_cast<float*>(memory->data()), *stream);
    control.barrier();
    if (control.rank() == 0) calls = names(gpus);
    control.barrier();
    stream->synchronize();
  });
  EXPECT_EQ(gpus.leaked(), "");
  EXPECT_EQ(fake_nccl::communicators(), 0);
  return calls;
}

const NcclOptions kPadded{.uneven_shards = UnevenShards::kPadded};

TEST(NcclCommunicator, CallsNcclOnceForShardsThatAreEqual) {
  const auto task = [](Communicator& communicator, float* data, Stream& stream) {
    communicator.reduce_scatter(data, 12, stream);
    communicator.all_gather(data, 12, stream);
  };
  const auto calls = ElementsAre("ncclReduceScatter of 4 fp32", "ncclAllGather of 4 fp32");
  EXPECT_THAT(calls_of(3, {}, task), calls);
  EXPECT_THAT(calls_of(3, kPadded, task), calls);
}

TEST(NcclCommunicator, CallsForEachRankAndItsShardWhereTheyDiffer) {
  EXPECT_THAT(
      calls_of(3, {},
               [](Communicator& communicator, float* data, Stream& stream) {
                 communicator.reduce_scatter(data, 9, stream);
               }),
      ElementsAre("ncclGroupStart", "ncclReduce of 4 fp32 to 0", "ncclReduce of 4 fp32 to 1",
                  "ncclReduce of 1 fp32 to 2", "ncclGroupEnd"));
  EXPECT_THAT(calls_of(3, {},
                       [](Communicator& communicator, float* data, Stream& stream) {
                         communicator.all_gather(data, 9, stream);
                       }),
              ElementsAre("ncclGroupStart", "ncclBroadcast of 4 fp32 from 0",
                          "ncclBroadcast of 4 fp32 from 1", "ncclBroadcast of 1 fp32 from 2",
                          "ncclGroupEnd"));
}

TEST(NcclCommunicator, SendsAndReceivesInOneGroupAndLeavesOutWhatIsEmpty) {
  // Rank 0 sends 5 bytes to rank 1, and receives 7 from rank 2.
  std::array<std::array<PeerBytes, 3>, 3> peers{};
  peers[0][1].sent = peers[1][0].received = {0, 5};
  peers[2][0].sent = peers[0][2].received = {16, 7};
  EXPECT_THAT(calls_of(3, {},
                       [&](Communicator& communicator, float* data, Stream& stream) {
                         auto* bytes = reinterpret_cast<std::byte*>(data);
                         const auto rank = static_cast<std::size_t>(communicator.rank());
                         communicator.all_to_all(bytes, bytes, peers[rank], stream);
                       }),
              ElementsAre("ncclGroupStart", "ncclSend of 5 bytes to 1",
                          "ncclRecv of 7 bytes from 2", "ncclGroupEnd"));
}

TEST(NcclCommunicator, PadsShardsToTheLargestIfAsked) {
  EXPECT_THAT(calls_of(3, kPadded,
                       [](Communicator& communicator, float* data, Stream& stream) {
                         communicator.reduce_scatter(data, 9, stream);
                         communicator.all_gather(data, 9, stream);
                       }),
              testing::IsSupersetOf({"ncclReduceScatter of 4 fp32", "ncclAllGather of 4 fp32"}));
}

TEST(NcclCommunicator, GathersWholeCapacitiesTogetherWithTheCounts) {
  EXPECT_THAT(calls_of(2, {},
                       [](Communicator& communicator, float* data, Stream& stream) {
                         auto* bytes = reinterpret_cast<std::byte*>(data);
                         auto* counts = reinterpret_cast<std::uint64_t*>(data + 100);
                         communicator.all_gather_counted(bytes, counts, 100, bytes + 100,
                                                         counts + 1, stream);
                       }),
              ElementsAre("ncclGroupStart", "ncclAllGather of 8 bytes",
                          "ncclAllGather of 100 bytes", "ncclGroupEnd"));
}

TEST(NcclCommunicator, LaunchesAGroupAsOne) {
  // Also what is padded elsewhere, whose copies would come too early.
  EXPECT_THAT(
      calls_of(2, kPadded,
               [](Communicator& communicator, float* data, Stream& stream) {
                 std::fill_n(data, 8, 1.0F);
                 communicator.group_begin();
                 communicator.all_reduce(data, 5, stream);
                 communicator.reduce_scatter(data + 8, 5, stream);
                 EXPECT_EQ(data[0], 1);
                 communicator.group_end();
                 EXPECT_EQ(data[0], 2);
                 communicator.group_begin();
                 communicator.group_end();
               }),
      ElementsAre("ncclGroupStart", "ncclAllReduce of 5 fp32", "ncclGroupStart",
                  "ncclReduce of 4 fp32 to 0", "ncclReduce of 1 fp32 to 1", "ncclGroupEnd"));
}

TEST(NcclCommunicator, RefusesRanksThatShareAGpu) {
  const fake_cuda::FakeGpus gpus(2);
  run_ranks(3, [](ControlPlane& control) {
    const auto device = make_cuda_device({.rank = control.rank(), .local_rank = control.rank()});
    EXPECT_THAT([&] { (void)make_nccl_communicator(control, 3, *device, {}); },
                ThrowsMessage<UnsupportedError>(
                    AllOf(HasSubstr("ranks 0, 2 use the same GPU GPU-"), HasSubstr("'link'"))));
    control.barrier();
  });
}

TEST(NcclCommunicator, SaysHowNcclWasSetUp) {
  const fake_cuda::FakeGpus gpus;
  run_ranks(1, [&](ControlPlane& control) {
    const auto device = make_cuda_device();
    NcclOptions options;
    options.min_ctas = 2;
    options.max_ctas = 8;
    options.cta_policy = CtaPolicy::kEfficiency;
    options.register_buffers = true;
    const auto communicator = make_nccl_communicator(control, 1, *device, options);
    EXPECT_THAT(names(gpus),
                testing::Contains("ncclCommInitRankConfig with 2 to 8 CTAs by policy 1"));
    const auto buffer = communicator->allocate(*device, 100);
    EXPECT_EQ(buffer->data()[99], std::byte{0});
    const Trouble trouble(Trouble::Kind::kNoRegistration);
    const auto other = communicator->allocate(*device, 100);
    EXPECT_THAT(communicator->description(),
                AllOf(HasSubstr("NCCL 2."), HasSubstr("at least 2 CTAs, at most 8 CTAs"),
                      HasSubstr("2 of 2 buffers registered as windows and by ncclCommRegister")));
  });
}

/// All that a communicator of one rank does, where a call fails in between: then it must throw. Its
/// watch is too slow to call anything.
void use_all(ControlPlane& control, fake_cuda::FakeGpus& gpus, int failing_call) {
  const auto device = make_cuda_device();
  gpus.fail_call(failing_call);
  NcclOptions options;
  options.timeout_ns = 1e15;
  options.register_buffers = true;
  const auto communicator = make_nccl_communicator(control, 1, *device, options);
  const auto stream = device->create_stream(StreamRole::kCommunication);
  const auto buffer = communicator->allocate(*device, 1024);
  auto* const data = reinterpret_cast<float*>(buffer->data());
  communicator->all_reduce(data, 5, *stream);
  communicator->group_begin();
  communicator->reduce_scatter(data, 5, *stream);
  communicator->all_gather(data, 5, *stream);
  communicator->group_end();
  stream->synchronize();
  EXPECT_FALSE(gpus.has_failed()) << "unnoticed: call " << failing_call;
}

TEST(NcclCommunicator, EveryCallThatFailsIsOneErrorAndLeaksNothing) {
  fake_cuda::FakeGpus gpus;
  run_ranks(1, [&](ControlPlane& control) {
    for (int call = 1; call == 1 || gpus.has_failed(); ++call) {
      try {
        use_all(control, gpus, call);
      } catch (const BackendError& error) {
        EXPECT_THAT(error.what(), HasSubstr("rank 0"));
      }
      EXPECT_EQ(gpus.leaked(), "") << "after call " << call;
      EXPECT_EQ(fake_nccl::communicators(), 0) << "after call " << call;
    }
  });
}

/// Until the stream fails; returns how.
std::string use_until_failure(Communicator& communicator, Stream& stream) {
  float data = 1;
  try {
    while (true) {
      communicator.all_reduce(&data, 1, stream);
      stream.synchronize();
    }
  } catch (const BackendError& error) {
    return error.what();
  }
}

TEST(NcclCommunicator, FailsTheStreamWhenNcclFindsAPeerLost) {
  const fake_cuda::FakeGpus gpus;
  run_ranks(1, [](ControlPlane& control) {
    const auto device = make_cuda_device();
    const auto communicator = make_nccl_communicator(control, 1, *device, {});
    const auto stream = device->create_stream(StreamRole::kCommunication);
    const Trouble trouble(Trouble::Kind::kLostPeer);
    const std::string error = use_until_failure(*communicator, *stream);
    EXPECT_THAT(error, AllOf(HasSubstr("rank 0: NCCL's"), HasSubstr("remote process exited")));
    const auto later = device->create_stream(StreamRole::kCommunication);
    EXPECT_EQ(use_until_failure(*communicator, *later), error);
  });
  EXPECT_EQ(fake_nccl::communicators(), 0);
}

TEST(NcclCommunicator, OnlyWarnsWhenAFinishedRunClosesSlowly) {
  const fake_cuda::FakeGpus gpus;
  std::string warning;
  run_ranks(1, [&](ControlPlane& control) {
    const auto device = make_cuda_device();
    NcclOptions options;
    options.grace_ns = 1e6;
    options.on_stuck = [](const std::string& failure) { ADD_FAILURE() << failure; };
    options.on_slow_close = [&](const std::string& text) { warning = text; };
    const Trouble slow(Trouble::Kind::kSlowClosing);
    make_nccl_communicator(control, 1, *device, options).reset();
  });
  EXPECT_THAT(warning, HasSubstr("rank 0: NCCL does not close"));
  while (fake_nccl::communicators() > 0) std::this_thread::yield();
}

TEST(NcclCommunicator, TellsWhenNcclCannotBeStopped) {
  const fake_cuda::FakeGpus gpus;
  run_ranks(1, [](ControlPlane& control) {
    const auto device = make_cuda_device();
    const auto stream = device->create_stream(StreamRole::kCommunication);
    std::promise<std::string> stuck;
    NcclOptions options;
    options.grace_ns = 1e6;
    // A real handler ends the process. After this one, closing can get stuck as well.
    std::once_flag first;
    options.on_stuck = [&](const std::string& failure) {
      std::call_once(first, [&] { stuck.set_value(failure); });
    };
    const auto communicator = make_nccl_communicator(control, 1, *device, options);
    const Trouble lost(Trouble::Kind::kLostPeer);
    const Trouble hanging(Trouble::Kind::kHangingAborts);
    const std::string error = use_until_failure(*communicator, *stream);
    EXPECT_EQ(stuck.get_future().get(), error);
  });
}

}  // namespace
}  // namespace mergewise
