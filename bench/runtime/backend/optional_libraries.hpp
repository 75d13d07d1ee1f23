// SPDX-License-Identifier: Apache-2.0
// Loads the NVIDIA libraries that a run can do without, and tells the versions of the others. In
// each function, `module` is the GPU module's handle of dlopen(). What it is linked to comes first.
#pragma once

#include <string>

namespace mergewise {

/// Returns the handle of cuDNN 9, from the dynamic linker's directories or from Python's packages.
/// It stays loaded. Throws UnsupportedError, whose text is a clause, if it is missing or
/// incomplete.
[[nodiscard]] void* open_cudnn(void* module);
/// Returns the handle of the driver's NVML, or null.
[[nodiscard]] void* open_nvml(void* module);

/// These return a version such as "2.28.9", or "" if the library is not loaded.
[[nodiscard]] std::string loaded_nccl_version(void* module);
[[nodiscard]] std::string loaded_cublas_version(void* module);

}  // namespace mergewise
