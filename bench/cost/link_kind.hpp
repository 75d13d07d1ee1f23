// SPDX-License-Identifier: Apache-2.0
// Defines the kinds of links. A kind gives a link's latency, the rate that it achieves, and how
// much its collectives slow down compute.
#pragma once

#include "bench/cost/algorithm.hpp"

#include <string>

namespace mergewise {

/// The first two connect nodes, and the others a node's GPUs. kHost is PCIe without peer-to-peer.
enum class LinkKind { kTcp, kRdma, kNvlink, kPcie, kHost };

/// A faster link inside a node is taken for NVLink. PCIe 5.0 x16 has this many Gbit/s.
inline constexpr double kFastestPcieGbps = 512;

/// Published trainings over faster TCP networks behave as if they had this many Gbit/s.
inline constexpr double kFastestTcpGbps = 30;

/// Returns the word of flags and files, such as "host". The string is static.
[[nodiscard]] const char* name_of(LinkKind kind);
/// Returns the kind in words, such as "PCIe without peer-to-peer". The string is static.
[[nodiscard]] const char* description_of(LinkKind kind);
/// Inverts name_of(). Throws InputError for any other word.
[[nodiscard]] LinkKind link_kind_from(const std::string& name);

[[nodiscard]] inline bool connects_nodes(LinkKind kind) {
  return kind == LinkKind::kTcp || kind == LinkKind::kRdma;
}

/// These two functions return the kind that a link with this rate in Gbit/s usually is.
[[nodiscard]] LinkKind usual_transport(double gbps);
[[nodiscard]] LinkKind usual_node_kind(double gbps);

/// Returns a link with the kind's latency that achieves this positive rate in Gbit/s.
[[nodiscard]] LinkCosts link_of(LinkKind kind, double gbps);
/// Returns what a network achieves of a node's line rate. Both are in Gbit/s.
[[nodiscard]] double achieved_gbps(LinkKind kind, double line_gbps);
/// Returns the Gbit/s that a link inside a node achieves, if the GPU's file does not tell.
[[nodiscard]] double usual_gbps(LinkKind kind);
/// Returns the share of its speed that compute loses. Only for TCP does the line rate matter.
[[nodiscard]] double slowdown_of(LinkKind kind, double line_gbps);

}  // namespace mergewise
