# SPDX-License-Identifier: Apache-2.0
mergewise_library(layers
  SOURCES measure_layers.cpp
  DEPENDS mergewise::kernels mergewise::workloads
  PRIVATE fmt::fmt)
