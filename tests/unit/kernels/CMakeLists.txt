# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_kernels
  SOURCES
    ceilings_test.cpp gemm_compute_test.cpp gemm_pass_test.cpp
    gemm_plan_test.cpp bucket_layout_test.cpp half_test.cpp host_compressor_test.cpp layer_timing_test.cpp
    philox_test.cpp timed_compute_test.cpp top_k_test.cpp widening_test.cpp
  DEPENDS allocation_counter mergewise::kernels
  LABELS unit TIER slow)
add_subdirectory(cuda)
