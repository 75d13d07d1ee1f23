// SPDX-License-Identifier: Apache-2.0
// Configures the mocks from the environment variables in tests/emulation/ptx/README.md, when the
// binary loads its emulated GPU module.
#include "tests/emulation/mocks/cuda/state.hpp"
#include "tests/emulation/mocks/nccl/fake_nccl.hpp"

#include <array>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <thread>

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
    if (const char* gpu = std::getenv("PTX_CLOCK")) {
      use_virtual_clock(gpu);
    } else {
      defer_streams(std::getenv("PTX_STREAMS"));
    }
    fake_nccl::use_processes();
    if (const char* version = std::getenv("PTX_NCCL_VERSION"))
      fake_nccl::set_version(std::stoi(version));
    if (const char* trouble = std::getenv("PTX_TROUBLE")) make_trouble(trouble);
    if (const char* directory = std::getenv("PTX_CALLS")) log_calls(directory);
    if (const char* directory = std::getenv("PTX_MEMORY")) log_peak(directory);
  }

 private:
  // By default the ranks take different orders, so that one run tries several.
  void defer_streams(const char* setting) const {
    using fake_cuda::StreamOrder;
    const std::map<std::string, StreamOrder> orders{{"newest", StreamOrder::kNewest},
                                                    {"first", StreamOrder::kFirst},
                                                    {"last", StreamOrder::kLast},
                                                    {"random", StreamOrder::kRandom}};
    const auto rank = static_cast<unsigned>(std::strtoul(rank_.c_str(), nullptr, 10));
    const std::string name =
        setting != nullptr ? setting : std::array{"newest", "last", "first", "random"}.at(rank % 4);
    if (name == "immediate") return;
    if (!orders.contains(name))
      reject("PTX_STREAMS", name, "newest, first, last, random or immediate");
    fake_cuda::state().engine = fake_cuda::make_deferring_engine(orders.at(name), rank + 1);
  }

  // The ranks could not share a clock, so there is one GPU.
  static void use_virtual_clock(const std::string& gpu) {
    const auto speed = fake_cuda::speed_of(gpu);
    if (!speed) reject("PTX_CLOCK", gpu, "h100 or t4");
    const char* const host = std::getenv("PTX_HOST_FACTOR");
    const double host_factor = host != nullptr ? std::strtod(host, nullptr) : 1;
    if (!(host_factor > 0 && host_factor <= 1000))
      reject("PTX_HOST_FACTOR", host, "a positive number up to 1000");
    fake_cuda::State& state = fake_cuda::state();
    state.gpus = 1;
    state.has_virtual_clock = true;
    state.gpu_name = "Virtual-clock " + speed->name;
    state.gpu_memory = speed->memory_bytes;
    state.engine = fake_cuda::make_clock_engine(*speed, host_factor);
  }

  // No exception can leave the loading of a module.
  [[noreturn]] static void reject(const char* variable, const std::string& value,
                                  const char* expected) {
    std::fprintf(stderr, "mergewise: %s is '%s', expected %s\n", variable, value.c_str(), expected);
    std::_Exit(2);
  }

  // The replay creates its compute stream just before its communication stream.
  static void drop_waits(bool of_compute) {
    using fake_cuda::Call;
    const auto recorders = std::make_shared<std::map<int, int>>();  // the stream of each event
    fake_cuda::state().observer = [recorders](const Call& call) {
      if (call.name == "cudaEventRecord") (*recorders)[call.event] = call.stream;
    };
    fake_cuda::state().drops_wait = [recorders, of_compute](const Call& call) {
      return (call.stream < (*recorders)[call.event]) == of_compute;
    };
  }

  void make_trouble(const std::string& trouble) {
    const std::map<std::string, Trouble::Kind> kinds{
        {"wrong_sums", Trouble::Kind::kWrongSums},
        {"wrong_gathers", Trouble::Kind::kWrongGathers},
        {"failing_launches", Trouble::Kind::kFailingLaunches},
        {"hanging_launches", Trouble::Kind::kHangingLaunches},
        {"lost_peer", Trouble::Kind::kLostPeer},
        {"refused_buffers", Trouble::Kind::kRefusedBuffers},
        {"no_registration", Trouble::Kind::kNoRegistration}};
    const std::size_t at = trouble.find('@');
    if (at != std::string::npos && trouble.substr(at + 1) != rank_) return;
    const std::string kind = trouble.substr(0, at);
    const std::set<std::string> of_other_mocks{
        "old_driver",      "lost_decodes", "lost_holds", "wrong_convolution", "refused_gpu",
        "refused_strides", "hot_gpu",      "no_nvml",    "busy_gpu",          "uncapturable_cudnn"};
    if (of_other_mocks.contains(kind)) {
      fake_cuda::state().trouble = kind;
    } else if (kind == "compute_never_waits" || kind == "communication_never_waits") {
      drop_waits(kind == "compute_never_waits");
    } else if (kind.starts_with("hang:") || kind.starts_with("crash:")) {
      fake_cuda::state().observer = [kind](const fake_cuda::Call& call) {
        if (!call.name.contains(kind.substr(kind.find(':') + 1))) return;
        const bool hangs = kind.starts_with("hang:");
        // Stopped at once, rank 0 may not yet have released the others from a barrier. They would
        // then report it as stalled, and never reach this call.
        if (hangs) std::this_thread::sleep_for(std::chrono::seconds(2));
        std::raise(hangs ? SIGSTOP : SIGKILL);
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
