// SPDX-License-Identifier: Apache-2.0
// Defines the record of a case, in the parts that a run or a simulation makes one after another.
// A result stores every member, unless its comment says otherwise.
#pragma once

#include "bench/config/json_member.hpp"
#include "bench/core/communication_stream.hpp"
#include "bench/core/obstacle.hpp"
#include "bench/core/options.hpp"
#include "bench/core/units.hpp"
#include "bench/plan/comm_ratio.hpp"
#include "bench/plan/fsdp_schedule.hpp"
#include "bench/plan/job_key.hpp"
#include "bench/plan/measurement.hpp"
#include "bench/plan/merge_plan.hpp"
#include "bench/plan/speed_response.hpp"
#include "bench/plan/timeline.hpp"
#include "bench/result/case_row.hpp"
#include "bench/result/flags.hpp"
#include "bench/result/gpu_records.hpp"
#include "bench/result/host_records.hpp"
#include "bench/stats/summary.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace mergewise {

/// The `cluster` of a simulated case that predicts a run on the config's link.
inline constexpr const char* kLinkOfARun = "emulated link";
/// In an NCCL sweep, this labels the cases that use the config's own `nccl` settings.
inline constexpr const char* kUnswept = "unchanged";

/// What the emulated link did in a case.
struct LinkRecord {
  double a_us = 0;  ///< On a named network, these two describe its all-reduce among `ranks`.
  double gbps = 0;
  int ranks = 1;  ///< those of the job
  std::int64_t collectives = 0;
  std::int64_t overran = 0;
  /// At most this much of the median step is due to collectives that ended late.
  std::optional<Nanoseconds> overrun_ns{};
  int blocks = 0;  ///< the SMs that a collective holds where a single GPU emulates it; otherwise 0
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
  /// What a rank sends, and also receives, for the measured messages, for the planned ones, and
  /// without compression.
  std::optional<double> sent_bytes;
  double planned_sent_bytes = 0;
  double dense_sent_bytes = 0;
  /// What a host sends to other hosts. Only the hierarchical exchange of int8 and int4 has it.
  std::optional<double> host_sent_bytes{};
  std::optional<std::uint64_t> nans;  ///< elements, of all ranks and iterations
  std::optional<std::uint64_t> infinities;
  std::optional<CompressionError> error;  ///< nothing for majority-vote compressors
  bool simulated = false;  ///< The timed steps waited for the planned times, and ran no kernel.
};

/// Another plan that a strategy makes within the uncertainty of the calibrated costs.
struct OtherPlan {
  std::string costs;  ///< "low" or "high" for the ends of the intervals; "link" before method 16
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

/// One model on one set of ranks.
struct JobRecord {
  std::string model{};
  std::int64_t batch = 0;
  DType grad_dtype = DType::kFloat32;
  std::string times = "given";          ///< modelled | measured | given: what the layer times are
  std::string times_from{};             ///< the source of the layer times
  std::optional<RatioFit> ratio_fit{};  ///< only if the config asks for a ratio
  int ranks = 1;
  int running_ranks = 0;      ///< the processes that ran, and stood for `ranks`; 0 in a simulation
  int accumulation = 0;       ///< the micro-batches of a step; 0 if an older result does not tell
  std::string accelerator{};  ///< Simulated: whose layer times these are, if they were modeled.
  /// A simulated job has the members below, and so does a measured one on a named network.
  std::string cluster{};               ///< its id
  double gbps = 0;                     ///< of the cluster's network; 0 where unknown
  std::optional<double> latency_us{};  ///< of one message on that network
  bool one_node = false;               ///< All ranks share a node, so `gbps` has no effect.
  std::vector<int> measured_ranks{};   ///< on which the cluster's times were measured
  double network_noise = 0;            ///< that of the cluster
};

/// A job with one compressor. Its cases share a profile, and are measured interleaved.
struct SetRecord {
  std::string compressor = "none";     ///< its label: id and the options that are not the defaults
  std::string profile{};               ///< key of Result::profiles
  std::optional<double> comm_ratio{};  ///< what the job had
  std::optional<Nanoseconds> collective_latency_ns{};  ///< by its profile, with any waits
  std::optional<Nanoseconds> overlapped_latency_ns{};  ///< the same beside layers, if it is longer
  /// How int8 or int4 exchanged their blocks: "flat" or "hierarchical". Otherwise it is "".
  std::string topology{};
  /// Simulated: the accelerator for which the compressor's costs were modeled; "" for given ones.
  std::string compression_modelled_on{};
  std::vector<std::string> hosts{};     ///< host names by rank; empty in a simulation
  std::optional<GpuCompute> compute{};  ///< only with real GEMMs on GPUs
  std::vector<LinkRate> neighbours{};   ///< the links between the hosts of neighbours in the ring
  std::vector<Finding> findings{};      ///< slow links and stragglers

