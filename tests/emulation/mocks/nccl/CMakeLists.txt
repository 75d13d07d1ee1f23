# SPDX-License-Identifier: Apache-2.0
# Tests link this mock instead of NCCL, together with mergewise::collective_nccl_mocked.
mergewise_library(fake_nccl
  SOURCES arguments.cpp fake_nccl.cpp process_ranks.cpp request.cpp
  DEPENDS mergewise::fake_cuda
  PRIVATE mergewise::collective fmt::fmt)
# In an included source, g++ objects to a class with a member of an unnamed namespace.
set_target_properties(mergewise_fake_nccl PROPERTIES UNITY_BUILD OFF)
mergewise_untimed(mergewise_fake_nccl)
