// SPDX-License-Identifier: Apache-2.0
// Times one operation for several sizes and variants, interleaved and within a time budget. This
// header is private to its directory.
#pragma once

#include "bench/measure/calibration/calibrate.hpp"
#include "bench/measure/calibration/compute_load.hpp"

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

namespace mergewise::detail {

/// Returns the misalignment in elements for a size. A real bucket may start at any element, so
/// sizes that are not a multiple of 8 bytes are measured one element off.
[[nodiscard]] inline std::size_t elements_off(Bytes bytes) { return bytes % 8 != 0 ? 1 : 0; }
[[nodiscard]] inline Bytes bytes_off(Bytes bytes, DType dtype) {
  return static_cast<Bytes>(elements_off(bytes)) * size_of(dtype);
}

/// Enqueues one operation of this many bytes.
using Operation = std::function<void(Bytes bytes)>;

/// An instance runs once. The ranks agree on every value that decides what is measured next.
class Calibrator {
 public:
  /// Constructs the calibrator of a rank that only joins the barriers and exchanges.
  Calibrator(ControlPlane& control, const CalibrationSettings& settings);
  Calibrator(ControlPlane& control, const CalibrationSettings& settings, Device& device,
             Stream& stream, Operation operation);

  [[nodiscard]] MeasuredCosts run();

 private:
  // The measurements of one size and variant.
  struct Cell {
    std::size_t variant;
    Bytes bytes;
    Nanoseconds trial = 0;  // with the fewest repetitions
    int trial_repetitions = 0;
    Nanoseconds overhead = 0;  // a measurement's time outside its operations
    int repetitions = 0;
    Nanoseconds wall = 0;  // one measurement's wall time: estimated, then the latest
    std::vector<double> samples;
  };

  // The progress of one variant's trials.
  struct Trials {
    Nanoseconds used = 0;
    Nanoseconds operations = 0;  // of the last size
    Nanoseconds overhead = 0;
    std::vector<Bytes> left_out;
  };

  void try_sizes();
  [[nodiscard]] Nanoseconds warm_up(std::size_t size);
  void leave_out_from(std::size_t size);
  [[nodiscard]] std::vector<Bytes> sizes_from(std::size_t size) const;
  void try_size(std::size_t variant, Bytes bytes, Nanoseconds estimate);
  void set_repetitions();
  void measure_round(int round);
  void repeat_disturbed_cells();
  void add_sample(Cell& cell, int round);
  [[nodiscard]] Nanoseconds measure(Bytes bytes, CostVariant variant, int repetitions);
  [[nodiscard]] std::vector<double> time_locally(Bytes bytes, CostVariant variant, int repetitions);
  [[nodiscard]] Nanoseconds time_left();
  [[nodiscard]] std::vector<std::size_t> cells_of_round(int round);
  [[nodiscard]] MeasuredCosts result() const;
  void observe(Bytes bytes, CostVariant variant, int round) const;

  ControlPlane& control_;
  const CalibrationSettings& settings_;
  Device* device_ = nullptr;
  Stream* stream_ = nullptr;
  Operation operation_;
  std::unique_ptr<Event> begin_;
  std::unique_ptr<Event> end_;
  std::unique_ptr<ComputeLoad> load_;  // only where a variant wants it
  Stamp started_;
  Nanoseconds budget_ = 0;  // rank 0's
  std::vector<Cell> cells_;
  std::vector<Trials> trials_;       // by variant
  Nanoseconds last_wall_ = 0;        // the latest measurement's wall time
  bool is_warm_up_typical_ = false;  // of the size that is being tried
  bool warm_ = false;                // The very first operation has run, whose time is not used.
  bool stopped_ = false;
  bool out_of_time_ = false;
};

}  // namespace mergewise::detail
