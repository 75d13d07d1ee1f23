# SPDX-License-Identifier: Apache-2.0
mergewise_library(traces
  SOURCES
    busy_time.cpp
    torch_trace.cpp
    torch_trace_collector.cpp
    torch_trace_copies.cpp
    torch_trace_events.cpp
    torch_trace_file.cpp
    torch_trace_inputs.cpp
    torch_trace_layers.cpp
    torch_trace_mending.cpp
    torch_trace_names.cpp
    torch_trace_notes.cpp
    torch_trace_origins.cpp
    torch_trace_passes.cpp
    torch_trace_processes.cpp
    torch_trace_steps.cpp
    torch_trace_stream.cpp
    torch_trace_trunk.cpp
  DEPENDS mergewise::stats mergewise::workloads
  PRIVATE fmt::fmt nlohmann_json::nlohmann_json ZLIB::ZLIB)
