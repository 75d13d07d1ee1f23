# SPDX-License-Identifier: Apache-2.0
mergewise_library(advice
  SOURCES better_buckets.cpp case_diagnosis.cpp case_diagnosis_text.cpp case_exposure.cpp case_remedy.cpp causes.cpp
          stored_result.cpp
          explanation.cpp recommendation.cpp recommendation_text.cpp
  DEPENDS mergewise::prepare mergewise::result
  PRIVATE fmt::fmt)
mergewise_untimed(mergewise_advice)
