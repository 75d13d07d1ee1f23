// SPDX-License-Identifier: Apache-2.0
// Configures the mocks from the environment variables in tests/emulation/ptx/README.md, when the
// binary loads its emulated GPU module.
#include "tests/emulation/mocks/cuda/state.hpp"
#include "tests/emulation/mocks/nccl/fake_nccl.hpp"

#include <csignal>
#include <cstdlib>
#include <fstream>
#include <map>
#include <optional>
#include <set>
#include <string>

namespace mergewise::ptx {
namespace {

using fake_nccl::Trouble;

class Machine {
 public:
  Machine() {
    const char* const rank = std::getenv("RANK");
    const char* const gpus = std::getenv("PTX_GPUS");
    if (rank != nullptr) rank_ = rank;
    fake_cuda::state().gpus = gpus != nullptr ? std::stoi(gpus) : 8;
    if (const char* capability = std::getenv("PTX_CAPABILITY")) {
      fake_cuda::state().capability = std::stoi(capability);
    }
    fake_nccl::use_processes();
    if (const char* version = std::getenv("PTX_NCCL_VERSION"))
      fake_nccl::set_version(std::stoi(version));
    if (const char* trouble = std::getenv("PTX_TROUBLE")) make_trouble(trouble);
    if (const char* directory = std::getenv("PTX_CALLS")) log_calls(directory);
    if (const char* directory = std::getenv("PTX_MEMORY")) log_peak(directory);
  }

 private:
  void make_trouble(const std::string& trouble) {
    const std::map<std::string, Trouble::Kind> kinds{
        {"wrong_sums", Trouble::Kind::kWrongSums},
        {"failing_launches", Trouble::Kind::kFailingLaunches},
        {"hanging_launches", Trouble::Kind::kHangingLaunches},
        {"lost_peer", Trouble::Kind::kLostPeer},
        {"refused_buffers", Trouble::Kind::kRefusedBuffers},
        {"no_registration", Trouble::Kind::kNoRegistration}};
    const std::size_t at = trouble.find('@');
    if (at != std::string::npos && trouble.substr(at + 1) != rank_) return;
    const std::string kind = trouble.substr(0, at);
    const std::set<std::string> of_other_mocks{
        "old_driver",  "lost_decodes",    "lost_holds", "wrong_convolution",
        "refused_gpu", "refused_strides", "hot_gpu",    "no_nvml"};
    if (of_other_mocks.contains(kind)) {
      fake_cuda::state().trouble = kind;
    } else if (kind.starts_with("hang:") || kind.starts_with("crash:")) {
      fake_cuda::state().observer = [kind](const fake_cuda::Call& call) {
        if (call.name.find(kind.substr(kind.find(':') + 1)) == std::string::npos) return;
        std::raise(kind.starts_with("hang:") ? SIGSTOP : SIGKILL);
      };
    } else {
      trouble_.emplace(kinds.at(kind));
    }
  }

  void log_peak(const std::string& directory) const {
    fake_cuda::state().observer = [file = directory + "/peak." + rank_,
                                   peak = std::size_t{0}](const fake_cuda::Call& call) mutable {
      if (call.name != "cudaMalloc") return;
      const std::size_t used =
          fake_cuda::state().used(call.gpu) + static_cast<std::size_t>(call.bytes);
      if (used > peak) std::ofstream(file) << (peak = used);
    };
  }

  void log_calls(const std::string& directory) const {
    fake_cuda::state().observer =
        [file = directory + "/calls." + rank_,
         seen = std::set<std::string>()](const fake_cuda::Call& call) mutable {
          const auto [line, fresh] = seen.insert(std::to_string(call.gpu) + " " + call.name + "\n");
          if (fresh) std::ofstream(file, std::ios::app) << *line;
        };
  }

  std::string rank_ = "0";
  std::optional<Trouble> trouble_;
  Trouble strict_{Trouble::Kind::kStrictAlignment};
};

const Machine kMachine;

}  // namespace

}  // namespace mergewise::ptx
