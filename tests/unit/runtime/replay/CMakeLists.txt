# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_replay
  SOURCES
    overlap_check_test.cpp compressed_replay_test.cpp plan_benchmark_test.cpp far_device_test.cpp gradients_test.cpp
    half_gradients_test.cpp lockstep_test.cpp search_evaluator_test.cpp replayer_test.cpp spans_test.cpp
    eager_host_test.cpp messages_test.cpp topology_test.cpp
  DEPENDS allocation_counter mergewise::calibration mergewise::replay mergewise::strategies
  LABELS unit)
add_subdirectory(cuda)
