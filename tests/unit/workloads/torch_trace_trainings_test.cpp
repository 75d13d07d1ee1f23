// SPDX-License-Identifier: Apache-2.0
// Traces of trainings that are more than one forward and one backward pass of one process.
#include "bench/core/error.hpp"
#include "tests/temporary_folder.hpp"
#include "tests/unit/workloads/trace_writer.hpp"
#include "workloads/torch_trace.hpp"

#include <gmock/gmock.h>

#include <string>

namespace mergewise {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

class TorchTraceTrainings : public testing::Test {
 protected:
  /// What a user is told: the model in short and the notes, or the refusal.
  std::string told() {
    try {
      const ImportedModel made = import_torch_trace(folder_.write("trace.json", trace_.text()), {});
      const Workload& workload = made.user_model.workload;
      return fmt::format("{} tensors, batch {}, forward {:.0f}, backward {:.0f}; {}; {}",
                         workload.tensors.size(), workload.batch, workload.forward_ns / 1e3,
                         workload.backward_ns() / 1e3, workload.times_from,
                         fmt::join(made.notes, "; "));
    } catch (const InputError& error) {
      return error.what();
    }
  }
  /// An iteration with one kernel in each pass.
  void on_device(double at, double kernel_takes) {
    trace_.iteration(at, 5);
    trace_.launch(at + 12, 1);
    trace_.work(at + 13, kernel_takes, 1);
    trace_.launch(at + 51, 2);
    trace_.work(at + 52, kernel_takes, 2);
  }

  TemporaryFolder folder_;
  TraceWriter trace_;
};

TEST_F(TorchTraceTrainings, OfTwoRanksOneIsReadWithItsOwnDevice) {
  on_device(3, 30);
  trace_.rank(10, 1);
  on_device(0, 20);
  EXPECT_THAT(told(), AllOf(HasSubstr("4 tensors, batch 4, forward 20, backward 20;"),
                            HasSubstr("2 processes (9, 10): only process 10")));
}

TEST_F(TorchTraceTrainings, RanksWithOneDeviceNumberAreRefused) {
  on_device(0, 20);
  trace_.rank(10, 0);
  on_device(3, 30);
  EXPECT_THAT(told(), HasSubstr("2 processes (9, 10) whose kernels cannot be told apart"));
}

TEST_F(TorchTraceTrainings, RanksWithOneProcessIdAreRefused) {
  for (const double at : {0, 3}) {
    trace_.step(2, at, 100);
    trace_.iteration(at, 5);
  }
  EXPECT_THAT(told(), HasSubstr("ProfilerStep#2 twice"));
}

}  // namespace
}  // namespace mergewise
