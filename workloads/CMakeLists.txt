# SPDX-License-Identifier: Apache-2.0
mergewise_library(workloads
  SOURCES
    accelerator.cpp
    backward_layers.cpp
    bert.cpp
    builder.cpp
    densenet.cpp
    googlenet.cpp
    inception_v3.cpp
    inception_v4.cpp
    layer_work.cpp
    measured_model.cpp
    model.cpp
    model_file.cpp
    registry.cpp
    resnet.cpp
    roofline.cpp
    timings.cpp
    torch_trace.cpp
    torch_trace_collector.cpp
    torch_trace_events.cpp
    torch_trace_file.cpp
    torch_trace_inputs.cpp
    torch_trace_mending.cpp
    torch_trace_names.cpp
    torch_trace_notes.cpp
    torch_trace_origins.cpp
    torch_trace_passes.cpp
    torch_trace_processes.cpp
    torch_trace_steps.cpp
    user_model.cpp
    user_model_layers.cpp
    user_model_yaml.cpp
    vgg.cpp
    workload.cpp
  DEPENDS mergewise::config
  PRIVATE fmt::fmt nlohmann_json::nlohmann_json ZLIB::ZLIB)
