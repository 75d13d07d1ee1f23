// SPDX-License-Identifier: Apache-2.0
#include "bench/measure/calibration/calibrator.hpp"

#include "bench/core/error.hpp"
#include "bench/core/median.hpp"
#include "bench/runtime/replay/exchange.hpp"
#include "bench/stats/random.hpp"
#include "bench/stats/summary.hpp"

#include <algorithm>
#include <cmath>
#include <limits>
#include <numeric>
#include <utility>

namespace mergewise::detail {
namespace {

// A back-to-back measurement needs two operations, unless one is so long that its start does not
// matter.
int min_repetitions(CostVariant variant, Nanoseconds operation) {
  constexpr Nanoseconds kLongOperation = 100e6;
  return variant == CostVariant::kIsolated || operation >= kLongOperation ? 1 : 2;
}

// Only this fraction of the budget is scheduled, so that the last measurement ends within it.
constexpr double kUsable = 0.9;
// This fraction of the budget is for trying each size once.
constexpr double kForTrials = 0.5;

// A disturbance only slows an operation down, so it shows as a median above the fastest round. The
// absolute limit spares the small sizes, whose rounds always differ by more than the relative one.
bool is_disturbed(const std::vector<double>& samples) {
  constexpr double kRelative = 0.05;
  constexpr Nanoseconds kAbsolute = 0.5e6;
  if (samples.empty()) return false;
  const Nanoseconds fastest = std::ranges::min(samples);
  return median(samples) - fastest > std::max(kRelative * fastest, kAbsolute);
}

}  // namespace

Calibrator::Calibrator(ControlPlane& control, const CalibrationSettings& settings)
    : control_(control), settings_(settings), started_(now()) {}

Calibrator::Calibrator(ControlPlane& control, const CalibrationSettings& settings, Device& device,
                       Stream& stream, Operation operation)
    : Calibrator(control, settings) {
  stream_ = &stream;
  operation_ = std::move(operation);
  device_ = &device;
  begin_ = device.create_event(EventUse::kTime);
  end_ = device.create_event(EventUse::kTime);
  const auto& variants = settings.variants;
  if (std::ranges::contains(variants, CostVariant::kBesideCompute)) {
    MERGEWISE_CHECK(settings.load != nullptr, "there is a load to overlap with");
    load_ = std::make_unique<ComputeLoad>(device, *settings.load);
  }
}

MeasuredCosts Calibrator::run() {
  budget_ = from_rank0(control_, settings_.budget_ns);
  try_sizes();
  if (!stopped_ && !out_of_time_) set_repetitions();
  for (int round = 0; round < settings_.rounds && !stopped_ && !out_of_time_; ++round) {
    measure_round(round);
  }
  if (settings_.extra_rounds > 0 && !stopped_ && !out_of_time_) repeat_disturbed_cells();
  return result();
}

// Tries each size once in ascending order, as far as each variant's share of the budget allows.
void Calibrator::try_sizes() {
  trials_.resize(settings_.variants.size());
  for (std::size_t i = 0; i < settings_.sizes.size() && !stopped_; ++i) {
    if (i > 0 && budget_ > 0) leave_out_from(i);
    const auto is_active = [](const Trials& trials) { return trials.left_out.empty(); };
    if (std::ranges::none_of(trials_, is_active)) return;
    const Bytes bytes = settings_.sizes[i];
    observe(bytes, settings_.variants.front(), -1);
    const Nanoseconds first = warm_up(i);
    for (std::size_t variant = 0; variant < trials_.size() && !stopped_; ++variant) {
      if (!is_active(trials_[variant])) continue;
      // Where the first size alone takes the whole budget, not every variant is tried.
      if (out_of_time_) {
        trials_[variant].left_out = sizes_from(i);
      } else {
        try_size(variant, bytes, first);
      }
    }
  }
}

// Touches the memory, and returns the time of one operation. NCCL opens its connections inside the
// first call of each kind and algorithm, which can take many seconds. So a call that is long, and
// far longer than the previous size suggests, is not charged to the budget and is repeated.
Nanoseconds Calibrator::warm_up(std::size_t size) {
  const Bytes bytes = settings_.sizes[size];
  const Nanoseconds expected = size == 0 ? 0
                                         : last_wall_ * static_cast<double>(bytes) /
                                               static_cast<double>(settings_.sizes[size - 1]);
  Nanoseconds time = measure(bytes, CostVariant::kBackToBack, 1);
  if (!stopped_ && budget_ > 0 && last_wall_ > std::max(budget_ / 20, 4 * expected)) {
    started_ += static_cast<Stamp>(last_wall_);
    out_of_time_ = false;
    time = measure(bytes, CostVariant::kBackToBack, 1);
  }
  warm_ = true;
  is_warm_up_typical_ = last_wall_ <= 1.1 * expected;
  return time;
}

// Drops this size and all larger ones from each variant that has no time for it. The time is
// extrapolated from the previous size. All ranks have the same measurements, so they decide alike.
void Calibrator::leave_out_from(std::size_t size) {
  const double ratio =
      static_cast<double>(settings_.sizes[size]) / static_cast<double>(settings_.sizes[size - 1]);
  const Nanoseconds share = budget_ * kForTrials / static_cast<double>(trials_.size());
  for (Trials& trials : trials_) {
    const Nanoseconds expected = trials.overhead + trials.operations * ratio;
    if (!trials.left_out.empty()) continue;
    if (!out_of_time_ && trials.used + expected <= share) continue;
    trials.left_out = sizes_from(size);
  }
}

std::vector<Bytes> Calibrator::sizes_from(std::size_t size) const {
  return {settings_.sizes.begin() + static_cast<std::ptrdiff_t>(size), settings_.sizes.end()};
}

void Calibrator::try_size(std::size_t variant, Bytes bytes, Nanoseconds estimate) {
  const int repetitions = min_repetitions(settings_.variants[variant], estimate);
  Cell cell{variant, bytes, 0, repetitions, 0, repetitions, 0, {}};
  // The warm-up was this very measurement, unless it took longer than the previous size suggests.
  const bool repeats_warm_up = is_warm_up_typical_ && repetitions == 1 &&
                               settings_.variants.size() == 1 &&
                               settings_.variants[variant] == CostVariant::kBackToBack;
  cell.trial =
      repeats_warm_up ? estimate : measure(bytes, settings_.variants[variant], cell.repetitions);
  Trials& trials = trials_[variant];
  trials.operations = cell.trial * cell.repetitions;
  trials.overhead = cell.overhead = std::max(last_wall_ - trials.operations, 0.0);
  trials.used += last_wall_;
  cells_.push_back(std::move(cell));
}

// Gives each cell an equal share of the time in each round. Large sizes exceed their share and get
// fewer rounds.
void Calibrator::set_repetitions() {
  Nanoseconds share = settings_.time_per_point_ns;
  if (budget_ > 0) {
    share = std::min(share, time_left() / static_cast<double>(settings_.rounds) /
                                static_cast<double>(cells_.size()));
  }
  for (Cell& cell : cells_) {
    const double min_count = min_repetitions(settings_.variants[cell.variant], cell.trial);
    const double max_count = std::max(min_count, static_cast<double>(settings_.max_repetitions));
    const double fitting = (share - cell.overhead) / std::max(cell.trial, 1.0);
    cell.repetitions = static_cast<int>(std::clamp(fitting, min_count, max_count));
    cell.wall = cell.overhead + cell.trial * cell.repetitions;
  }
}

// Returns the round's cells in random order. It omits the most expensive ones if they would take
// time from later rounds.
std::vector<std::size_t> Calibrator::cells_of_round(int round) {
  std::vector<std::size_t> chosen(cells_.size());
  std::ranges::iota(chosen, std::size_t{0});
  if (budget_ > 0) {
    std::ranges::stable_sort(
        chosen, [this](std::size_t a, std::size_t b) { return cells_[a].wall < cells_[b].wall; });
    const Nanoseconds share = time_left() / (settings_.rounds - round);
    Nanoseconds sum = 0;
    std::size_t count = 0;
    while (count < chosen.size() && (sum += cells_[chosen[count]].wall) <= share) ++count;
    chosen.resize(count);
    std::ranges::sort(chosen);
  }
  SplitMix64 random(settings_.seed + static_cast<std::uint64_t>(round));
  shuffle(chosen, random);
  return chosen;
}

void Calibrator::measure_round(int round) {
  for (const std::size_t i : cells_of_round(round)) {
    if (stopped_ || out_of_time_) return;
    add_sample(cells_[i], round);
  }
}

// Two slow rounds of three decide a median, and every prediction with buckets of that size follows.
void Calibrator::repeat_disturbed_cells() {
  Nanoseconds left = 0;
  for (const Cell& cell : cells_) left += cell.wall * static_cast<double>(cell.samples.size());
  if (budget_ > 0) left = std::min(left, time_left());
  for (int extra = 0; extra < settings_.extra_rounds; ++extra) {
    for (Cell& cell : cells_) {
      if (stopped_ || out_of_time_) return;
      if (cell.wall > left || !is_disturbed(cell.samples)) continue;
      add_sample(cell, settings_.rounds + extra);
      left -= cell.wall;
    }
  }
}

void Calibrator::add_sample(Cell& cell, int round) {
  const CostVariant variant = settings_.variants[cell.variant];
  observe(cell.bytes, variant, round);
  cell.samples.push_back(measure(cell.bytes, variant, cell.repetitions));
  cell.wall = last_wall_;
}

// Returns this rank's time for each isolated repetition, or else the mean of all repetitions.
std::vector<double> Calibrator::time_locally(Bytes bytes, CostVariant variant, int repetitions) {
  const bool isolated = variant == CostVariant::kIsolated;
  std::vector<double> times;
  if (settings_.prepare) settings_.prepare(2 * static_cast<std::size_t>(repetitions));
  for (int part = 0; part < (isolated ? repetitions : 1); ++part) {
    control_.barrier();
    if (stream_ == nullptr) continue;
    const int count = isolated ? 1 : repetitions;
    // The ranks leave a barrier at different times. An untimed collective absorbs that skew, which
    // would otherwise count as latency.
    if (settings_.aligns_ranks && warm_) operation_(settings_.sizes.front());
    if (settings_.awaits_alignment) stream_->synchronize();
    stream_->record(*begin_);
    for (int i = 0; i < count; ++i) operation_(bytes);
    stream_->record(*end_);
    stream_->synchronize();
    times.push_back(static_cast<double>(end_->stamp() - begin_->stamp()) / count);
  }
  return times;
}

// Returns the mean of the repetitions, using the maximum over the ranks for each.
Nanoseconds Calibrator::measure(Bytes bytes, CostVariant variant, int repetitions) {
  const Stamp begin = now();
  if (device_ != nullptr) device_->anchor_clock();
  if (load_ && variant == CostVariant::kBesideCompute) load_->start();
  const std::vector<double> times = time_locally(bytes, variant, repetitions);
  if (load_) load_->stop();
  const bool stop = settings_.stop_requested && settings_.stop_requested();
  const auto end = now();
  const bool late = budget_ > 0 && static_cast<double>(end - started_) > budget_;
  std::vector<double> mine{stop ? 1.0 : 0.0, late ? 1.0 : 0.0, static_cast<double>(end - begin)};
  mine.append_range(times);
  const auto largest = from_bytes<double>(control_.combine(to_bytes(mine), elementwise_max));
  stopped_ = stopped_ || largest.at(0) > 0;
  out_of_time_ = out_of_time_ || largest.at(1) > 0;
  last_wall_ = largest.at(2);
  return mean(std::vector<double>(largest.begin() + 3, largest.end()));
}

Nanoseconds Calibrator::time_left() {
  const Nanoseconds mine = budget_ * kUsable - static_cast<double>(now() - started_);
  return std::max(from_rank0(control_, mine), 0.0);
}

// A size's trial is used only if no round measured it.
MeasuredCosts Calibrator::result() const {
  MeasuredCosts costs;
  costs.stopped = stopped_;
  for (std::size_t i = 0; i < settings_.variants.size(); ++i) {
    costs.variants.push_back({settings_.variants[i], {}, trials_[i].left_out});
  }
  for (const Cell& cell : cells_) {
    CalibrationPoint point;
    point.bytes = cell.bytes;
    point.ns = cell.samples.empty() ? cell.trial : median(cell.samples);
    point.low_ns = point.high_ns = std::numeric_limits<double>::quiet_NaN();
    point.repetitions = cell.samples.empty()
                            ? cell.trial_repetitions
                            : cell.repetitions * static_cast<int>(cell.samples.size());
    if (cell.samples.size() > 1) {
      const Interval interval = bootstrap_median(cell.samples, 1, settings_.seed);
      point.low_ns = interval.low;
      point.high_ns = interval.high;
    }
    costs.variants[cell.variant].points.push_back(point);
  }
  return costs;
}

void Calibrator::observe(Bytes bytes, CostVariant variant, int round) const {
  if (settings_.observe) settings_.observe(bytes, variant, round);
}

}  // namespace mergewise::detail
