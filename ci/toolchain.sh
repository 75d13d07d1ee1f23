#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Makes conda-forge's g++ 16 and CMake 4.4 the defaults of a Debian or Ubuntu container or CI runner, whose own are older.
# Usage: ci/toolchain.sh     (as root, with micromamba, mamba or conda on PATH)
# It writes /opt/mergewise-toolchain and /usr/local/bin, and all programs of the machine then load the new libstdc++.
# The distribution's g++ stays in /usr/bin, for nvcc. On a machine that others use, take environment.yml instead.
set -euo pipefail

die() { echo "toolchain: $*" >&2; exit 1; }

[ $# -eq 0 ] || die "usage: ci/toolchain.sh"
[ "$(id -u)" -eq 0 ] || die "this changes the machine's compiler, which needs root: use sudo, or environment.yml (docs/install.md)"
tool=$(type -P micromamba || type -P mamba || type -P conda) ||
  die "this needs micromamba, mamba or conda on PATH: install one (docs/install.md)"
[ "$(uname -m)" = x86_64 ] || die "this is for x86-64: on $(uname -m), take environment.yml (docs/install.md)"

root=/opt/mergewise-toolchain
create() { "$tool" create --yes --quiet --override-channels --channel conda-forge --prefix "$@" >/dev/null; }
rm -rf "$root"
create "$root/cmake" 'cmake=4.4'
# Its dependencies would add a glibc of conda's, which the distribution's libraries do not fit.
create "$root/gcc" --no-deps {gcc_impl,gxx_impl,libgcc-devel,libstdcxx-devel}_linux-64=16 {binutils,ld}_impl_linux-64 \
  {libgcc,libgomp,libsanitizer,libstdcxx}=16

ln -sf "$root"/cmake/bin/{cmake,cpack,ctest} /usr/local/bin
for name in gcc g++; do
  rm -f "/usr/local/bin/$name"
  printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$root/gcc/bin/x86_64-conda-linux-gnu-$name" >"/usr/local/bin/$name"
  chmod 755 "/usr/local/bin/$name"
done
ln -sf gcc /usr/local/bin/cc
ln -sf g++ /usr/local/bin/c++
gcc_directory=$(echo "$root/gcc/lib/gcc/x86_64-conda-linux-gnu"/16.*)
# Debian keeps the C library in directories that are named after the architecture.
printf '\n*multilib:\n.:../lib:x86_64-linux-gnu ;\n\n' >>"$gcc_directory/specs"
# The loader finds libstdc++ by itself, so that no program carries a path of this machine.
sed -i "s|%{!static:-rpath $root/gcc/lib}||" "$gcc_directory/specs"
echo "$root/gcc/lib" >/etc/ld.so.conf.d/00-mergewise-toolchain.conf
ldconfig
# clang 22 reads this file next to itself, also if it is installed later, and then takes the same libstdc++.
mkdir -p /usr/lib/llvm-22/bin
echo "--gcc-install-dir=$gcc_directory" >"/usr/lib/llvm-22/bin/x86_64-pc-linux-gnu.cfg"
echo "toolchain: g++ $(/usr/local/bin/g++ -dumpfullversion) and $(/usr/local/bin/cmake --version | sed -n 1p) are in /usr/local/bin"
