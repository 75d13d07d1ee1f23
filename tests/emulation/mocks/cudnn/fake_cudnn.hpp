// SPDX-License-Identifier: Apache-2.0
// Lets tests inspect the mock cuDNN. FakeGpus records its calls, and can make them fail.
#pragma once

#include <vector>

namespace mergewise::fake_cudnn {

/// The addresses of one convolution call.
struct Operands {
  enum class Written { kY, kX, kW };
  Written written = Written::kY;
  const void* x = nullptr;
  const void* w = nullptr;
  const void* y = nullptr;
};
/// Returns the calls since the last call of this function. Deferred streams record none.
[[nodiscard]] std::vector<Operands> take_convolutions();

/// Returns the number of handles and descriptors that were created and not destroyed.
[[nodiscard]] int objects();

}  // namespace mergewise::fake_cudnn
