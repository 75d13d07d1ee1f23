// SPDX-License-Identifier: Apache-2.0
// Lets tests configure and inspect the mock NCCL, which runs on the GPUs of
// tests/emulation/mocks/cuda. Ranks are threads or processes. A collective blocks until all ranks
// run the same one. It does so in its call, or else when its deferred stream runs. FakeGpus records
// each call, for example as "ncclBroadcast of 5 fp32 from 1", and can make it fail. A group of
// sends and receives waits only for its peers if ranks are threads, but needs such a group on all
// ranks if they are processes.
#pragma once

namespace mergewise::fake_nccl {

/// From now on ranks are processes of this host instead of threads. Before any thread calls NCCL.
void use_processes();
/// Overrides the version that ncclGetVersion() reports. Call it before any thread calls NCCL.
void set_version(int version);

/// How many communicators there are.
[[nodiscard]] int communicators();

/// Aborts the calls that wait for a missing rank, and later calls on the same communicator. Tests
/// use it where a real process would exit.
void give_up();

/// Injects a fault into the mock during its lifetime.
class Trouble {
 public:
  enum class Kind {
    kLostPeer,         ///< ncclCommGetAsyncError() finds it
    kWrongSums,        ///< a sum has a wrong bit in its first element
    kWrongGathers,     ///< an all-gather delivers rank 0's part in place of rank 1's
    kStrictAlignment,  ///< collectives return an error where NCCL would move single elements
    kFailingLaunches,  ///< collectives return an error
    kHangingLaunches,  ///< collectives do not return
    kSlowClosing,      ///< ncclCommDestroy() does not return
    kHangingAborts,    ///< ncclCommAbort() does not return
    kRefusedBuffers,   ///< ncclCommWindowRegister() calls its argument invalid
    kNoRegistration,   ///< ncclCommWindowRegister() has no effect, as without NVLink
  };
  explicit Trouble(Kind kind);
  ~Trouble();
  Trouble(const Trouble&) = delete;
  Trouble& operator=(const Trouble&) = delete;

 private:
  Kind kind_;
};

}  // namespace mergewise::fake_nccl
