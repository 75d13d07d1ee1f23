// SPDX-License-Identifier: Apache-2.0
// Starts the processes of each step of the self-test, and judges what they return.
#pragma once

#include "bench/distributed/launch/rendezvous_directory.hpp"
#include "bench/measure/selftest/child_process.hpp"
#include "bench/measure/selftest/selftest.hpp"

#include <nlohmann/json_fwd.hpp>

namespace mergewise::selftest {

/// Judges the result file of a run. Every case must be verified. With `overlap`, the first case
/// must also have hidden some of its communication.
[[nodiscard]] Outcome judge_result(const nlohmann::json& result, bool overlap);

/// Call devices() first. The other steps take the CPU path unless it has passed.
class Steps {
 public:
  /// `options` must outlive this object.
  explicit Steps(const Settings& options);

  /// Names the log of the next step, and sets the time at which its processes are killed.
  void begin(const std::string& name, Stamp deadline);
  [[nodiscard]] const Machine& machine() const { return machine_; }

  Outcome devices();
  Outcome kernels();
  Outcome streams();
  Outcome nccl();
  Outcome gloo();
  Outcome convolution();
  Outcome replay();
  Outcome pytorch();

 private:
  [[nodiscard]] ChildResult start(Command command) const;
  /// Adds the usual cause if ranks on several GPUs were killed before they could name one.
  [[nodiscard]] Outcome with_cause_of_hang(Outcome outcome, const ChildResult& ending) const;
  [[nodiscard]] Outcome failure(const ChildResult& ending) const;
  [[nodiscard]] Outcome reported(const ChildResult& ending) const;
  [[nodiscard]] Outcome in_child(const std::string& step) const;
  [[nodiscard]] Outcome run_config(nlohmann::json config, bool overlap) const;
  [[nodiscard]] Outcome sums() const;
  [[nodiscard]] std::filesystem::path write_profile() const;
  void read_machine(const nlohmann::json& facts);
  [[nodiscard]] int gpus() const { return static_cast<int>(machine_.gpus.size()); }

  const Settings& options_;
  RendezvousDirectory scratch_;
  std::filesystem::path out_;
  Machine machine_;
  std::map<std::string, std::string> variables_;      // of all processes
  std::map<std::string, std::string> own_variables_;  // of all but PyTorch, which brings its NCCL
  std::string name_;
  Stamp begun_ = 0;
  Stamp deadline_ = 0;
};

}  // namespace mergewise::selftest
