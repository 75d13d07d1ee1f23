// SPDX-License-Identifier: Apache-2.0
// Computes the alpha-beta cost of a collective algorithm from the latency, bandwidth and reduction
// cost of a link. The result is a line T(M) = a + b M: the time in nanoseconds for M bytes. The
// formulas follow table 2 of MG-WFBP (arXiv 1912.09268). P is the number of ranks.
#pragma once

#include "bench/core/units.hpp"
#include "bench/cost/cost_model.hpp"

#include <string>
#include <vector>

namespace mergewise {

/// The parameters of a link between two ranks.
struct LinkCosts {
  Nanoseconds alpha_ns = 0;           ///< The latency of one message.
  Nanoseconds beta_ns_per_byte = 0;   ///< The transfer time per byte, which is 8 / (Gbit/s).
  Nanoseconds gamma_ns_per_byte = 0;  ///< The reduction time per byte.
  friend bool operator==(const LinkCosts&, const LinkCosts&) = default;
};

/// An all-reduce algorithm.
enum class Algorithm {
  kRing,
  kTree,  ///< Pipelined double binary trees, with the attainable b = 2 beta + gamma.
  kHalvingDoubling,
  kRecursiveDoubling,
  kBinaryTree,
  /// Double binary trees with MG-WFBP's b = beta + gamma. That is faster than the bandwidth
  /// allows, so it serves only to reproduce the paper's table.
  kDoubleTreePublished
};
/// Returns the name that files use, such as "ring" or "halving_doubling". The string is static.
[[nodiscard]] const char* name_of(Algorithm algorithm);
/// Returns the names of all algorithms. The list lives as long as the process.
[[nodiscard]] const std::vector<std::string>& algorithm_names();
/// Returns the algorithm with this name. Throws InputError for an unknown name, and lists the valid
/// ones.
[[nodiscard]] Algorithm algorithm_from(const std::string& name);

/// Returns the cost of an all-reduce of M bytes. log2 P is rounded up. In halving-doubling, the
/// ranks beyond a power of two first send their data to a partner. Here and below, one rank costs
/// nothing, and fewer than one throws std::logic_error.
[[nodiscard]] LinearCost all_reduce_line(Algorithm algorithm, const LinkCosts& link, int ranks);
/// Returns the cost of an all-gather to which each rank contributes M bytes. Throws
/// std::logic_error unless the algorithm is kRing or kRecursiveDoubling.
[[nodiscard]] LinearCost all_gather_line(Algorithm algorithm, const LinkCosts& link, int ranks);
/// Returns the cost of a ring reduce-scatter whose input has M bytes on each rank.
[[nodiscard]] LinearCost reduce_scatter_line(const LinkCosts& link, int ranks);
/// Returns the cost of an all-to-all whose input has M bytes on each rank. A rank exchanges M / P
/// bytes with one other rank after another.
[[nodiscard]] LinearCost all_to_all_line(const LinkCosts& link, int ranks);

}  // namespace mergewise
