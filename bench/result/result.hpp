// SPDX-License-Identifier: Apache-2.0
// Defines the result of a run or simulation, and writes and reads it as result.json.
// docs/reference/formats.md describes the schema, mergewise/result/1.
#pragma once

#include "bench/config/json_member.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/core/error.hpp"
#include "bench/cost/fit.hpp"
#include "bench/cost/profile.hpp"
#include "bench/result/case_record.hpp"
#include "bench/result/run_setup.hpp"
#include "bench/result/verdict.hpp"

#include <nlohmann/json_fwd.hpp>

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace mergewise {

inline constexpr const char* kResultSchema = "mergewise/result/1";

/// Counts the releases that changed what a run plans or executes for the same config. Comparisons
/// need it to tell such a change from a regression.
inline constexpr int kResultMethod = 17;

/// The measurements and fits behind one cost model of a profile.
struct Calibration {
  std::string profile;  ///< key of Result::profiles
  /// The measured operation, such as "all_reduce" or "compress topk density=0.01". "copy" occurs
  /// only in the record of `mergewise calibrate`.
  std::string collective;
  std::string variant;  ///< "isolated", "back_to_back", "beside_compute"
  std::vector<CalibrationPoint> points;
  LineFit fit;
  bool used_line = false;     ///< the profile uses the fitted line
  std::string used = "line";  ///< What the profile uses: "line", "segments", "points" or "nothing".
  std::string why{};          ///< the reason for that choice, as a clause
  std::optional<SegmentedFit> segments{};  ///< nothing for a single size
  std::optional<double> bus_gbps{};     ///< the link rate that the line's slope implies; 1e9 bit/s
  std::vector<std::string> warnings{};  ///< whole sentences
  // Only the calibration itself uses the members below. They are not stored, since `warnings` and
  // `collective` have them as text.
  bool faster_than_link = false;  ///< A fit implies more than the link's bandwidth.
  std::string compressor{};       ///< the label of the compressor that was measured, or ""
  std::string compressor_part{};  ///< "compress", "decompress", "reduce" or "rounds"
};

/// The batch, layer times and link that brought a job to its ratio.
struct FittedJob {
  std::string model{};
  std::int64_t batch = 1;
  RatioFit fit{};
  int ranks = 1;
};

/// A later start of a run, with --resume.
struct Resumption {
  std::string started{};  ///< UTC, ISO 8601
  JsonMember environment{};
  std::size_t kept_cases = 0;
};

struct Result {
  std::string name;
  int method = kResultMethod;  ///< of the release that made the cases
  bool simulated = false;
  JsonMember environment;  ///< the software and hardware of the run's first start
  JsonMember config;       ///< the parsed config, including defaults
  std::string started;     ///< UTC, ISO 8601
  std::vector<Resumption> resumed;
  std::string run_id;  ///< random, and kept by --resume; "" in a simulation
  std::uint64_t seed = 0;
  bool complete = false;  ///< all cases that were asked for are here
  std::map<std::string, Profile> profiles;
  std::vector<Calibration> calibrations;
  std::vector<CaseRecord> cases;
  std::vector<std::string> order;  ///< the recorded random order in which blocks ran
  std::optional<RunSetup> setup;   ///< only of `mergewise run`
  /// The jobs whose batches were searched, also those without cases. A complete result has none.
  std::vector<FittedJob> fitted_jobs;
  /// It follows from `cases`, so it is decided anew after reading, by the rules of this build.
  StrategyVerdict verdict;
  JsonMember advice;          ///< which setting to train with; null until the run has ended
  JsonMember recommendation;  ///< the answer of `recommend`; else null
};

/// Returns whether the layers ran as real GEMMs, instead of waiting for their times.
[[nodiscard]] bool has_real_compute(const Result& result);
[[nodiscard]] DeviceKind device_of(const Result& result);

/// The sums over the tensors of a case's profile, which its `workload` repeats for other programs.
struct ModelTotals {
  std::size_t tensors = 0;
  Bytes bytes = 0;
  Nanoseconds forward_ns = 0;
  Nanoseconds backward_ns = 0;
};
/// Returns nothing if the result lacks the case's profile.
[[nodiscard]] std::optional<ModelTotals> model_totals(const Result& result,
                                                      const CaseRecord& record);

/// Returns the document of result.json. NaN and infinity become null.
[[nodiscard]] nlohmann::json to_json(const Result& result);

/// Its message names the file. A command with a remedy of its own words why() anew.
class DamagedResult : public InputError {
 public:
  DamagedResult(const std::filesystem::path& file, const std::exception& cause);
  [[nodiscard]] const char* why() const { return why_.what(); }

 private:
  std::runtime_error why_;  // Unlike a string, it can be copied without throwing.
};

/// Reads all of a result of any build, so that to_json() gives its document again. Throws
/// DamagedResult if the file is unreadable or no result, or if its parts do not fit each other.
[[nodiscard]] Result read_result(const std::filesystem::path& file);

/// Writes a file atomically, with a temporary file in the same directory, fsync and rename. It
/// follows a symbolic link, and writes directly to devices and pipes. Throws BackendError with the
/// path, for example if the directory is read-only or the disk is full.
void write_file(const std::filesystem::path& file, const std::string& content);
void write_result(const std::filesystem::path& file, const Result& result);

}  // namespace mergewise
