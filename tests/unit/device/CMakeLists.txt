# SPDX-License-Identifier: Apache-2.0
add_library(allocation_counter OBJECT allocation_counter.cpp)
target_link_libraries(allocation_counter PRIVATE mergewise_options)

mergewise_test(unit_device
  SOURCES
    host_allocation_test.cpp host_memory_test.cpp host_stream_test.cpp
    stream_order_test.cpp
  DEPENDS allocation_counter mergewise::device
  LABELS unit)

if(TARGET mergewise::device_cuda_mocked)
  mergewise_test(unit_device_cuda
    SOURCES cuda_device_test.cpp cuda_failures_test.cpp cuda_graph_test.cpp
    DEPENDS mergewise::device_cuda_mocked
    LABELS unit)
endif()
