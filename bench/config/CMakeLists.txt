# SPDX-License-Identifier: Apache-2.0
mergewise_library(config
  SOURCES choices.cpp config_keys.cpp config_readers.cpp document.cpp duration.cpp file_kind.cpp grad_dtype.cpp node.cpp
          json_member.cpp parse.cpp read_json.cpp read_yaml.cpp run_config.cpp run_config_json.cpp simulate_config.cpp
          memory_config.cpp
  DEPENDS mergewise::core nlohmann_json::nlohmann_json
  PRIVATE fmt::fmt yaml-cpp)
