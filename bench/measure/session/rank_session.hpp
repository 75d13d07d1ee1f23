// SPDX-License-Identifier: Apache-2.0
// Joins this rank to a run: it opens the device, connects to the other ranks, and ends them all
// with one message if one of them fails or gets a signal.
#pragma once

#include "bench/measure/run/testbed.hpp"
#include "bench/measure/session/shutdown.hpp"

#include <functional>
#include <memory>
#include <optional>

namespace mergewise {

/// Who this rank is, and how it reaches the others.
struct RankAddress {
  RankIdentity identity;
  Rendezvous rendezvous;
  NetworkOptions network;
  bool local_launch = false;  ///< We started the ranks, so only one of them prints a failure.
};

/// All ranks must make the same calls. When a rank fails, the process ends from here with exit code
/// 3, since a collective that waits for a dead peer cannot be unwound.
class RankSession {
 public:
  /// Opens the device. `result` is the file that rank 0 writes, if any, which the other ranks name
  /// if it dies. `asked` must outlive this object.
  RankSession(const RunSettings& asked, RankAddress address,
              const std::filesystem::path& result = {});

  /// Waits for the other ranks. control() and settings() are valid from then on.
  void connect();
  void disconnect() { control_.reset(); }

  [[nodiscard]] Backend& backend() { return *backend_; }
  [[nodiscard]] ShutdownHandler& shutdown() { return shutdown_; }
  [[nodiscard]] ControlPlane& control() { return *control_; }
  /// Returns what was asked, without an emulated link that is meant only for one host.
  [[nodiscard]] const RunSettings& settings() const { return settings_.value(); }

  /// Calls `work`, and fails all ranks if it throws.
  void guarded(const std::function<void()>& work);
  /// Does the same with a testbed. If `work` throws StoppedBySignal, `before_stop` is called, and
  /// all ranks stop.
  void measure(
      const std::function<void(Testbed&)>& work, const std::function<void()>& before_stop = [] {});
  /// Ends a run that cannot start. Throws InputError on the ranks that print, and returns its exit
  /// code on the others.
  [[nodiscard]] ExitCode refuse(const std::string& reason) const;

 private:
  const RunSettings& asked_;
  const RankAddress address_;
  std::unique_ptr<Backend> backend_;
  ShutdownHandler shutdown_;
  std::unique_ptr<ControlPlane> control_;
  std::optional<RunSettings> settings_;
};

}  // namespace mergewise
