# SPDX-License-Identifier: Apache-2.0
# Compute on GPUs, on a mock runtime and a mock cuBLAS.
if(TARGET mergewise_kernels_compute_cuda_mocked)
  mergewise_test(unit_kernels_cuda
    SOURCES convolution_test.cpp gemm_compute_test.cpp gemm_pass_test.cpp locality_test.cpp timed_compute_test.cpp
    DEPENDS mergewise::kernels_compute_cuda_mocked mergewise::fake_cublas mergewise::fake_cudnn
    LABELS unit)
  # Unlike ENABLE_EXPORTS, this changes no flag of the compiler, so the precompiled header stays valid.
  target_link_options(unit_kernels_cuda PRIVATE -rdynamic)
  if(MERGEWISE_BENCHMARKS)
    mergewise_benchmark(micro_gpu_mocked
      SOURCES ${PROJECT_SOURCE_DIR}/bench/micro/gpu.cpp
      DEPENDS mergewise::kernels_cuda_mocked mergewise::kernels_compute_cuda_mocked mergewise::fake_cublas
      SMOKE "/(16|1000)/")
  endif()
endif()
