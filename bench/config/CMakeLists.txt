# SPDX-License-Identifier: Apache-2.0
mergewise_library(config
  SOURCES choices.cpp config_keys.cpp config_readers.cpp document.cpp duration.cpp file_kind.cpp grad_dtype.cpp node.cpp
          json_member.cpp parse.cpp read_json.cpp read_yaml.cpp resolve_config.cpp run_config_json.cpp
          run_request.cpp simulate_config.cpp memory_config.cpp other_names.cpp
  DEPENDS mergewise::core nlohmann_json::nlohmann_json
  PRIVATE fmt::fmt)
# The target has a namespace from yaml-cpp 0.8 on.
if(TARGET yaml-cpp::yaml-cpp)
  target_link_libraries(mergewise_config PRIVATE yaml-cpp::yaml-cpp)
else()
  target_link_libraries(mergewise_config PRIVATE yaml-cpp)
endif()
