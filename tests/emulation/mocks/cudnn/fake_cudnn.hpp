// SPDX-License-Identifier: Apache-2.0
// Lets tests inspect the mock cuDNN. FakeGpus records its calls, and can make them fail.
#pragma once

namespace mergewise::fake_cudnn {

/// Returns the number of handles and descriptors that were created and not destroyed.
[[nodiscard]] int objects();

}  // namespace mergewise::fake_cudnn
