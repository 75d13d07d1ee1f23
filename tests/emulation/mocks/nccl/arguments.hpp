// SPDX-License-Identifier: Apache-2.0
// Checks the arguments of the mock NCCL as the real one does.
#pragma once

#include "bench/runtime/collective/nccl/nccl_compat.hpp"
#include "tests/emulation/mocks/nccl/request.hpp"

#include <nccl.h>

namespace mergewise::fake_nccl {

[[nodiscard]] ncclResult_t check_connection(const NcclConfig& config, int ranks, int rank);

/// Checks the pointers only under NCCL_CHECK_POINTERS=1. Of the algorithms that NCCL_ALGO can name,
/// it knows only "Tree", which from version 2.24 on leaves no collective but the all-reduce.
[[nodiscard]] ncclResult_t check_request(const Request& request, ncclRedOp_t operation, int ranks,
                                         int version);

}  // namespace mergewise::fake_nccl
