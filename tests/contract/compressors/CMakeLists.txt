# SPDX-License-Identifier: Apache-2.0
mergewise_test_suite(compressor_contract
  SOURCES compressor_contract.cpp coding_test.cpp compact_test.cpp dgc_test.cpp variants_test.cpp
  DEPENDS mergewise::kernels)
# The sources of kernels/capi, since its libraries have copies of their own of core and kernels.
set(capi ${PROJECT_SOURCE_DIR}/kernels/capi)
mergewise_test(contract_compressors
  SOURCES capi_host_test.cpp host.cpp recorded_test.cpp unbiased_test.cpp wire_test.cpp
          ${capi}/codec.cpp ${capi}/host_device_backend.cpp ${capi}/mergewise.cpp
  DEPENDS compressor_contract mergewise::kernels mergewise::cost mergewise::replay
  LABELS contract)

# The same suite for the CUDA compressors, executed without a GPU. Tests that call them thousands of times are omitted: they
# pass for the CPU compressors, which give the same bits. Sanitizers slow the executor down, so they run one thread order.
if(MERGEWISE_SANITIZE)
  set(filter "*SameBits.InRandomOrder*")
else()
  set(suite compressor_contract)
  set(filter "-*SendsEverythingInTheEnd*:RandomK.EveryPlaceIsSentAsOftenAsAnyOther")
endif()
mergewise_test(contract_compressors_simt
  SOURCES same_bits_test.cpp simt.cpp
  DEPENDS ${suite} mergewise::kernels mergewise::fake_cuda
  LABELS contract
  FILTER "${filter}")

# The GPU tests, on a mock GPU. A few cases suffice, since same_bits_test.cpp has them all.
if(TARGET mergewise_kernels_cuda_mocked)
  mergewise_test(contract_compressors_gpu_mocked
    SOURCES gpu_test.cpp
    DEPENDS mergewise::kernels_cuda_mocked
    LABELS contract
    FILTER "*AwkwardGroups/onebit*:*AwkwardGroups/randk_none")
  target_compile_definitions(contract_compressors_gpu_mocked PRIVATE MERGEWISE_MOCKED_GPU)
endif()
if(TARGET mergewise_kernels_cuda)
  mergewise_test(contract_compressors_cuda
    SOURCES cuda_test.cpp
    DEPENDS mergewise::kernels_cuda
    LABELS contract)
  if(TARGET mergewise_capi_cuda)
    set(capi_sources capi_gpu_test.cpp ${capi}/codec.cpp ${capi}/mergewise.cpp)
    set(capi_objects mergewise_capi_cuda)
  endif()
  mergewise_gpu_test(contract_compressors_gpu
    SOURCES gpu_test.cpp ${capi_sources}
    SUITES ${capi_objects}
    DEPENDS mergewise::kernels_cuda)
  if(TARGET mergewise_capi_cuda AND TARGET mergewise_emulated)
    mergewise_test(contract_compressors_counts
      SOURCES capi_counts_test.cpp ${capi}/codec.cpp ${capi}/mergewise.cpp
      DEPENDS mergewise_capi_cuda mergewise_emulated
      LABELS contract
      TIER extended)
  endif()
endif()
