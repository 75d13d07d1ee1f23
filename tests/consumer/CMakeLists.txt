# SPDX-License-Identifier: Apache-2.0
# Somebody else's project, which uses the installed libraries (docs/install.md). ci/tests/test_install.py builds it.
cmake_minimum_required(VERSION 4.4)
project(consumer LANGUAGES CXX)

find_package(mergewise 0.1 REQUIRED)
add_executable(plan_profile plan_profile.cpp)
target_link_libraries(plan_profile PRIVATE mergewise::strategies)
