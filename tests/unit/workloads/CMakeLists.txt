# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_workloads
  SOURCES
    accelerator_test.cpp
    builder_test.cpp
    eager_traffic_test.cpp
    golden_models_test.cpp
    layer_work_test.cpp
    ready_times_test.cpp
    roofline_table_test.cpp
    timings_test.cpp
    transformers_test.cpp
    user_model_layers_test.cpp
    user_model_test.cpp
    workload_test.cpp
  DEPENDS mergewise::workloads nlohmann_json::nlohmann_json fmt::fmt
  LABELS unit)

# golden_models_test.cpp makes its tests from the files that it finds: they are listed anew when a file comes or goes.
file(GLOB golden_models CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/golden/models/*.json)
set_property(TARGET unit_workloads PROPERTY LINK_DEPENDS ${golden_models})
