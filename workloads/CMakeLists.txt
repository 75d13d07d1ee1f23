# SPDX-License-Identifier: Apache-2.0
mergewise_library(workloads
  SOURCES
    accelerator.cpp
    activations.cpp
    backward_layers.cpp
    eager_traffic.cpp
    layer_work.cpp
    loss_work.cpp
    measured_model.cpp
    model.cpp
    model_file.cpp
    models/bert.cpp
    models/builder.cpp
    models/densenet.cpp
    models/googlenet.cpp
    models/gpt2.cpp
    models/hugging_face.cpp
    models/inception_v3.cpp
    models/inception_v4.cpp
    models/llama.cpp
    models/registry.cpp
    models/resnet.cpp
    models/vgg.cpp
    models/vit.cpp
    recorded_model.cpp
    roofline.cpp
    segments.cpp
    timings.cpp
    user_model.cpp
    user_model_layers.cpp
    user_model_yaml.cpp
    workload.cpp
  DEPENDS mergewise::config
  PRIVATE fmt::fmt nlohmann_json::nlohmann_json)
