# SPDX-License-Identifier: Apache-2.0
mergewise_library(cluster_check
  SOURCES stragglers.cpp check.cpp check_text.cpp host_checks.cpp host_list.cpp host_transport.cpp link_survey.cpp group_control_plane.cpp
          adapters.cpp bus_rates.cpp expected_rates.cpp slow_hosts.cpp
          cpu_need.cpp pair_probe.cpp rank_facts.cpp rdma_ports.cpp probe_rounds.cpp slow_links.cpp gpu_pairs.cpp network_checks.cpp
  DEPENDS mergewise::backend
  PRIVATE fmt::fmt)
