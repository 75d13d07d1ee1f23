# SPDX-License-Identifier: Apache-2.0

# mergewise_benchmark(NAME SOURCES a.cpp ... DEPENDS mergewise::core ... SMOKE REGEX): a program, and a test that runs
# those of its benchmarks that the expression names, briefly: nothing else would notice that it is broken. Without SMOKE there is no test.
function(mergewise_benchmark name)
  cmake_parse_arguments(arg "" "SMOKE" "SOURCES;DEPENDS" ${ARGN})
  add_executable(${name} ${arg_SOURCES})
  target_link_libraries(${name} PRIVATE mergewise_options ${arg_DEPENDS} benchmark::benchmark)
  if(MERGEWISE_TESTS AND MERGEWISE_ALL_TESTS AND arg_SMOKE)
    add_test(NAME Benchmarks.Run.${name}
             COMMAND ${name} --benchmark_min_time=0.001 "--benchmark_filter=${arg_SMOKE}")
    math(EXPR timeout "60 * ${mergewise_timeout_factor}")
    # A benchmark that fails, and an expression that names none, leave the exit status at 0.
    set_tests_properties(Benchmarks.Run.${name} PROPERTIES
      LABELS extended.unit TIMEOUT ${timeout} FAIL_REGULAR_EXPRESSION "ERROR;Failed to match")
  endif()
endfunction()

# Hand-offs of the host's streams, and what a timed iteration costs.
mergewise_benchmark(micro_streams SOURCES streams.cpp DEPENDS mergewise::kernels SMOKE "hand_off|throughput")

# The planners over the number of tensors, and the timeline.
mergewise_benchmark(micro_planners SOURCES planners.cpp timeline.cpp DEPENDS mergewise::strategies SMOKE "/(128|161)$")

# The communicator's all-reduce against Gloo's own.
mergewise_benchmark(micro_allreduce SOURCES allreduce.cpp DEPENDS mergewise::collective fmt::fmt SMOKE one_round)

# How long building each model takes.
mergewise_benchmark(micro_networks SOURCES models.cpp DEPENDS mergewise::workloads SMOKE .)

# A simulated case from a cluster's description to its timeline.
mergewise_benchmark(micro_simulation SOURCES simulation.cpp DEPENDS mergewise::strategies mergewise::workloads
                    SMOKE "/8$")

# The CPU's compressor kernels, compared with a copy and a triad.
mergewise_benchmark(micro_compressors SOURCES compressors.cpp DEPENDS mergewise::kernels
                    SMOKE "^signsgd_none/decompress/one/baseline/threads:1/|^int4/reduce/baseline/")

# A GPU's peak rates, and its compressors compared with them. Its test runs on a mock GPU, in tests/unit/kernels/cuda.
if(TARGET mergewise_kernels_compute_cuda)
  mergewise_benchmark(micro_gpu SOURCES gpu.cpp DEPENDS mergewise::kernels_cuda mergewise::kernels_compute_cuda)
  mergewise_gpu_check(micro_gpu)
endif()
