# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Sourced in the checkout by build.sh and wheel.sh, so that they share the compiler cache. Sets `options`, for CMake.
options=("-DMERGEWISE_ONE_GPU_TARGET=${MERGEWISE_ONE_GPU_TARGET:-OFF}" "-DMERGEWISE_QUICK_BUILD=${MERGEWISE_QUICK_BUILD:-ON}")
# ccache tells a wrapper script's compiler by its name, and shares no precompiled header of an unknown one between checkouts.
export CXX=${CXX:-g++}
# Warnings are errors with the compilers we build with every day; a newer one may well warn of more.
case "$("$CXX" -dumpversion 2>/dev/null)" in
  16 | 16.* | 22.*) options+=(-DMERGEWISE_WERROR=ON) ;; # g++ 16, clang 22
  *) options+=(-DMERGEWISE_WERROR=OFF) ;;
esac
# What was compiled before, in whatever directory, need not be compiled again.
if command -v ccache >/dev/null; then
  export CMAKE_CXX_COMPILER_LAUNCHER=ccache CMAKE_CUDA_COMPILER_LAUNCHER=ccache CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1
  export CCACHE_SLOPPINESS=pch_defines,time_macros # or it keeps nothing that uses a precompiled header
fi
# Compilers are a tenth faster with their heap in huge pages.
export GLIBC_TUNABLES=${GLIBC_TUNABLES:-glibc.malloc.hugetlb=1}
