# SPDX-License-Identifier: Apache-2.0
mergewise_library(device
  SOURCES host/host_device.cpp host/host_event.cpp host/host_memory.cpp host/host_stream.cpp
  DEPENDS mergewise::core
  PRIVATE fmt::fmt Threads::Threads)

mergewise_cuda_library(device_cuda
  SOURCES cuda/cuda_call.cpp cuda/cuda_clock.cpp cuda/cuda_device.cpp cuda/cuda_event.cpp cuda/cuda_graph.cpp
          cuda/cuda_stream.cpp cuda/gpu_list.cpp cuda/timer_kernels.cu
  DEPENDS mergewise::device
  PRIVATE fmt::fmt)
add_subdirectory(cuda/activity)
