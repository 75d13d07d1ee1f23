# SPDX-License-Identifier: Apache-2.0
mergewise_library(advice
  SOURCES advice.cpp advice_json.cpp advice_table.cpp advice_text.cpp bucket_caps.cpp choice.cpp framework.cpp
          predicted_candidates.cpp result_advice.cpp setting.cpp strategy_names.cpp training_code.cpp uncertainty.cpp
  DEPENDS mergewise::loaders mergewise::result mergewise::verdict
  PRIVATE fmt::fmt)
