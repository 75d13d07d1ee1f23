# SPDX-License-Identifier: Apache-2.0
mergewise_library(torch_trace_fsdp
  SOURCES traced_settings.cpp
  DEPENDS mergewise::sharding mergewise::torch_trace_steps)
