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
    user_model.cpp
    user_model_layers.cpp
    user_model_yaml.cpp
    vgg.cpp
    workload.cpp
  DEPENDS mergewise::config
  PRIVATE fmt::fmt nlohmann_json::nlohmann_json)
