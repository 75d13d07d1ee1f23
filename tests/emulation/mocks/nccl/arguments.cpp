// SPDX-License-Identifier: Apache-2.0
#include "tests/emulation/mocks/nccl/arguments.hpp"

#include "tests/emulation/mocks/cuda/fake_gpus.hpp"

#include <strings.h>

#include <cstdlib>

namespace mergewise::fake_nccl {
namespace {

bool is_set_to(const char* variable, const char* value) {
  const char* const found = std::getenv(variable);
  return found != nullptr && strcasecmp(found, value) == 0;
}

}  // namespace

// An undefined value is the least int, so a minimum of CTAs without a maximum is rejected too.
ncclResult_t check_connection(const NcclConfig& config, int ranks, int rank) {
  const auto is_count = [](int ctas) { return ctas == NCCL_CONFIG_UNDEF_INT || ctas > 0; };
  const bool valid = rank >= 0 && rank < ranks && config.magic == NcclConfig().magic &&
                     (config.blocking == NCCL_CONFIG_UNDEF_INT || config.blocking / 2 == 0) &&
                     is_count(config.min_ctas) && is_count(config.max_ctas) &&
                     config.min_ctas <= config.max_ctas;
  return valid ? ncclSuccess : ncclInvalidArgument;
}

ncclResult_t check_request(const Request& request, ncclRedOp_t operation, int ranks, int version) {
  if (request.root < 0 || request.root >= ranks || request.type >= ncclNumTypes ||
      operation >= ncclNumOps)
    return ncclInvalidArgument;
  if (is_set_to("NCCL_CHECK_POINTERS", "1") &&
      !fake_cuda::is_allocated(request.function == Function::kReceive ? request.receive
                                                                      : request.send))
    return ncclInvalidArgument;
  const bool has_tree = request.function == Function::kAllReduce || request.point_to_point();
  const bool has_algorithm =
      has_tree || ranks == 1 || version < 22400 || !is_set_to("NCCL_ALGO", "Tree");
  return has_algorithm ? ncclSuccess : ncclInvalidUsage;
}

}  // namespace mergewise::fake_nccl
