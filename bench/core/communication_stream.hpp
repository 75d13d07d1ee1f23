// SPDX-License-Identifier: Apache-2.0
// Tells on which of a GPU's streams a case sends its collectives.
#pragma once

namespace mergewise {

enum class CommunicationStream {
  kCommon,       ///< that of all cases, with the priority that the config gives it
  kHighPriority  ///< one whose kernels overtake the layers, as in FSDP2 and Horovod
};

}  // namespace mergewise
