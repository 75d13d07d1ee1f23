# SPDX-License-Identifier: Apache-2.0
# Where CUPTI's headers are found. Its library (CUDA::cupti) is linked by what uses this on GPUs; tests put
# tests/emulation/mocks/cupti in its place.
set(toolkit /usr/local/cuda)
if(mergewise_cuda)  # The headers must be those of nvcc's toolkit, which has the library.
  set(toolkit ${CUDAToolkit_BIN_DIR}/..)
endif()
find_path(MERGEWISE_CUPTI_HEADERS cupti.h HINTS ${MERGEWISE_CUDA_HEADERS} ${toolkit}/extras/CUPTI/include
          DOC "Directory of CUPTI's headers")
mark_as_advanced(MERGEWISE_CUPTI_HEADERS)
if(MERGEWISE_CUPTI_HEADERS AND MERGEWISE_CUDA_HEADERS AND (TARGET CUDA::cupti OR NOT mergewise_cuda))
  mergewise_library(device_activity SOURCES activity_recorder.cpp activity_spans.cpp DEPENDS mergewise::device
                    PRIVATE fmt::fmt)
  target_include_directories(mergewise_device_activity SYSTEM PRIVATE ${MERGEWISE_CUPTI_HEADERS} ${MERGEWISE_CUDA_HEADERS})
  set_target_properties(mergewise_device_activity PROPERTIES POSITION_INDEPENDENT_CODE ON MERGEWISE_VENDOR CUDA::cupti)
else()
  message(STATUS "Activity of GPUs by CUPTI: left out (no cupti.h or libcupti)")
endif()
