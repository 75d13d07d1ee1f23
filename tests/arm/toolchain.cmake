# SPDX-License-Identifier: Apache-2.0
# clang as a cross compiler for aarch64, since neither Debian nor conda-forge has g++ 16 as one, with
# the libraries that ci/support/arm_libraries.sh unpacks.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_CXX_COMPILER clang++-22)
set(CMAKE_CXX_COMPILER_TARGET aarch64-linux-gnu)
set(CMAKE_LIBRARY_ARCHITECTURE aarch64-linux-gnu)
get_filename_component(root ${CMAKE_CURRENT_LIST_DIR}/../../build/arm-libraries ABSOLUTE)
set(CMAKE_FIND_ROOT_PATH ${root})
foreach(kind INCLUDE LIBRARY PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(ENV{PKG_CONFIG_LIBDIR} ${root}/usr/lib/aarch64-linux-gnu/pkgconfig)
# Unpacking makes none of the links by which Debian chooses a BLAS.
set(CMAKE_INCLUDE_PATH /usr/include/aarch64-linux-gnu/openblas-pthread)
set(CMAKE_LIBRARY_PATH /usr/lib/aarch64-linux-gnu/openblas-pthread /lib/aarch64-linux-gnu)
file(GLOB gcc ${root}/gcc/lib/gcc/aarch64-conda-linux-gnu/16.*)
set(CMAKE_CXX_FLAGS_INIT
    "--gcc-install-dir=${gcc} -isystem ${root}/usr/include/aarch64-linux-gnu -idirafter /usr/aarch64-linux-gnu/include")
set(libraries ${root}/gcc/lib:${root}/usr/lib/aarch64-linux-gnu:${root}/lib/aarch64-linux-gnu)
set(CMAKE_LINKER_TYPE LLD)
add_link_options(-B/usr/aarch64-linux-gnu/lib -L/usr/aarch64-linux-gnu/lib -L${root}/gcc/lib
                 LINKER:--disable-new-dtags,-rpath,${libraries})
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -L /usr/aarch64-linux-gnu)
