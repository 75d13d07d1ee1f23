# SPDX-License-Identifier: Apache-2.0
mergewise_library(kernels
  SOURCES
    blocks/block_calls.cpp blocks/block_layout.cpp blocks/host_block_compressor.cpp blocks/host_blocks.cpp
    blocks/reference_means.cpp compute/convolution_plan.cpp
    compute/ceilings.cpp compute/gemm_buffers.cpp compute/gemm_compute.cpp compute/gemm_pass.cpp
    compute/gemm_plan.cpp compute/layer_timing.cpp compute/background_load.cpp compute/planned_compute.cpp
    compute/openblas.cpp compute/operand_places.cpp compute/timed_compute.cpp
    compress/compressor.cpp compress/host_compressor.cpp compress/host_stream_compressor.cpp
    compress/widening.cpp primitives/bucket_layout.cpp
    primitives/host/host_tools.cpp primitives/host/isa.cpp primitives/host/thread_pool.cpp primitives/host/top_k.cpp
  DEPENDS mergewise::device mergewise::workloads
  PRIVATE fmt::fmt ${CMAKE_DL_LIBS})
target_include_directories(mergewise_kernels SYSTEM PRIVATE ${MERGEWISE_OPENBLAS_HEADERS})
target_compile_definitions(mergewise_kernels PRIVATE MERGEWISE_OPENBLAS="${BLAS_openblas_LIBRARY}")
# In an included source, g++ objects to a class with a member of an unnamed namespace.
set_source_files_properties(primitives/host/top_k.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# The hot loops, once for each instruction set: primitives/README.md.
# Nothing depends on floating-point traps or on errno.
set(loops blocks/block_loops.cpp compress/host_quantizers.cpp compress/host_sparsifiers.cpp primitives/host/top_k_loops.cpp)
set(isas baseline)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|AMD64)$")
  list(APPEND isas avx2 avx512)
endif()
set(flags_baseline "")
set(flags_avx2 -mavx2 -mfma -mf16c)
set(flags_avx512 ${flags_avx2} -mavx512f -mavx512bw -mavx512dq -mavx512vl -mprefer-vector-width=512)
foreach(isa ${isas})
  add_library(mergewise_kernels_${isa} OBJECT ${loops})
  # They share few headers, and what is inlined in one must not depend on the size of another.
  set_target_properties(mergewise_kernels_${isa} PROPERTIES UNITY_BUILD OFF)
  # The shared library of kernels/capi takes the same objects. They are hidden, so that calls among them stay direct.
  set_target_properties(mergewise_kernels_${isa} PROPERTIES POSITION_INDEPENDENT_CODE ON CXX_VISIBILITY_PRESET hidden)
  set_property(GLOBAL APPEND PROPERTY mergewise_kernel_loops $<TARGET_OBJECTS:mergewise_kernels_${isa}>)
  target_link_libraries(mergewise_kernels_${isa} PRIVATE mergewise_options)
  target_compile_definitions(mergewise_kernels_${isa} PRIVATE MERGEWISE_ISA=${isa})
  target_compile_options(mergewise_kernels_${isa} PRIVATE ${flags_${isa}} -fno-trapping-math -fno-math-errno)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND NOT isa STREQUAL "baseline")
    # GCC copies unknown lengths with rep movs, whose fixed overhead exceeds the time to encode a tile.
    target_compile_options(mergewise_kernels_${isa} PRIVATE -mmemcpy-strategy=libcall:-1:noalign
                                                            -mmemset-strategy=libcall:-1:noalign)
  endif()
  target_sources(mergewise_kernels PRIVATE $<TARGET_OBJECTS:mergewise_kernels_${isa}>)
  if(MERGEWISE_TESTS)
    add_test(NAME KernelLoops.HaveNoWeakSymbols.${isa}
             COMMAND ${CMAKE_COMMAND} -DNM=${CMAKE_NM} -DISA=${isa} "-DOBJECTS=$<TARGET_OBJECTS:mergewise_kernels_${isa}>"
                     -P ${CMAKE_CURRENT_SOURCE_DIR}/primitives/host/no_weak_symbols.cmake)
    set_tests_properties(KernelLoops.HaveNoWeakSymbols.${isa} PROPERTIES LABELS cpu.unit)
  endif()
endforeach()

# Lambdas that run on the device; sums rounded as on the host (no fused multiply-add), so that messages have its bits.
mergewise_cuda_library(kernels_cuda
  SOURCES blocks/cuda_block_compressor.cpp blocks/cuda_blocks.cu
          compress/cuda_compressor.cu compress/cuda_stream_compressor.cpp compress/cuda_widening.cu
  DEPENDS mergewise::kernels mergewise::device_cuda)
if(mergewise_cuda)
  target_compile_options(mergewise_kernels_cuda PRIVATE
                         $<$<COMPILE_LANGUAGE:CUDA>:--extended-lambda;--fmad=false>)
  # kernels/capi takes these objects alone, and a unity build would merge them with the other CUDA source.
  set_source_files_properties(blocks/cuda_blocks.cu compress/cuda_compressor.cu PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endif()

mergewise_cuda_library(kernels_compute_cuda
  SOURCES compute/cuda/cublas.cpp compute/cuda/gemm_compute.cpp compute/cuda/gemm_pass.cpp
          compute/cuda/memory_work.cu compute/cuda/timed_compute.cpp
          compute/cuda/convolution_check.cpp compute/cuda/cudnn.cpp compute/cuda/cudnn_api.cpp
  DEPENDS mergewise::kernels mergewise::device_cuda
  PRIVATE fmt::fmt ${CMAKE_DL_LIBS}
  VENDOR CUDA::cublas)
