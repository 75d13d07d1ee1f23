# SPDX-License-Identifier: Apache-2.0
if(TARGET mergewise_compress)
  add_executable(print_digests EXCLUDE_FROM_ALL print_digests.cpp)
  target_link_libraries(print_digests PRIVATE mergewise::strategies fmt::fmt $<TARGET_FILE:mergewise_compress>)
  add_dependencies(print_digests mergewise_compress)
  mergewise_untimed(print_digests)
endif()
