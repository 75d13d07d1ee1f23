# SPDX-License-Identifier: Apache-2.0
# Tests link this mock instead of the CUDA runtime if they include a .cuh file or use a library that
# mergewise_cuda_library() declares.
mergewise_library(fake_cuda
  SOURCES clock_engine.cpp deferring_engine.cpp fake_gpus.cpp gpus.cpp graphs.cpp memory.cpp streams.cpp
  DEPENDS mergewise::simt mergewise_cuda_headers
  PRIVATE fmt::fmt)
target_compile_definitions(mergewise_fake_cuda PUBLIC MERGEWISE_SIMT_HEADER="tests/emulation/mocks/cuda/kernels.hpp")
mergewise_untimed(mergewise_fake_cuda)
