# SPDX-License-Identifier: Apache-2.0
# The replay engine on the CUDA device, NCCL and the CUDA compressors, whose vendors' libraries are mocks.
if(TARGET mergewise::collective_nccl_mocked)
  mergewise_test(unit_replay_cuda
    SOURCES cuda_replay_test.cpp fair_replay_test.cpp schedule.cpp
    DEPENDS
      mergewise::replay mergewise::strategies mergewise::kernels_cuda_mocked mergewise::collective_nccl_mocked
      mergewise::fake_nccl
    LABELS unit)
endif()
