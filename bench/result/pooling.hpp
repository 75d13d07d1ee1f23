// SPDX-License-Identifier: Apache-2.0
// How the steps of several launches are combined.
#pragma once

#include <cstdint>

namespace mergewise {

enum class Pooling : std::uint8_t {
  kPairedRounds,  ///< trimmed means, without the speed of each round
  kMedians,       ///< as in a launches.json without the key `paired_rounds`
};

}  // namespace mergewise
