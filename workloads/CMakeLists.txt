# SPDX-License-Identifier: Apache-2.0
mergewise_library(workloads
  SOURCES
    accelerator.cpp
    backward_layers.cpp
    layer_work.cpp
    measured_model.cpp
    model.cpp
    model_file.cpp
    networks/bert.cpp
    networks/builder.cpp
    networks/densenet.cpp
    networks/googlenet.cpp
    networks/gpt2.cpp
    networks/inception_v3.cpp
    networks/inception_v4.cpp
    networks/llama.cpp
    networks/registry.cpp
    networks/resnet.cpp
    networks/vgg.cpp
    networks/vit.cpp
    roofline.cpp
    timings.cpp
    user_model.cpp
    user_model_layers.cpp
    user_model_yaml.cpp
    workload.cpp
  DEPENDS mergewise::config
  PRIVATE fmt::fmt nlohmann_json::nlohmann_json)
