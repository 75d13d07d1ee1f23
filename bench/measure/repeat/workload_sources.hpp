// SPDX-License-Identifier: Apache-2.0
// Records in a result where its workloads came from. A repetition can then tell a config that was
// edited to name another file from one whose files have only moved.
#pragma once

#include "bench/measure/repeat/stored_run.hpp"

#include <nlohmann/json_fwd.hpp>

#include <filesystem>

namespace mergewise {

/// Returns `setup.workloads` of a result: each of the config's workloads, with a `digest` of the
/// file that it names. A repetition passes its `stored` run, whose digests are kept, since its
/// files are not what is measured. Otherwise `stored` is null.
[[nodiscard]] nlohmann::json workload_sources(const RunConfig& config, const StoredRun* stored);

/// Reads an entry of a result's `config.workloads` or `setup.workloads`. Throws
/// nlohmann::json::exception for a malformed one.
[[nodiscard]] WorkloadConfig stored_workload_entry(const nlohmann::json& entry);

/// Returns whether `entry` names the model that `source`, an entry of `setup.workloads`, records.
/// A file is read only if its path was edited, and must then have the recorded content. A relative
/// path may start at the directory of `result`. A missing file counts as moved if it kept its name.
[[nodiscard]] bool names_source(const WorkloadConfig& entry, const nlohmann::json& source,
                                const std::filesystem::path& result);

/// Return `scripts` and `plan_files` of a result's `setup`, which show whether the user's own
/// strategies were edited, or null if there are none.
[[nodiscard]] nlohmann::json script_digests(const LoadedWorkload& workload);
[[nodiscard]] nlohmann::json plan_file_digests(const LoadedWorkload& workload);

}  // namespace mergewise
