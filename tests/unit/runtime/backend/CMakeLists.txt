# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_backend
  SOURCES backend_test.cpp gpu_module_test.cpp link_speed_test.cpp connectivity_findings_test.cpp
          vendor_libraries_test.cpp ../../measure/selftest/selftest_test.cpp
  DEPENDS mergewise::backend mergewise::selftest
  LABELS unit TIER slow)

# The GPU backend, on mocks of NVIDIA's libraries.
if(TARGET mergewise::collective_nccl_mocked)
  mergewise_test(unit_backend_cuda
    SOURCES cudnn_library_test.cpp gpu_backend_test.cpp ${PROJECT_SOURCE_DIR}/bench/runtime/backend/gpu_backend.cpp
    DEPENDS mergewise::session mergewise::collective_nccl_mocked mergewise::collective_cuda_link_mocked
            mergewise::kernels_cuda_mocked mergewise::kernels_compute_cuda_mocked
            mergewise::fake_nccl mergewise::fake_cublas
    LABELS unit)
endif()

# Imitates the GPU module on a machine without NVIDIA's libraries: the library that it needs is missing at run time.
file(GENERATE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/missing.cpp CONTENT "int missing() { return 0; }\n")
file(GENERATE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/needs_missing.cpp
     CONTENT "int missing();\nextern \"C\" int needs_missing() { return missing(); }\n")
add_library(mergewise_missing SHARED ${CMAKE_CURRENT_BINARY_DIR}/missing.cpp)
add_library(mergewise_needs_missing MODULE ${CMAKE_CURRENT_BINARY_DIR}/needs_missing.cpp)
target_link_libraries(mergewise_needs_missing PRIVATE mergewise_missing)
set_target_properties(mergewise_needs_missing PROPERTIES SKIP_BUILD_RPATH ON)
add_dependencies(unit_backend mergewise_needs_missing)
