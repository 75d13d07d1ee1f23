// SPDX-License-Identifier: Apache-2.0
#include "bench/runtime/nvtx/ranges.hpp"

#include "bench/core/error.hpp"
#include "bench/device/host/host_device.hpp"
#include "tests/support/paths.hpp"
#include "tests/temporary_directory.hpp"

#include <gmock/gmock.h>
#include <unistd.h>

#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

namespace mergewise {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// A device's stream: what is enqueued is done elsewhere, so nothing runs on a thread of ours.
class DeviceStream : public Stream {
 public:
  void record(Event& /*event*/) override {}
  void wait(Event& /*event*/) override {}
  void synchronize() override {}
};

// NVTX looks for a profiler once in a process: all tests here share the record.
std::filesystem::path record() {
  static const TemporaryDirectory kDirectory;
  setenv("NVTX_INJECTION64_PATH", test::build_path("bin/nvtx_recorder.so").c_str(), 1);
  setenv("MERGEWISE_NVTX_RECORD", kDirectory.path().c_str(), 1);
  return kDirectory.path() / (std::to_string(getpid()) + ".jsonl");
}

class RangesTest : public ::testing::Test {
 protected:
  RangesTest() : seen_(lines().size()) {}

  // Of this test.
  std::vector<std::string> recorded() const {
    const std::vector<std::string> all = lines();
    return {all.begin() + static_cast<std::ptrdiff_t>(seen_), all.end()};
  }

 private:
  static std::vector<std::string> lines() {
    std::ifstream file(record());
    std::vector<std::string> found;
    for (std::string line; std::getline(file, line);) found.push_back(line);
    return found;
  }

  std::size_t seen_;
};

std::string pushed(const std::string& thread, const std::string& text, Bytes bytes) {
  return R"({"thread": ")" + thread + R"(", "domain": "mergewise", "push": ")" + text +
         R"(", "payload": )" + std::to_string(bytes) + "}";
}

std::string popped(const std::string& thread) {
  return R"({"thread": ")" + thread + R"(", "domain": "mergewise", "pop": true})";
}

TEST_F(RangesTest, SayGroupPlanBytesAndRankAroundTheEnqueueingOfADevicesWork) {
  DeviceStream stream;
  Ranges ranges(RangeLevel::kLayers, 1);
  {
    const Range iteration = ranges.open(stream, {RangeKind::kIteration, "ddp"});
    const Range group = ranges.open(stream, {RangeKind::kCollective, "ddp", 3, 4000});
    const Range layer = ranges.open(stream, {RangeKind::kLayer, "ddp", 7, 400});
  }
  const std::string here = "unit_nvtx";
  EXPECT_THAT(recorded(),
              ElementsAre(pushed(here, "iteration of ddp, rank 1", 0),
                          pushed(here, "collective, group 3 of ddp, 4000 bytes, rank 1", 4000),
                          pushed(here, "backward, tensor 7 of ddp, 400 bytes, rank 1", 400),
                          popped(here), popped(here), popped(here)));
}

TEST_F(RangesTest, AreOnTheThreadThatWorksForAHostStream) {
  const auto device = make_host_device();
  const auto stream = device->create_stream(StreamRole::kCommunication);
  Ranges ranges(RangeLevel::kBuckets, 0);
  {
    const Range update = ranges.open(*stream, {RangeKind::kUpdate, "wfbp", 0, 8});
  }
  stream->synchronize();
  EXPECT_THAT(recorded(),
              ElementsAre(pushed("mw-comm", "update, group 0 of wfbp, 8 bytes, rank 0", 8),
                          popped("mw-comm")));
}

TEST_F(RangesTest, LeaveOutWhatTheLevelDoesNotShow) {
  DeviceStream stream;
  Ranges off;
  Ranges groups(RangeLevel::kBuckets, 0);
  {
    const Range iteration = off.open(stream, {RangeKind::kIteration, "wfbp"});
  }
  {
    const Range layer = groups.open(stream, {RangeKind::kLayer, "wfbp", 0, 8});
  }
  EXPECT_THAT(recorded(), IsEmpty());
}

TEST(RangeLevelTest, HasAWord) {
  EXPECT_STREQ(name_of(RangeLevel::kOff), "off");
  EXPECT_STREQ(name_of(RangeLevel::kBuckets), "groups");
  EXPECT_STREQ(name_of(RangeLevel::kLayers), "layers");
}

}  // namespace
}  // namespace mergewise
