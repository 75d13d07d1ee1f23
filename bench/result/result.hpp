// SPDX-License-Identifier: Apache-2.0
// Defines the result of a run or simulation, and writes it as result.json.
// docs/reference/formats.md describes the schema, mergewise/result/1.
#pragma once

#include "bench/config/json_member.hpp"
#include "bench/core/communication_stream.hpp"
#include "bench/core/device_kind.hpp"
#include "bench/core/obstacle.hpp"
#include "bench/core/options.hpp"
#include "bench/core/units.hpp"
#include "bench/cost/fit.hpp"
#include "bench/cost/profile.hpp"
#include "bench/plan/comm_ratio.hpp"
#include "bench/plan/fsdp_schedule.hpp"
#include "bench/plan/measurement.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/result/gpu_records.hpp"
#include "bench/result/host_records.hpp"
#include "bench/result/verdict.hpp"
#include "bench/stats/summary.hpp"

#include <nlohmann/json_fwd.hpp>

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

namespace mergewise {

inline constexpr const char* kResultSchema = "mergewise/result/1";

/// Counts the releases that changed what a run plans or executes for the same config. Comparisons
/// need it to tell such a change from a regression.
inline constexpr int kResultMethod = 10;
/// Before this method, NCCL's `uneven_shards` was "grouped" unless the config said otherwise.
inline constexpr int kMethodOfPaddingInPlace = 6;
/// Before this method, the shipped configs had `priority: equal` where they have "own".
inline constexpr int kMethodOfOwnPriorities = 9;
/// The flag of a case whose plan has `search_limited`.
inline constexpr const char* kSearchLimitFlag = "search_limit";
/// The flag of a case whose plan lacks_zero_waits().
inline constexpr const char* kZeroWaitsFlag = "zero_waits_left_out";
/// The flag of a job on CPUs whose collectives mostly compete with the layers for their cores.
inline constexpr const char* kSendingComputesFlag = "sending_is_compute";
/// The flag of a case in which no recorded step is known to be like the timed ones.
inline constexpr const char* kUntypicalTimelineFlag = "untypical_timeline";
/// The flags of a case whose plan rests on stored or given costs that its steps have refuted.
inline constexpr const char* kOtherLinkCostsFlag = "other_link_costs";
inline constexpr const char* kOtherCompressorCostsFlag = "other_compressor_costs";
/// The flag of a row, and never of a case, whose mean step is far longer than its median.
inline constexpr const char* kStalledStepsFlag = "stalled_steps";
/// The `cluster` of a simulated case that predicts a run on the config's link.
inline constexpr const char* kLinkOfARun = "emulated link";
/// In an NCCL sweep, this labels the cases that use the config's own `nccl` settings.
inline constexpr const char* kUnswept = "unchanged";

/// What the emulated link did in a case.
struct LinkRecord {
  double a_us = 0;
  double gbps = 0;
  int ranks = 1;  ///< The ranks on the link. One GPU may emulate several.
  std::int64_t collectives = 0;
  std::int64_t overran = 0;
  /// At most this much of the median step is due to collectives that ended late.
  std::optional<Nanoseconds> overrun_ns{};
};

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
  // The members below are not written, since `warnings` and `collective` have them as text.
  bool faster_than_link = false;  ///< A fit implies more than the link's bandwidth.
  std::string compressor{};       ///< the label of the compressor that was measured, or ""
  std::string compressor_part{};  ///< "compress", "decompress", "reduce" or "rounds"
};

/// The relative error of the decompressed mean, ||mean - exact|| / ||exact||.
struct CompressionError {
  double whole = 0;         ///< of all elements
  double worst_tensor = 0;  ///< of the tensor where it is largest
};