  void set_ratio(const RatioTerms& terms);
};

/// What tells a case from the others of its set.
struct CaseChoice {
  std::string strategy{};
  Options options{};
  /// The options that the config names for this case, which identify it in a history. Older
  /// results lack them.
  std::optional<Options> named_options{};
  /// In an NCCL sweep, this is kUnswept or the changed settings. Otherwise it is "".
  std::string sweep{};
  CommunicationStream stream = CommunicationStream::kCommon;
};

struct CaseOutcome {
  CaseStatus status = CaseStatus::kSkipped;
  std::string reason{};                ///< why not ok; "" when ok
  std::optional<Obstacle> obstacle{};  ///< the parts of `reason`, if it has any; not stored
  Flags flags{};
  std::string not_used{};  ///< a setting that had no effect, and why; else ""
};

/// A plan and what follows from it, which stays when a large simulation drops the plan itself.
struct PlanRecord {
  MergePlan plan{};
  std::string hash{};  ///< 16 hex digits
  PlanNeeds needs = PlanNeeds::kDdp;
  std::optional<DType> gathered_dtype{};
  Options tuned{};  ///< the values that were chosen for its options with the word "tuned"
  /// By one rank in a step. A measured case with a compressor has that in Timing::compression.
  std::optional<double> sent_bytes{};
  std::map<Collective, Traffic> traffic{};  ///< only for a plan with a Sharding
  std::vector<Probe> probes{};              ///< the candidate plans that a search timed
  std::optional<OtherPlan> other_plan{};
};

/// The sums of a predicted step, as Timeline defines them.
struct PredictedParts {
  Nanoseconds busy_ns = 0;
  Nanoseconds exposed_ns = 0;
  Nanoseconds slowdown_ns = 0;
};

/// What the performance model says of a case.
struct Prediction {
  std::optional<Nanoseconds> step_ns{};
  PredictedParts parts{};                   ///< 0 without a step
  std::vector<Span> spans{};                ///< A large simulation drops them.
  std::optional<Nanoseconds> optimal_ns{};  ///< the model's optimum
  /// The buckets of that optimum where they are known, so that the diagnosis need not search
  /// again. They are not stored.
  std::vector<std::size_t> optimal_ends{};
  bool within_optimal = true;             ///< `optimal_ns` is a lower bound for this strategy.
  std::optional<Nanoseconds> bound_ns{};  ///< That is iteration_bound().
  /// Simulated: what compression and decompression take of the compute stream in a step.
  std::optional<Nanoseconds> compression_ns{};
  std::optional<PeakMemory> memory{};  ///< Simulated: a lower bound only if it is too much.
  /// Only the ranking of a cluster has these. The first is the step of its plan if communication
  /// does not slow compute. The others belong to DDP's default.
  std::optional<Nanoseconds> without_slowdown_ns{};
  std::optional<HookStep> with_hook{};
  std::optional<Assumptions> assumed{};
  /// speed_response(), if the samples are corrected to one speed of the machine.
  std::vector<SpeedPoint> steps_by_speed{};

