# SPDX-License-Identifier: Apache-2.0
mergewise_library(fake_nvml
  SOURCES fake_nvml.cpp
  DEPENDS mergewise::fake_cuda)
