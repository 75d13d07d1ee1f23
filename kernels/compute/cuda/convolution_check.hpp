// SPDX-License-Identifier: Apache-2.0
// Compares cuDNN's values of a small convolution with the CPU's.
#pragma once

#include "kernels/compute/cuda/cudnn.hpp"

namespace mergewise {

/// Checks the forward pass and both gradients. Throws VerificationError with the first wrong
/// element, and otherwise like Cudnn::prepare().
void check_convolution_values(CudaDevice& device, Cudnn& cudnn, const Convolution& shape,
                              GemmPrecision precision);

}  // namespace mergewise
