// SPDX-License-Identifier: Apache-2.0
// Implements a config's `nccl_sweep`, which runs the same plans over communicators with different
// NCCL settings. All of them are cases of one case set, so they are measured interleaved.
#pragma once

#include "bench/measure/session/case_set.hpp"
#include "bench/runtime/backend/backend.hpp"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

struct SweptConnection {
  RunConfig::Nccl nccl;
  std::string changes;
  std::optional<Connection> connection;  ///< nothing where the setting can have no effect
};

/// Returns whether a setting of the sweep can have an effect on this many ranks, and is measured.
[[nodiscard]] bool can_be_swept(const RunConfig& config, const RunConfig::Nccl& nccl, int ranks);

/// Returns a connection for each setting of the sweep, in order. All ranks must call this after
/// they have connected with the unchanged settings. Throws InputError if an environment variable
/// overrides a swept setting.
[[nodiscard]] std::vector<SweptConnection> connect_sweep(
    const RunConfig& config, int ranks,
    const std::function<Connection(const RunConfig::Nccl&)>& connect);

/// Returns which NCCL setting has no effect with this communicator or the set's compressor, and
/// why. Returns "" if there is none.
[[nodiscard]] std::string not_used_in(const CaseSet& set, const RunConfig::Nccl& nccl,
                                      const Communicator& communicator);

/// A replayer and its compressor. Both are null on ranks that take no part.
struct Replay {
  std::unique_ptr<StreamCompressor> stream_compressor;  ///< also null without compression
  std::unique_ptr<BlockCompressor> block_compressor;    ///< takes its place for int8 and int4
  std::unique_ptr<Replayer> replayer;
};

/// Adds a copy of each planned strategy for each setting. The new cases point into the returned
/// vector and into `sweep`, so both must outlive them.
[[nodiscard]] std::vector<Replay> add_swept_cases(
    CaseSet& set, const std::vector<SweptConnection>& sweep,
    const std::function<Replay(Communicator*, const RunConfig::Nccl&)>& replay_over);

/// Returns how many settings of NCCL are measured, with the unchanged one.
[[nodiscard]] std::int64_t swept_settings(const RunConfig& config, int ranks);

}  // namespace mergewise
