// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/session/calibration_session.hpp"

#include "bench/core/standard_output.hpp"
#include "bench/core/text.hpp"
#include "bench/distributed/control/placement.hpp"
#include "bench/loaders/compressor_choice.hpp"
#include "bench/loaders/workload_profile.hpp"
#include "bench/measure/calibration/calibration_fit.hpp"
#include "bench/measure/calibration/rank_group.hpp"
#include "bench/measure/calibration/rank_group_calibrator.hpp"
#include "bench/measure/cluster_check/rank_facts.hpp"
#include "bench/measure/run/stop_signals.hpp"
#include "bench/measure/session/calibration_screen.hpp"
#include "bench/measure/session/cluster_calibration.hpp"
#include "bench/measure/session/shutdown.hpp"
#include "bench/measure/terminal/progress.hpp"
#include "bench/result/result_directory.hpp"
#include "bench/result/untimed.hpp"
#include "bench/result/utc_now.hpp"
#include "bench/runtime/backend/gpu_variables.hpp"
#include "bench/runtime/backend/machines.hpp"
#include "bench/runtime/backend/workload_compute.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "kernels/compute/background_load.hpp"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <utility>

namespace mergewise {
namespace {

constexpr int kMaxPasses = 5;
// These are fractions of the budget. Compressors and collectives share the rest.
constexpr double kLayersPart = 0.2;
constexpr double kCopiesPart = 0.05;
constexpr double kOverlapPart = 0.25;
constexpr double kFirstHostsPart = 0.2;

// Returns whether any cost that plans need was measured. A single rank needs no collective, and
// copies matter only if buckets are copied into a fusion buffer.
bool calibrated(const CalibrationRequest& request, const CalibrationRecord& record) {
  if (record.ranks > 1 || !request.compressors.empty()) return !record.calibrations.empty();
  return !request.copies_in_profile || record.copies.has_value();
}

std::string seconds(Nanoseconds time) { return fmt::format("{:.3g} s", time / 1e9); }

// Returns the requested collectives, and both rounds if a compressor's costs consist of them.
std::vector<Collective> collectives_to_measure(const CalibrationRequest& request,
                                               const RankGroup& group) {
  std::vector<Collective> all = request.collectives;
  for (const ChoiceConfig& choice : request.compressors) {
    if (!any_in_two_rounds({choice}) || group.topology(choice).hierarchical()) continue;
    for (const Collective round : {Collective::kAllToAll, Collective::kAllGather}) {
      if (!std::ranges::contains(all, round)) all.push_back(round);
    }
  }
  return all;
}

// Runs one rank's part of a calibration. All ranks must make the same calls.
class CalibrationSession {
 public:
  CalibrationSession(const CalibrationRequest& request, ControlPlane& control, Backend& backend);

  // Returns why a compressor cannot run on these ranks, or "" after it has connected them.
  [[nodiscard]] std::string connect(NetworkOptions network);
  // Returns false if a stop was requested. The finished measurements are then in the record.
  [[nodiscard]] bool measure();
  // On rank 0, writes the record and, if there is one, the profile.
  void write(bool complete);
  [[nodiscard]] const CalibrationRecord& record() const { return record_; }

 private:
  void make_load();
  [[nodiscard]] bool find_layer_times();
  [[nodiscard]] int measure_layer_times(Workload& workload);
  [[nodiscard]] bool measure_copies();
  [[nodiscard]] bool measure_compressors(double parts);
  [[nodiscard]] bool measure_collective(Collective collective, Nanoseconds budget);
  [[nodiscard]] bool measure_first_hosts(const std::vector<Collective>& collectives);
  [[nodiscard]] bool measure_overlap();
  void keep_calibrations();
  [[nodiscard]] RankGroupCalibrator calibrator();
  void note_left_out(const std::string& what, const MeasuredCosts& measured);
  void announce(const std::string& phase);
  [[nodiscard]] bool stopped();
  [[nodiscard]] Nanoseconds left() const {
    return std::max(request_.budget_ns - static_cast<double>(now() - started_), 1e6);
  }

