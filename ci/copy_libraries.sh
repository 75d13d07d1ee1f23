#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Copies the libraries that an installation needs into its lib/, with their licenses: for the bundle and the wheel.
# Usage: ci/copy_libraries.sh PREFIX OPENBLAS     (the program loads OpenBLAS only when it multiplies, so ldd misses it)
set -euo pipefail
prefix=$1 blas=$2

# The loader's name for a library, and the file that it takes here. What is not named here belongs to the target.
# libibverbs, which NCCL uses too, and libudev must fit the target's drivers: ours are for where there are none.
copy_library() {
  local name=$1 file=$2 place=lib package
  case $name in
    libc.so.* | libm.so.* | libdl.so.* | librt.so.* | libutil.so.* | libpthread.so.* | libresolv.so.* | ld-linux*) return ;;
    libstdc++.so.* | libgcc_s.so.*) return ;; # Debian's needs a newer libc than all the rest
    libcuda* | libcublas* | libcupti* | libnccl*) return ;;
    libibverbs.so.* | libnl-* | libudev.so.*) place=lib/fallback ;;
  esac
  install -D -m 755 "$file" "$prefix/$place/$name"
  patchelf --set-rpath "\$ORIGIN:/usr/lib/$(uname -m)-linux-gnu:/usr/lib64:\$ORIGIN/fallback" "$prefix/$place/$name"
  if package=$(dpkg-query --search "*/$(basename "$(readlink -f "$file")")" 2>/dev/null | sed -n '1s/:.*//p'); then
    install -D -m 644 "/usr/share/doc/$package/copyright" "$prefix/share/licenses/$package"
  else
    echo "copy_libraries: $file is of no Debian package: add its license before you pass this build on" >&2
  fi
}

shopt -s nullglob # no libexec/ without CUDA
needed=$(ldd "$prefix"/{bin,lib,libexec}/* "$blas" | awk '$2 == "=>" && $3 ~ "^/" {print $1, $3}' | sort -u)
if [ -n "$blas" ]; then copy_library libopenblas.so.0 "$blas"; fi
while read -r name file && [ -n "$name" ]; do copy_library "$name" "$file"; done <<<"$needed"
