# SPDX-License-Identifier: Apache-2.0
mergewise_library(advice
  SOURCES better_buckets.cpp causes.cpp explanation.cpp recommendation.cpp recommendation_text.cpp
  DEPENDS mergewise::prepare mergewise::result
  PRIVATE fmt::fmt)
mergewise_untimed(mergewise_advice)
