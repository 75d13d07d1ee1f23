// SPDX-License-Identifier: Apache-2.0
// Checks one device's streams and events, in the calling process. Each function throws
// VerificationError for a wrong result, and BackendError if the device fails.
#pragma once

#include "bench/device/device.hpp"

namespace mergewise::selftest {

/// Checks that a stream waits for another's event, and that events are stamped in their order.
void check_stream_order(Device& device);
/// Checks that one stream works while another is busy.
void check_stream_concurrency(Device& device);

}  // namespace mergewise::selftest
