# SPDX-License-Identifier: Apache-2.0
mergewise_library(backend
  SOURCES backend.cpp workload_compute.cpp end_process.cpp gpu_module.cpp host_backend.cpp link_speed.cpp machines.cpp
          connectivity_findings.cpp connectivity_check.cpp python_libraries.cpp vendor_libraries.cpp
          cuda_build.cpp gpu_probe.cpp gpu_variables.cpp nvml.cpp optional_libraries.cpp
  DEPENDS mergewise::loaders mergewise::replay mergewise::result
  PRIVATE fmt::fmt ${CMAKE_DL_LIBS})
# The reason may quote a compiler, so it loses the characters that a command line or a string literal would misread.
string(REGEX REPLACE "[^-A-Za-z0-9 _.,:/+()']" "" reason "${mergewise_no_gpu_reason}")
target_compile_definitions(mergewise_backend PRIVATE MERGEWISE_NO_GPU_REASON="${reason}")
# This must precede a quick build's merging of the libraries, which copies their definitions.
if(mergewise_portable)
  target_compile_definitions(mergewise_backend PRIVATE MERGEWISE_UNLINKED_CUDA)
endif()

# Only one small source depends on the CUDA toolkit and the targets. They get the names that nvcc and cuobjdump use.
set(cuda_version "")
set(cuda_targets "")
if(mergewise_cuda)
  set(cuda_version ${CMAKE_CUDA_COMPILER_VERSION})
  set(cuda_targets ${CMAKE_CUDA_ARCHITECTURES})
  list(TRANSFORM cuda_targets REPLACE "^([0-9]+[a-z]?)$" "sm_\\1 compute_\\1")
  list(TRANSFORM cuda_targets REPLACE "^(.+)-real$" "sm_\\1")
  list(TRANSFORM cuda_targets REPLACE "^(.+)-virtual$" "compute_\\1")
  list(JOIN cuda_targets " " cuda_targets)
endif()
set_source_files_properties(cuda_build.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
set_property(SOURCE cuda_build.cpp PROPERTY COMPILE_DEFINITIONS
  MERGEWISE_CUDA_VERSION="${cuda_version}" MERGEWISE_CUDA_TARGETS="${cuda_targets}"
  MERGEWISE_HAS_GPU_MODULE=$<TARGET_EXISTS:mergewise_gpu>)

# The GPU code is a loadable module (gpu_module.hpp), which resolves all non-CUDA symbols from the binary.
if(TARGET mergewise_collective_nccl)
  mergewise_cuda_module(mergewise_gpu
    SOURCES gpu_backend.cpp
    PARTS device_cuda collective_nccl collective_cuda_link kernels_cuda kernels_compute_cuda
    PRIVATE fmt::fmt ${CMAKE_DL_LIBS})
  install(TARGETS mergewise_gpu LIBRARY DESTINATION lib)
  if(TARGET mergewise_device_activity)
    mergewise_cuda_module(mergewise_cupti SOURCES activity_module.cpp PARTS device_activity)
    install(TARGETS mergewise_cupti LIBRARY DESTINATION lib)
  endif()
endif()