/// The effects of compression on a case. Bytes and times are per rank and iteration.
struct CompressionRecord {
  std::string id;
  Options options;                      ///< including defaults
  Bytes memory_bytes = 0;               ///< size of the error-feedback or momentum state
  Bytes dense_bytes = 0;                ///< size of the uncompressed gradients
  Bytes planned_bytes = 0;              ///< message size according to docs/compressors.md
  Nanoseconds planned_compress_ns = 0;  ///< predicted from the profile's costs
  Nanoseconds planned_decompress_ns = 0;
  std::optional<double> message_bytes;  ///< as measured
  /// The bytes that a rank sends (and receives) in a ring, for each byte of compressed messages and
  /// for each byte of uncompressed gradients.
  double copies = 0;
  double dense_copies = 0;
  std::optional<std::uint64_t> nans;  ///< elements, of all ranks and iterations
  std::optional<std::uint64_t> infinities;
  std::optional<CompressionError> error;  ///< nothing for majority-vote compressors
  /// Only the hierarchical exchange of int8 and int4 has these. They are the uncompressed bytes
  /// that a rank sends within its host, on average, and the bytes that a host sends to other hosts
  /// for each byte of messages.
  double uncompressed_sent_bytes = 0;
  std::optional<double> host_copies{};
  bool simulated = false;  ///< The timed steps waited for the planned times, and ran no kernel.

  /// Returns all that a rank sends for messages of this size.
  [[nodiscard]] double sent_bytes(double messages) const {
    return copies * messages + uncompressed_sent_bytes;
  }
};

/// Another plan that a strategy makes within the uncertainty of the calibrated costs.
struct OtherPlan {
  std::string costs;  ///< "low" or "high" for the ends of the intervals, "link" for nominal costs
  std::vector<std::size_t> ends;
  Nanoseconds predicted_ns = 0;  ///< with the calibrated costs, like the case's own prediction
};

/// The bytes that a rank of a simulated case holds at the peak of its step.
struct PeakMemory {
  double state = 0;  ///< the fp32 weights, Adam's moments, and gradients that are sharded
  double gathered_parameters = 0;  ///< or the copies that autocast makes
  double unsharded_gradients = 0;  ///< with the buffers in which they are sent
  double activations = 0;
  double logits = 0;
  bool lower_bound = false;          ///< whether the activations are unknown
  std::optional<Bytes> available{};  ///< the GPU's memory, if it is known
  [[nodiscard]] double needed() const {
    return state + gathered_parameters + unsharded_gradients + activations + logits;
  }
  [[nodiscard]] bool exceeds_gpu() const {
    return available && needed() > static_cast<double>(*available);
  }
};

/// The predicted steps of one plan, if communication slows compute down and if it does not.
struct StepPair {
  Nanoseconds predicted_ns = 0;
  Nanoseconds without_slowdown_ns = 0;
};

/// DDP's default buckets with PyTorch's hook for 16-bit gradients.
struct HookStep {
  std::string compressor;  ///< "bf16" or "fp16"
  StepPair steps{};
  /// Those of DDP's default without any compressor, if the case has one. Older results lack them.
  std::optional<StepPair> uncompressed{};
};

/// What the description of a simulated job leaves open.
struct Assumptions {
  std::vector<std::string> values{};   ///< flags or keys with their values, in backticks
  std::vector<std::string> remarks{};  ///< whole sentences
};