  const CalibrationRequest& request_;
  ControlPlane& control_;
  Backend& backend_;
  Progress progress_;
  Stamp started_;
  std::unique_ptr<Compute> load_;  // null unless beside_compute is measured
  RankGroup group_;
  std::unique_ptr<ClusterCalibration> cluster_;  // once the ranks are connected
  std::optional<Workload> workload_;             // once its times are known
  CostModel copies_;
  CalibrationRecord record_;
  bool has_kept_older_files_ = false;
};

CalibrationSession::CalibrationSession(const CalibrationRequest& request, ControlPlane& control,
                                       Backend& backend)
    : request_(request),
      control_(control),
      backend_(backend),
      progress_(control.rank() == 0),
      started_(now()) {
  record_.name = request.workload ? request.workload->name : "collectives";
  record_.started = utc_now();
  *record_.environment = environment_of(backend);
  record_.ranks = control.size();
  record_.seed = request.seed;
  record_.budget_ns = request.budget_ns;
  record_.largest = request.largest;
  record_.device = backend.device().description();
  record_.link = request.link;
  record_.grad_dtype = group_.grad_dtype = request.grad_dtype;
}

std::string CalibrationSession::connect(NetworkOptions network) {
  group_.places = PlacedRanks(control_, Placement::kPacked).chosen_places();
  // An emulated link knows no hosts, so the exchange of int8 and int4 is flat on it.
  if (request_.link) std::ranges::fill(group_.places, "");
  std::string rejection = unsupported_topology(request_.compressors, group_.places);
  if (!rejection.empty()) return rejection;
  network.all_pairs = any_in_two_rounds(request_.compressors) ||
                      std::ranges::contains(request_.collectives, Collective::kAllToAll);
  announce(fmt::format("connecting {}", counted(control_.size(), "rank")));
  group_.ranks = control_.size();
  record_.hosts = control_.hosts();
  std::optional<HeldNetwork> held;
  if (request_.link)
    held = held_network({.ranks = group_.ranks, .held = HeldCosts{.link = *request_.link}});
  group_.connection = backend_.connect(control_, group_.ranks, network, held);
  record_.communicator = group_.communicator()->description();
  *record_.environment = environment_of(backend_);  // NCCL has chosen its network by now.
  record_.link_gbps = group_.connection.gbps;
  record_.untimed = why_untimed(group_.connection.flags);
  if (record_.untimed) record_.notes.push_back(*record_.untimed);
  HostList hosts = list_hosts(control_, group_.ranks);
  record_.neighbours = survey_neighbours(control_, backend_, network, hosts, group_.connection,
                                         request_.budget_ns, stop_requested);
  cluster_ = std::make_unique<ClusterCalibration>(request_, control_, network, std::move(hosts));
  return "";
}

bool CalibrationSession::measure() {
  const std::vector<Collective> collectives = collectives_to_measure(request_, group_);
  auto ahead = static_cast<double>(collectives.size());
  const auto compressors = static_cast<double>(request_.compressors.size());
  if (!find_layer_times() || !measure_copies() || !measure_compressors(ahead + compressors)) {
    return false;
  }
  if (control_.size() == 1) {
    record_.notes.emplace_back("a single rank communicates nothing: start more with --ranks");
    return true;
  }
  if (!measure_first_hosts(collectives)) return false;
  const auto& variants = request_.variants;
  if (std::ranges::contains(variants, CostVariant::kBesideCompute)) {
    make_load();
  }
  const Nanoseconds reserved = request_.measure_layers ? kOverlapPart * left() : 0.02 * left();
  for (const Collective collective : collectives) {
    if (!measure_collective(collective, std::max(left() - reserved, 1e6) / ahead)) return false;
    ahead -= 1;
    write(false);
  }
  return measure_overlap();
}

bool CalibrationSession::measure_first_hosts(const std::vector<Collective>& collectives) {
  control_.set_phase("calibrating the first hosts");
  const auto show = [this](const std::string& where, const std::string& detail) {
    progress_.show(where + " on the first hosts", detail, left());
  };
  return cluster_->measure_first_hosts(
      backend_, record_, collectives, kFirstHostsPart * left(),
      ThoroughCalibration{{CostVariant::kBackToBack}, nullptr, show});
}

bool CalibrationSession::measure_overlap() {
  if (!workload_ || record_.untimed || !group_.costs.all_reduce) return true;
  announce(fmt::format("calibrating the cost of overlap on {}", counted(control_.size(), "rank")));
  const bool real = request_.measure_layers;
  const Workload workload = real ? *workload_ : overhead_probe(request_.grad_dtype);
  std::vector<Bytes> bytes;
  for (const WorkloadTensor& tensor : workload.tensors) bytes.push_back(tensor.bytes);
  const auto compute = make_compute(backend_, workload, !real);
  Replayer replayer(backend_.device(), *group_.communicator(), *compute, bytes, Buffers::kSlice, {},
                    make_iteration(workload, !real, 1), {}, workload.grad_dtype);
  replayer.set_host(make_host(backend_, workload, request_.compute));
  replayer.set_forward_time(workload.forward_ns);
  Lockstep ranks(control_, &replayer, {.finish_by = now() + static_cast<Stamp>(left())},
                 stop_requested);
  const TimeModel model(make_profile(workload, control_.size(), group_.costs));
  record_.overlap = measure_overlap_costs(
      ranks, model, probed_layers(real, is_gpu(request_.device), control_.size()),
      real ? OverlapRounds{.of_short_steps = 15, .of_long_steps = 15} : OverlapRounds());
  if (!record_.overlap && !ranks.interrupted()) {
    record_.notes.push_back(
        fmt::format("the cost of overlap: the budget of {} had no time to measure it",
                    seconds(request_.budget_ns)));
  }
  return !ranks.interrupted();
}

void CalibrationSession::make_load() {
  const BackgroundLoad work = load_for(backend_, group_.connection);
  load_ = backend_.make_real_compute(work.layers, work.backward_layers);
  record_.load = work.description;
  if (const int threads = backend_.compute_threads(); threads > 0) {
    record_.load += ", " + counted(threads, "thread");
  }
  if (request_.workload && !request_.measure_layers) {
    record_.notes.push_back(fmt::format(
        "these layer times are replayed as simulated compute, which causes no load, but "
        "beside_compute was measured overlapped with real GEMMs ({})",
        record_.load));
  }
}

bool CalibrationSession::find_layer_times() {
  if (!request_.workload) return true;
  Workload workload = *request_.workload;
  int passes = 0;
  if (request_.measure_layers) {
    passes = measure_layer_times(workload);
    if (stopped()) return false;
    if (is_gpu(request_.device))
      workload.times_from += fmt::format(" in {}", name_of(request_.compute.precision));
    if (request_.compute.is_paced()) workload.times_from += ", at the pace of eager PyTorch";
  }
  record_.layers = LayerRecord{name_of(workload.times), workload.times_from, workload.forward_ns,
                               workload.backward_ns(), passes};
  for (const WorkloadTensor& tensor : workload.tensors) record_.gradients += tensor.bytes;
  workload_ = std::move(workload);
  return true;
}

// Returns the number of passes that the times are based on. A first pass shows how long one takes,
// and then as many run as the budget allows.
int CalibrationSession::measure_layer_times(Workload& workload) {
  announce(fmt::format("{}: measuring its layers on {}", workload.name,
                       counted(control_.size(), "rank")));
  std::vector<Bytes> bytes;
  Bytes gradients = 0;
  for (const WorkloadTensor& tensor : workload.tensors) {
    bytes.push_back(tensor.bytes);
    gradients += tensor.bytes;
  }
  backend_.check_memory(workload.layers, gradients, control_.single_host() ? control_.size() : 1);
  control_.barrier();  // All ranks check the free memory before any of them allocates.
  const auto compute = make_compute(backend_, workload, false);
  const GpuCompute ran =
      gather_compute(control_, compute.get(), name_of(request_.compute.precision));
  if (ran.gemm_convolutions > 0) record_.notes.push_back(compute_text(ran));
  Replayer replayer(backend_.device(), *group_.communicator(), *compute, bytes, Buffers::kSlice, {},
                    make_iteration(workload, false, 1), {}, workload.grad_dtype);
  replayer.set_host(make_host(backend_, workload, request_.compute));
  use_measured_times(workload, measure_layers(control_, &replayer, 1));
  workload.measured_on_cpu = !is_gpu(request_.device);
  const Nanoseconds pass = workload.forward_ns + workload.backward_ns();
  const Nanoseconds budget = request_.budget_ns * kLayersPart - 2 * pass;
  const int passes = static_cast<int>(std::clamp(budget / pass - 1, 0.0, double{kMaxPasses}));
  if (passes < 2) {
    record_.notes.push_back(fmt::format(
        "a pass of {} takes {} here, so its layer times are those of a single one: give more "
        "time with --budget or a smaller --batch",
        workload.name, human_time(pass)));
    return 1;
  }
  use_measured_times(workload, measure_layers(control_, &replayer, passes));
  return passes;
}

bool CalibrationSession::measure_copies() {
  announce(fmt::format("measuring copies on {}", counted(control_.size(), "rank")));
  const MeasuredCosts measured =
      calibrator().measure_copies(request_.largest, request_.budget_ns * kCopiesPart);
  note_left_out("copies", measured);
  if (!measured.variants.front().points.empty()) {
    auto [copies, cost] = describe_local("copy", measured.variants.front());
    copies.profile = record_.name;
    record_.copies = std::move(copies);
    copies_ = std::move(cost);
  }
  return !measured.stopped;
}

// The remaining budget is split evenly into `parts`, of which each compressor gets one.
bool CalibrationSession::measure_compressors(double parts) {
  for (const ChoiceConfig& choice : request_.compressors) {
    const std::string label = label_of(choice);
    announce(fmt::format("calibrating {} on {}", label, counted(control_.size(), "rank")));
    const CompressorCosts measured = calibrator().measure(choice, request_.largest, left() / parts);
    keep_calibrations();
    for (const auto& [key, part] : measured.parts()) {
      note_left_out(fmt::format("{} {}", key, label), *part);
    }
    if (measured.stopped()) return false;
    parts -= 1;
    write(false);
  }
  return true;
}

void CalibrationSession::keep_calibrations() {
  record_.calibrations = group_.calibrations;
  for (Calibration& calibration : record_.calibrations) calibration.profile = record_.name;
}

bool CalibrationSession::measure_collective(Collective collective, Nanoseconds budget) {
  const std::string name = name_of(collective);
  announce(fmt::format("calibrating {} on {}", name, counted(control_.size(), "rank")));
  const Bytes largest = request_.largest / buffer_factor(collective, control_.size());
  const MeasuredCosts measured = calibrator().measure(collective, largest, budget);
  keep_calibrations();
  note_left_out(name, measured);
  return !measured.stopped;
}

RankGroupCalibrator CalibrationSession::calibrator() {
  const auto show = [this](const std::string& where, const std::string& detail) {
    progress_.show(where, detail, left());
  };
  return {group_,
          control_,
          backend_,
          request_.seed,
          ThoroughCalibration{request_.variants, load_.get(), show},
          stop_requested};
}

void CalibrationSession::note_left_out(const std::string& what, const MeasuredCosts& measured) {
  for (const MeasuredVariant& variant : measured.variants) {
    if (!variant.left_out.empty()) {
      record_.notes.push_back(fmt::format(
          "{} {}: sizes from {} to {} were left out, the budget of {} has no time for them: give "
          "more with --budget",
          what, name_of(variant.variant), human_bytes(variant.left_out.front()),
          human_bytes(variant.left_out.back()), seconds(request_.budget_ns)));
    } else if (variant.points.empty() && !measured.stopped) {
      record_.notes.push_back(fmt::format("{} {}: the budget of {} had no time to measure it", what,
                                          name_of(variant.variant), seconds(request_.budget_ns)));
    }
  }
}

void CalibrationSession::announce(const std::string& phase) {
  control_.set_phase(phase);
  progress_.show(phase, "", left());
}

bool CalibrationSession::stopped() {
  const std::vector<char> mine{static_cast<char>(stop_requested() ? 1 : 0)};
  const auto all = control_.all_gather(to_bytes(mine));
  return std::ranges::any_of(
      all, [](const std::string& rank) { return from_bytes<char>(rank)[0] != 0; });
}

void CalibrationSession::write(bool complete) {
  record_.complete = complete;
  if (control_.rank() != 0) return;
  if (!has_kept_older_files_) back_up_with_timestamp({request_.out, record_file(request_.out)});
  has_kept_older_files_ = true;
  if (workload_ && !record_.untimed && calibrated(request_, record_)) {
    Profile profile = make_profile(*workload_, control_.size(), group_.costs);
    profile.batch = workload_->batch;
    profile.has_idle_costs = request_.measure_layers;
    if (record_.overlap) {
      profile.slowdown = record_.overlap->slowdown;
      profile.bucket_overhead_ns = record_.overlap->bucket_overhead_ns;
      if (request_.measure_layers && is_gpu(request_.device))
        profile.queueing_ns = job_queueing(*record_.overlap, profile);
    }
    if (request_.copies_in_profile) profile.pack = profile.unpack = copies_;
    for (const ChoiceConfig& choice : request_.compressors) {
      const auto found = group_.compressors.find(label_of(choice));
      if (found != group_.compressors.end()) profile.compressors[choice.id] = found->second;
    }
    write_file(request_.out, to_json(profile).dump(2) + "\n");
    record_.profile = request_.out.string();
  }
  if (complete && calibrated(request_, record_)) cluster_->write(record_);
  keep_foreign_file(record_file(request_.out));
  write_file(record_file(request_.out), to_json(record_).dump(2) + "\n");
  progress_.erase_line();
}

}  // namespace

std::filesystem::path record_file(const std::filesystem::path& profile) {
  std::filesystem::path file = profile;
  return file.replace_filename(profile.stem().string() + ".calibration.json");
}

std::filesystem::path cluster_file(const std::filesystem::path& profile) {
  std::filesystem::path file = profile;
  return file.replace_filename(profile.stem().string() + ".cluster.yaml");
}

ExitCode run_calibration(const CalibrationRequest& request, const RankIdentity& identity,
                         const Rendezvous& rendezvous, const NetworkOptions& network,
                         bool local_launch) {
  const auto backend = make_backend(request.device, identity, {.compute = request.compute});
  if (identity.rank == 0) std::fputs(variable_warnings(request.device).c_str(), stderr);
  ShutdownHandler shutdown(identity.rank, local_launch);
  const auto control = ControlPlane::connect(
      identity, rendezvous, network, [&](const RankFailure& failure) { shutdown.fail(failure); });
  shutdown.remove_rendezvous_dir(rendezvous);
  backend->on_prepared_layer([&control] { control->note_progress(); });
  CalibrationRecord record;
  bool finished = false;
  std::string rejection;
  try {
    // The session must be destroyed before the control plane disconnects.
    CalibrationSession session(request, *control, *backend);
    rejection = session.connect(network);
    if (rejection.empty()) {
      finished = session.measure();
      session.write(finished);
    }
    record = session.record();
  } catch (const std::exception& error) {
    shutdown.fail(control->report_failure(error.what()));
  }
  if (!rejection.empty()) {
    if (identity.rank == 0 || !local_launch) throw InputError(rejection);
    return ExitCode::kBadInput;
  }
  if (identity.rank != 0) return finished ? ExitCode::kOk : ExitCode::kRunFailed;
  if (!finished) {
    fmt::print(stderr, "mergewise: stopped by a signal; what was measured is in {}\n",
               record_file(request.out).string());
    return ExitCode::kRunFailed;
  }
  if (!calibrated(request, record)) {
    throw BackendError(
        fmt::format("nothing was calibrated: the budget of {} has no time for even the smallest "
                    "size, so no profile was written: give more with --budget",
                    seconds(request.budget_ns)));
  }
  if (request.format == "json") {
    fmt::print(standard_output(), "{}\n", to_json(record).dump(2));
  } else {
    fmt::print("{}", calibration_screen(request, record));
  }
  return ExitCode::kOk;
}

}  // namespace mergewise
