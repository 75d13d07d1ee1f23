# SPDX-License-Identifier: Apache-2.0
mergewise_test(unit_cluster_check
  SOURCES expected_rates_test.cpp stragglers_test.cpp host_checks_test.cpp link_survey_test.cpp probe_rounds_test.cpp network_checks_test.cpp
  DEPENDS mergewise::cluster_check
  LABELS unit TIER slow)
