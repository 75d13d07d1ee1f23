// SPDX-License-Identifier: Apache-2.0
// Fits cost models to measured times. It offers a single line and a piecewise linear fit, reports
// their errors, and chooses the simplest form that is accurate enough for planning.
#pragma once

#include "bench/core/units.hpp"
#include "bench/cost/cost_model.hpp"

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace mergewise {

/// Measured pairs (bytes, ns), both above 0. Unless a function says otherwise, they may be in any
/// order, and a size may occur more than once.
using MeasuredPoints = std::vector<std::pair<Bytes, Nanoseconds>>;

/// A line T(M) = a + b M that was fitted to measured points, and its errors.
struct LineFit {
  /// The least-squares fit of the relative error, constrained to a >= 0 and b >= 0.
  LinearCost line;
  double r_squared = 0;             ///< R^2 of the unconstrained line, computed on the times.
  double largest_error = 0;         ///< The largest relative error of `line` at any point.
  bool negative_intercept = false;  ///< Whether the unconstrained line had a < 0.
  /// The algorithm bandwidth 8 / b, or 0 if b is 0. It is not the bus bandwidth.
  double gigabits_per_s = 0;
};

/// Fits a line by least squares of the relative error. Throws InputError unless there are at least
/// two different sizes, and all sizes and times are finite and above 0.
[[nodiscard]] LineFit fit_line(const MeasuredPoints& points);

/// Returns a line with a >= 0 and b >= 0 that a few wrong points do not move. Of the lines through
/// the points, it has the least sum of absolute relative errors. `table` must be valid for a
/// CostModel. Of more than 64 points, it uses 64 that are evenly spaced.
[[nodiscard]] LinearCost fit_robust_line(const MeasuredCost& table);

/// Returns the part of a table that a line for messages from `smallest` to `largest` bytes should
/// follow: the points that enclose these sizes, and at least five if the table has as many. It
/// starts at 2 KiB at the earliest, since the many points below that only repeat the latency.
[[nodiscard]] MeasuredCost points_for_sizes(const MeasuredCost& table, Bytes smallest,
                                            Bytes largest);

/// A piecewise linear fit. Between two segments, the cost is interpolated from the end of one to
/// the start of the next, so a jump stays as steep as the measurements show it.
struct SegmentedFit {
  struct Segment {
    Bytes from = 0;  ///< The smallest size that the segment covers.
    Bytes to = 0;    ///< The largest size that the segment covers.
    /// The least-squares fit of the relative error, with b >= 0. The line applies only from `from`
    /// on, so its a may be negative if there are several segments.
    LinearCost line;
  };
  std::vector<Segment> segments;  ///< At least one segment, sorted by size.
  double r_squared = 0;           ///< R^2 of cost(), computed on the times.
  double largest_error = 0;       ///< The largest relative error of cost() at any point.
  /// Returns the fit as a cost model: a line for one segment, and otherwise a table of both ends of
  /// every segment. The cost never decreases, so a segment that starts below the end of the
  /// previous one is raised. Throws std::logic_error if there are no segments.
  [[nodiscard]] CostModel cost() const;
};

/// Fits between 1 and `most` segments to n points. Dynamic programming finds the breakpoints with
/// the smallest error, in O(n^2 most) time. The chosen number of segments k minimizes the Bayesian
/// information criterion n ln(E / n) + (4 k - 2) ln n, where E is the sum of the squared relative
/// errors.
/// If there are several segments, each covers at least three sizes, of which the largest is at
/// least 1.5 times the smallest. A single segment is the line of fit_line(). Throws InputError for
/// the same points as fit_line(), and std::logic_error if `most` is below 1.
[[nodiscard]] SegmentedFit fit_segments(MeasuredPoints points, int most = 6);

/// Returns the non-decreasing table that minimizes the squares of log(table / point). A run of
/// decreasing times becomes its geometric mean (isotonic regression by pooling adjacent violators,
/// Ayer et al., Annals of Mathematical Statistics 1955). One slow outlier thus raises the following
/// sizes only a little. The sizes must increase.
[[nodiscard]] MeasuredCost isotonic_fit(MeasuredPoints points);

/// fit_cost() accepts a line, or a piecewise fit, if its relative error at every point is at most
/// this.
inline constexpr double kLineIsGood = 0.05;
inline constexpr double kSegmentsAreGood = 0.10;

/// The cost model that fit_cost() chose for planning, and the fits that it considered.
struct FittedCost {
  std::string form;  ///< The form of `cost`: "line", "segments" or "points".
  std::string why;   ///< The reason for the choice, as one clause for the user.
  CostModel cost;
  /// Both fits are empty if there is only one point.
  std::optional<LineFit> line;
  std::optional<SegmentedFit> segments;
};

/// Chooses the line if it is accurate enough, otherwise the segments if they are, and otherwise the
/// isotonic_fit(). Throws InputError if there are no points, if the sizes
/// do not strictly increase, or if a size or time is invalid.
[[nodiscard]] FittedCost fit_cost(const MeasuredPoints& points);

}  // namespace mergewise
