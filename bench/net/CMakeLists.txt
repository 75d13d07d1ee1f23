# SPDX-License-Identifier: Apache-2.0
mergewise_library(net
  SOURCES host_name.cpp link_signs.cpp socket.cpp
  DEPENDS mergewise::core
  PRIVATE fmt::fmt)
