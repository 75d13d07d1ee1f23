// SPDX-License-Identifier: Apache-2.0
// Creates Gloo's TCP transport with an event loop that does not spin.
#pragma once

#include <memory>

namespace gloo::transport {
class Context;
class Device;
}  // namespace gloo::transport

namespace mergewise::detail {

/// Returns what `device->createContext()` would, except that the event loop sleeps while another
/// thread holds a connection's lock. `device` must be a TCP device, and the context shares it.
[[nodiscard]] std::shared_ptr<gloo::transport::Context> make_tcp_context(
    const std::shared_ptr<gloo::transport::Device>& device, int rank, int ranks);

}  // namespace mergewise::detail