  /// Sets the step, its parts and its spans.
  void set_timeline(Timeline timeline);
};

/// The samples of a case as they would have been at one speed of the machine.
struct CorrectedSteps {
  Nanoseconds compute_ns = 0;  ///< that speed, as the step without communication
  double compute_margin = 0;   ///< half of its 95 % interval, as a logarithm
  std::vector<Nanoseconds> samples_ns{};
  Nanoseconds step_ns = 0;  ///< their trimmed mean
  double margin = 0;        ///< half of its 95 % interval, as a logarithm
  /// The median speed that this launch had, and half of its 95 % interval as a logarithm.
  Nanoseconds launch_compute_ns = 0;
  double launch_margin = 0;
  std::vector<double> hidden_shares{};  ///< empty unless the recorded steps are samples
};

/// The timed steps of a run.
struct Timing {
  bool verified = false;
  std::vector<Nanoseconds> warmup_ns{};
  std::vector<Nanoseconds> samples_ns{};  ///< per iteration the maximum over ranks
  std::vector<std::size_t> rounds{};      ///< the number of samples in each; empty if unknown
  std::size_t block = 1;  ///< The samples in a block of the summary's bootstrap, as in the config.
  std::optional<Summary> summary{};
  /// With real layers: the time of each sample before its last backward pass, if that overlaps with
  /// nothing. The next two have the step of compute alone in each round, and that time of its first
  /// step.
  std::vector<Nanoseconds> forward_samples_ns{};
  std::vector<Nanoseconds> compute_alone_rounds_ns{};
  std::vector<Nanoseconds> compute_alone_forward_ns{};
  std::optional<CorrectedSteps> corrected{};  ///< set by correct_to_one_speed()
  std::string stopped{};                      ///< "target", "max", "budget", "signal"
  std::string communicator{};                 ///< a description for display
  std::optional<LinkRecord> link{};
  std::optional<CompressionRecord> compression{};  ///< nothing without compression
  GpuClocks clocks{};                              ///< of all ranks, during the measured blocks
};

/// Where the time of a run went, by the steps that recorded a timeline.
struct Recording {
  std::vector<MeasuredSpan> spans{};  ///< of one iteration, rank 0 (all ranks in trace.json)
  std::optional<Breakdown> breakdown{};
  bool is_apart = false;               ///< The recorded steps are not the case's own first samples.
  std::optional<Arrivals> arrivals{};  ///< where several ranks recorded spans
  /// The sum of a step's collectives, without the time that a rank waits for another.
  std::optional<Nanoseconds> collectives_ns{};
  std::optional<Nanoseconds> slowed_by_ns{};  ///< the part of it that a slowed real link waited
  /// How much longer real layers take beside communication than alone.
  std::optional<Nanoseconds> compute_slowdown_ns{};
  /// On GPUs, the longest time that a rank's host thread needs to enqueue a step.
  std::optional<Nanoseconds> enqueue_ns{};
  std::optional<LaunchTimes> graph_times{};  ///< only with CUDA graphs
  std::optional<Account> device_records{};   ///< only with CUPTI's records
};

struct CaseRecord {
  JobRecord job{};
  SetRecord set{};
  CaseChoice choice{};
  CaseOutcome outcome{};
  PlanRecord planned{};
  Prediction predicted{};
  Timing timed{};        ///< empty in a simulation
  Recording recorded{};  ///< empty in a simulation
  /// The step without communication. It is measured in a run, and else predicted.
  std::optional<Nanoseconds> compute_alone_ns{};
  JsonMember diagnosis{};  ///< why communication is exposed; null until it is diagnosed

  /// Sets the plan and all that follows from it. The job must be set before.
  void set_plan(MergePlan plan);
};

[[nodiscard]] JobKey key_of(const JobRecord& job);
[[nodiscard]] SetKey set_key_of(const CaseRecord& record);

/// Returns whether the case's collectives were held to a named network, or predicts such a case.
[[nodiscard]] inline bool is_on_named_network(const CaseRecord& record) {
  return record.outcome.flags.has(Flag::kLinkEmulated) && !record.job.cluster.empty();
}

[[nodiscard]] std::size_t count_with(std::span<const CaseRecord> cases, CaseStatus status);

/// Returns the summary that verdicts and tables use. For a corrected case, its `median` and its
/// `interval` are those of the corrected step. Throws if the case has no samples.
[[nodiscard]] Summary stated_summary(const CaseRecord& record);
/// Returns the step without communication at the speed of that summary.
[[nodiscard]] std::optional<Nanoseconds> stated_compute(const CaseRecord& record);
/// Returns what the jobs of one workload have in common on all ranks and networks.
[[nodiscard]] JobKey workload_key_of(const CaseRecord& record);

/// Returns both steps of a case in the ranking of a cluster. Throws if the case was not planned.
[[nodiscard]] inline StepPair steps_of(const CaseRecord& record) {
  return {.predicted_ns = record.predicted.step_ns.value(),
          .without_slowdown_ns = record.predicted.without_slowdown_ns.value()};
}

/// Returns whether the case sums fp32 gradients, but gathers its weights in 16 bits.
[[nodiscard]] inline bool gathers_16_bit_weights(const CaseRecord& record) {
  const DType gradients = record.job.grad_dtype;
  return size_of(record.planned.gathered_dtype.value_or(gradients)) < size_of(gradients);
}

/// Returns whether `bound_ns` holds for the case's own plan.
[[nodiscard]] inline bool is_bounded(const CaseRecord& record) {
  return record.predicted.bound_ns && record.predicted.step_ns && !record.planned.gathered_dtype;
}

/// Returns whether the case ran with NCCL settings other than the config's own.
[[nodiscard]] inline bool is_swept(const CaseRecord& record) {
  return !record.choice.sweep.empty() && record.choice.sweep != kUnswept;
}

}  // namespace mergewise
