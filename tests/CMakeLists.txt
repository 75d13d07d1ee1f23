# SPDX-License-Identifier: Apache-2.0
# unit/<directory> mirrors the source directories; contract/ holds one suite for every implementation of an interface;
# multirank/ starts real ranks.
add_library(mergewise_test_paths STATIC support/paths.cpp)
target_link_libraries(mergewise_test_paths PRIVATE mergewise_options)
set_target_properties(mergewise_test_paths PROPERTIES UNITY_BUILD OFF)
target_compile_definitions(mergewise_test_paths PRIVATE
  MERGEWISE_SOURCE_DIR="${PROJECT_SOURCE_DIR}" MERGEWISE_BINARY_DIR="${PROJECT_BINARY_DIR}")

add_subdirectory(emulation/simt)
add_subdirectory(emulation/mocks/cuda)
add_subdirectory(emulation/mocks/cublas)
if(TARGET mergewise_kernels_compute_cuda_mocked OR mergewise_cuda)
  add_subdirectory(emulation/mocks/cudnn)
  add_subdirectory(emulation/mocks/nvml)
endif()
if(TARGET mergewise::collective_nccl_mocked)
  add_subdirectory(emulation/mocks/nccl)
endif()
add_subdirectory(emulation/ptx)
add_subdirectory(emulation/hollow)
if(TARGET mergewise_nvtx_headers)
  add_subdirectory(emulation/nvtx)
endif()
foreach(directory core stats config workloads traces cost plan strategies device runtime/nvtx
               distributed/control runtime/collective kernels runtime/replay result loaders simulator
               papers plan_export recommend diagnose distributed/launch
               runtime/backend measure/cluster_check measure/calibration measure/run cli emulation/simt
               emulation/ptx distributed/net advice verdict)
  add_subdirectory(unit/${directory})
endforeach()
if(TARGET mergewise::device_activity)
  add_subdirectory(emulation/mocks/cupti)
  add_subdirectory(unit/runtime/activity)
endif()
add_subdirectory(contract/strategies)
add_subdirectory(contract/device)
add_subdirectory(contract/communicator)
add_subdirectory(contract/compressors)
add_subdirectory(contract/blocks)
add_subdirectory(multirank)
add_subdirectory(arm)
add_subdirectory(fuzz)

# Sanitized builds are not optimized, since that takes longer than the tests do. In these targets it is the other way round.
if(MERGEWISE_SANITIZE MATCHES address)
  foreach(target mergewise_cost mergewise_plan mergewise_strategies mergewise_stats mergewise_collective mergewise_kernels
                 mergewise_kernels_baseline mergewise_kernels_avx2 mergewise_kernels_avx512 mergewise_simt
                 mergewise_replay unit_kernels contract_compressors_simt communicator_contract)
    if(TARGET ${target})  # Only x86-64 has AVX.
      target_compile_options(${target} PRIVATE -O1)
      set_target_properties(${target} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
    endif()
  endforeach()
  # Of an inline function the linker keeps the first copy, which for these long searches must be an optimized one.
  foreach(library strategies plan cost)
    target_sources(unit_papers PRIVATE $<TARGET_OBJECTS:mergewise_${library}>)
  endforeach()
endif()
