# SPDX-License-Identifier: Apache-2.0
mergewise_library(collective
  SOURCES emulated_link.cpp slowed_link.cpp half_sum.cpp waiting_communicator.cpp gloo/gloo_communicator.cpp gloo/gloo_ring.cpp
          gloo/tcp_context.cpp nccl_conf.cpp
  DEPENDS mergewise::control mergewise::device
  PRIVATE fmt::fmt Threads::Threads mergewise_gloo)

if(MERGEWISE_NCCL)
  mergewise_cuda_library(collective_nccl
    SOURCES nccl/nccl_choices.cpp nccl/nccl_communicator.cpp nccl/registered_buffer.cpp nccl/uneven_shards.cpp
            nccl/nccl_algorithms.cpp nccl/nccl_transport.cpp nccl/nccl_watchdog.cpp nccl/shared_gpus.cpp
    DEPENDS mergewise::collective mergewise::device_cuda
    PRIVATE fmt::fmt nlohmann_json::nlohmann_json Threads::Threads ${CMAKE_DL_LIBS}
    VENDOR ${MERGEWISE_NCCL})
endif()
mergewise_cuda_library(collective_cuda_link
  SOURCES cuda_link/gpu_wait.cpp cuda_link/occupy.cu cuda_link/single_gpu_emulated_link.cpp
  DEPENDS mergewise::collective mergewise::device_cuda
  PRIVATE fmt::fmt)
