# SPDX-License-Identifier: Apache-2.0
# int8 and int4. Every device runs blocks_contract.cpp. The statistics need only the CPU, since all give the same bits.
mergewise_test_suite(blocks_contract SOURCES blocks_contract.cpp DEPENDS mergewise::kernels)
# The sources of kernels/capi, since its libraries have copies of their own of core and kernels.
set(capi ${PROJECT_SOURCE_DIR}/kernels/capi)
mergewise_test(contract_blocks
  SOURCES host_test.cpp layout_test.cpp statistics_test.cpp
          ${capi}/codec.cpp ${capi}/host_device_backend.cpp ${capi}/mergewise.cpp
  DEPENDS blocks_contract mergewise::kernels mergewise::cost
  LABELS contract)

if(TARGET mergewise_kernels_cuda_mocked)
  mergewise_test(contract_blocks_simt
    SOURCES simt.cpp
    DEPENDS blocks_contract mergewise::kernels_cuda_mocked
    LABELS contract)
endif()
if(TARGET mergewise_capi_cuda)
  mergewise_gpu_test(contract_blocks_gpu
    SOURCES gpu_test.cpp ${capi}/codec.cpp ${capi}/mergewise.cpp
    SUITES blocks_contract mergewise_capi_cuda
    DEPENDS mergewise::kernels_cuda)
  if(TARGET mergewise_emulated)
    mergewise_test(contract_blocks_counts SOURCES counts_test.cpp DEPENDS mergewise_emulated LABELS contract TIER extended)
  endif()
endif()
