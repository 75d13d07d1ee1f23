# SPDX-License-Identifier: Apache-2.0
mergewise_test_suite(communicator_contract
  SOURCES all_to_all_contract.cpp communicator_contract.cpp messages_contract.cpp
  DEPENDS mergewise::collective)
mergewise_test(contract_communicator
  SOURCES emulated_link.cpp gloo_communicator.cpp
  DEPENDS communicator_contract mergewise::collective
  LABELS contract
  TIMEOUT 120
  PROCESSORS 2)

# The same for GPUs, on mocks of CUDA and NCCL.
if(TARGET mergewise::collective_nccl_mocked)
  mergewise_test(contract_communicator_cuda
    SOURCES nccl_communicator.cpp single_gpu_emulated_link.cpp
    DEPENDS communicator_contract mergewise::collective_nccl_mocked mergewise::collective_cuda_link_mocked
            mergewise::fake_nccl
    LABELS contract
    TIMEOUT 120
    PROCESSORS 2)
endif()