struct CaseRecord {
  std::string workload;
  std::int64_t batch = 0;
  DType grad_dtype = DType::kFloat32;
  std::string times = "given";  ///< modelled | measured | given: what the layer times are
  std::string times_from;       ///< the source of the layer times
  std::string strategy;
  Options options;
  std::string compressor = "none";  ///< its label: id and the options that are not the defaults
  int ranks = 1;
  std::vector<std::string> hosts;  ///< host names by rank; empty in a simulation
  std::string communicator;        ///< a description for display; "" in a simulation
  std::string cluster;             ///< the simulated cluster's id; "" for a run
  std::string accelerator;  ///< whose layer times these are; "" where no accelerator was modeled
  double gbps = 0;          ///< simulated: bandwidth of the cluster's network; 0 where unknown
  /// Simulated: the accelerator for which the compressor's costs were modeled; "" for given ones.
  std::string compression_modelled_on;
  CaseStatus status = CaseStatus::kSkipped;
  std::string reason;                  ///< why not ok; "" when ok
  std::optional<Obstacle> obstacle{};  ///< the parts of `reason`, if it has any; not stored
  bool verified = false;
  MergePlan plan;
  /// The stored `sends` of a case that was read back, whose `plan` has only bucket boundaries.
  JsonMember stored_sends;
  std::optional<OtherPlan> other_plan;
  std::optional<PeakMemory> memory;  ///< of a simulated case; a lower bound only if it is too much
  std::map<Collective, Traffic> traffic;  ///< only for a plan with a Sharding
  std::string plan_hash;                  ///< 16 hex digits
  std::string profile;                    ///< key of Result::profiles
  std::vector<Nanoseconds> samples_ns;    ///< per iteration the maximum over ranks
  std::vector<std::size_t> rounds{};      ///< the number of samples in each; empty if unknown
  std::vector<Nanoseconds> warmup_ns;
  std::optional<Summary> summary;
  std::size_t block = 1;  ///< The samples in a block of the summary's bootstrap. It is not written.
  std::string stopped;    ///< "target", "max", "budget", "signal"
  std::optional<Nanoseconds> predicted_ns;
  std::optional<Nanoseconds> optimal_ns;  ///< the performance model's optimum
  bool within_optimal = true;             ///< `optimal_ns` is a lower bound for this strategy.
  std::vector<Probe> probes;              ///< the candidate plans that a search timed
  std::optional<Nanoseconds> compute_alone_ns;  ///< measured without communication
  /// The compute slowdown from overlap. It is null with simulated compute.
  std::optional<Nanoseconds> tax_ns;
  /// On GPUs, the longest time that a rank's host thread needs to enqueue a step.
  std::optional<Nanoseconds> enqueue_ns;
  std::optional<Breakdown> breakdown;
  std::optional<LaunchTimes> launches;  ///< only with CUDA graphs
  std::optional<Account> account;       ///< only with CUPTI's records
  std::optional<GpuCompute> compute{};  ///< only with real GEMMs on GPUs
  GpuClocks clocks{};                   ///< of all ranks, during its measured blocks
  std::optional<LinkRecord> link;
  std::optional<CompressionRecord> compression;  ///< nothing without compression
  std::vector<MeasuredSpan> spans;  ///< of one iteration, rank 0 (all ranks in trace.json)
  Timeline predicted;
  std::optional<Arrivals> arrivals;  ///< where several ranks recorded spans
  std::vector<LinkRate> neighbours;  ///< the links between the hosts of neighbours in the ring
  std::vector<Finding> findings;     ///< slow links and stragglers of its whole case set
  std::vector<std::string> flags;    ///< see docs/reference/formats.md
  /// In an NCCL sweep, this is kUnswept or the changed settings. Otherwise it is "".
  std::string sweep;
  std::string not_used;  ///< a setting that had no effect, and why; else ""
  JsonMember diagnosis;  ///< why communication is exposed; null until it is diagnosed
  /// The buckets of the profile's optimum where they are known, so that the diagnosis need not
  /// search again. They are not written.
  std::vector<std::size_t> optimal_ends;
  /// How int8 or int4 exchanged their blocks: "flat" or "hierarchical". Otherwise it is "".
  std::string topology{};
  bool one_node = false;  ///< Simulated: all ranks share a node, so `gbps` has no effect.
  std::optional<double> latency_us{};  ///< Simulated: of one message on that network.
  /// By one rank in a step. A measured case with a compressor has that count in `compression`.
  std::optional<double> sent_bytes{};
  /// Simulated: what compression and decompression take of the compute stream in a step.
  std::optional<Nanoseconds> compression_ns{};
  std::optional<Nanoseconds> bound_ns{};  ///< That is iteration_bound().
  PlanNeeds needs = PlanNeeds::kDdp;
  Options tuned{};  ///< the values that were chosen for its options with the word "tuned"

  /// The options that the config names for this case, which identify it in a history. Older
  /// results lack them.
  std::optional<Options> named_options{};
  /// The sum of a step's collectives, without the time that a rank waits for another.
  std::optional<Nanoseconds> collectives_ns{};
  std::optional<Nanoseconds> slowed_by_ns{};  ///< the part of it that a slowed real link waited

  std::optional<double> comm_ratio{};                  ///< what the job had
  std::optional<Nanoseconds> collective_latency_ns{};  ///< by its profile, with any waits
  std::optional<RatioFit> ratio_fit{};                 ///< only if the config asks for a ratio

  std::optional<DType> gathered_dtype{};  ///< of its plan; older results lack it
  /// Only the ranking of a cluster has these. The first is the step of its plan if communication
  /// does not slow compute. The others belong to DDP's default.
  std::optional<Nanoseconds> without_slowdown_ns{};
  std::optional<HookStep> with_hook{};
  std::optional<Assumptions> assumed{};

