// SPDX-License-Identifier: Apache-2.0
// Compares a device's compressors with the CPU's, bit for bit, in the calling process. Each
// function throws VerificationError for a wrong result, and BackendError if the device fails.
#pragma once

#include "bench/runtime/backend/backend.hpp"

namespace mergewise::selftest {

/// Checks the means and the state of `tested`, which runs on `backend` and should follow `spec`. It
/// gets huge gradients, then normal ones, and then small integers with many ties. The buckets have
/// tensors of awkward sizes, and one of `elements`.
void check_compressor(Backend& backend, const CompressorSpec& spec, const Compression& tested,
                      std::int64_t elements);

/// Checks each of the backend's compressors in that way.
void check_kernels(Backend& backend, std::int64_t elements);

}  // namespace mergewise::selftest
