# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_collective
  SOURCES emulated_link_test.cpp half_sum_test.cpp slowed_link_test.cpp tcp_context_test.cpp
  DEPENDS mergewise::collective mergewise::replay fmt::fmt mergewise_gloo
  LABELS unit
  TIMEOUT 120)

if(TARGET mergewise::collective_nccl_mocked)
  mergewise_test(unit_collective_cuda
    SOURCES nccl_choices_test.cpp nccl_communicator_test.cpp single_gpu_emulated_link_test.cpp
    DEPENDS mergewise::collective_nccl_mocked mergewise::collective_cuda_link_mocked mergewise::fake_nccl
    LABELS unit)
endif()