  /// Where Result::earlier has the case, if a resumed run kept it.
  std::optional<std::size_t> earlier_index{};

  CommunicationStream stream = CommunicationStream::kCommon;

  /// Returns what tells the workloads of one result apart.
  using WorkloadKey = std::tuple<std::string, std::int64_t, std::optional<double>, std::string>;
  [[nodiscard]] WorkloadKey workload_key() const {
    return {workload, batch, requested_ratio(ratio_fit), counted_compressor(ratio_fit)};
  }
  void set_ratio(const RatioTerms& terms) {
    comm_ratio = terms.is_extrapolated ? std::nullopt : terms.ratio();
    if (comm_ratio) collective_latency_ns = terms.latency_ns;
  }

  /// Sets `plan` and what follows from it, which stays when a compact result drops the plan.
  /// `grad_dtype` must be set before.
  void set_plan(MergePlan planned);
};

/// Returns both steps of a case in the ranking of a cluster. Throws if the case was not planned.
[[nodiscard]] inline StepPair steps_of(const CaseRecord& record) {
  return {.predicted_ns = record.predicted_ns.value(),
          .without_slowdown_ns = record.without_slowdown_ns.value()};
}

/// Returns whether the case sums fp32 gradients, but gathers its weights in 16 bits.
[[nodiscard]] inline bool gathers_16_bit_weights(const CaseRecord& record) {
  return size_of(record.gathered_dtype.value_or(record.grad_dtype)) < size_of(record.grad_dtype);
}

/// Returns whether `bound_ns` holds for the case's own plan.
[[nodiscard]] inline bool is_bounded(const CaseRecord& record) {
  return record.bound_ns && record.predicted_ns && !record.gathered_dtype;
}

/// Returns whether the case ran with NCCL settings other than the config's own.
[[nodiscard]] inline bool is_swept(const CaseRecord& record) {
  return !record.sweep.empty() && record.sweep != kUnswept;
}

struct Result {
  std::string name;
  bool simulated = false;
  JsonMember environment;  ///< the software and hardware of the run
  JsonMember config;       ///< the parsed config, including defaults
  std::string started;     ///< UTC, ISO 8601
  std::string run_id;      ///< random, and kept by --resume; "" in a simulation
  std::uint64_t seed = 0;
  bool complete = false;  ///< all cases that were asked for are here
  std::map<std::string, Profile> profiles;
  std::vector<Calibration> calibrations;
  std::vector<CaseRecord> cases;
  std::vector<std::string> order;  ///< the recorded random order in which blocks ran
  JsonMember setup;  ///< what a resumed run must have in common with this one; else null
  /// This is null unless the run was resumed. It then holds started, environment, resumed,
  /// profiles, calibrations and cases from the earlier file. Those cases are also in
  /// `cases`, but they are written from this JSON.
  JsonMember earlier;
  /// The batches that were searched, also of jobs without cases. Only an unfinished result stores
  /// them.
  JsonMember fitted_jobs;
  StrategyVerdict verdict;  ///< on all of `cases`
  JsonMember conclusion;    ///< which strategies won the finished case sets; null in a simulation
  JsonMember advice;        ///< which setting to train with; null until the run has ended
};

/// Returns whether the layers ran as real GEMMs, instead of waiting for their times.
[[nodiscard]] bool has_real_compute(const Result& result);
[[nodiscard]] DeviceKind device_of(const Result& result);

/// These convert to JSON. NaN and infinity become null.
[[nodiscard]] nlohmann::json to_json(const Calibration& calibration);
[[nodiscard]] nlohmann::json to_json(const RatioFit& fit);  ///< as keys of a case's `workload`
[[nodiscard]] nlohmann::json to_json(const PeakMemory& memory);
[[nodiscard]] nlohmann::json to_json(const std::map<Collective, Traffic>& traffic);
[[nodiscard]] nlohmann::json to_json(const Result& result);
[[nodiscard]] nlohmann::json predicted_json(const Timeline& timeline);  ///< as `predicted_spans`
/// Writes a file atomically, with a temporary file in the same directory, fsync and rename. It
/// follows a symbolic link, and writes directly to devices and pipes. Throws BackendError with the
/// path, for example if the directory is read-only or the disk is full.
void write_file(const std::filesystem::path& file, const std::string& content);
void write_result(const std::filesystem::path& file, const Result& result);

}  // namespace mergewise
