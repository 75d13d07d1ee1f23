# SPDX-License-Identifier: Apache-2.0
mergewise_test_suite(device_contract SOURCES device_contract.cpp DEPENDS mergewise::device)
mergewise_test(contract_device
  SOURCES host_device.cpp
  DEPENDS device_contract mergewise::device
  LABELS contract)

# The CUDA device: in ordinary tests on a mock runtime, and on the GPU where there is one.
if(TARGET mergewise::device_cuda_mocked)
  mergewise_test(contract_device_cuda
    SOURCES cuda_device.cpp
    DEPENDS device_contract mergewise::device_cuda_mocked
    LABELS contract)
endif()
if(TARGET mergewise_device_cuda)
  mergewise_gpu_test(contract_device_gpu
    SOURCES real_gpus_test.cpp
    SUITES device_contract
    DEPENDS mergewise::device_cuda)
endif()
