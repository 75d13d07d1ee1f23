#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Copies the libraries that an installation needs into its lib/, with their licenses: for the bundle and the wheel.
# Usage: ci/packaging/copy_libraries.sh PREFIX OPENBLAS [NVIDIA_DIRECTORIES]
# The program loads OpenBLAS only when it multiplies, so ldd misses it.
# NVIDIA_DIRECTORIES, separated by colons, are where an installation in conda first looks for NCCL and cuBLAS.
# With MERGEWISE_REQUIRE_LICENSES=1, a license that is not found is an error.
set -euo pipefail
prefix=$1 blas=$2 nvidia=${3:-}

# Prints the conda environment that a file is in, if any.
environment_of() {
  local directory=${1%/*}
  while [[ $directory == /* ]] && ! [ -d "$directory/conda-meta" ]; do directory=${directory%/*}; done
  if [[ $directory == /* ]]; then echo "$directory"; fi
}

# Where the libraries come from: the conda environment that has OpenBLAS, else the system.
conda=$(environment_of "$blas")

# The file, and the pattern by which dpkg knows it.
copy_license() {
  local file=$1 pattern=${2:-$1} package environment
  environment=$(environment_of "$file")
  if [ -n "$environment" ]; then
    if python3 "$(dirname "$0")/conda_license.py" "$environment" "$file" "$prefix/share/licenses"; then return; fi
  elif package=$(dpkg-query --search "$pattern" 2>/dev/null | sed -n '1s/:.*//p') &&
    install -D -m 644 "/usr/share/doc/$package/copyright" "$prefix/share/licenses/$package"; then
    return
  fi
  echo "copy_libraries: no package has a license text for $file: add it before you pass this build on" \
    "${environment:+(if the package cache was cleaned, create $environment again)}" >&2
  [ -z "${MERGEWISE_REQUIRE_LICENSES:-}" ]
}

# The loader's name for a library, and the file that it takes here. What is not named here belongs to the target.
# libibverbs, which NCCL uses too, and libudev must fit the target's drivers: ours are for where there are none.
copy_library() {
  local name=$1 file=$2 place=lib
  case $name in
    libc.so.* | libm.so.* | libdl.so.* | librt.so.* | libutil.so.* | libpthread.so.* | libresolv.so.* | ld-linux*) return ;;
    # Few distributions have the runtime of g++ 16, but the conda environment that we are installed in does.
    libstdc++.so.* | libgcc_s.so.*) if [ -n "$conda" ]; then return; fi ;;
    libcuda* | libcublas* | libcupti* | libnccl*) return ;;
    libibverbs.so.* | libnl-* | libudev.so.*) place=lib/fallback ;;
  esac
  install -D -m 755 "$file" "$prefix/$place/$name"
  if [[ $name == libstdc++* ]]; then strip "$prefix/$place/$name"; fi # Conda's has 20 MB of debugging information.
  # Conda's ICU needs the libstdc++ of the environment that it is installed in.
  local own=\$ORIGIN${conda:+:\$ORIGIN/../../../..}
  patchelf --set-rpath "$own:/usr/lib/$(uname -m)-linux-gnu:/usr/lib64:\$ORIGIN/fallback" "$prefix/$place/$name"
  copy_license "$file" "*/$(basename "$(readlink -f "$file")")"
}

shopt -s nullglob # no libexec/ without CUDA
ours=("$prefix"/{bin,lib,libexec}/*)
if [ -n "$conda" ]; then unset LD_LIBRARY_PATH; fi # A cluster's modules must not replace the environment's libraries.
needed=$(ldd "${ours[@]}" "$blas" | awk '$2 == "=>" && $3 ~ "^/" {print $1, $3}' | sort -u)
if [ -n "$blas" ]; then copy_library libopenblas.so.0 "$blas"; fi
while read -r name file && [ -n "$name" ]; do copy_library "$name" "$file"; done <<<"$needed"

# What is compiled into the binary and its modules.
compiled_in=("${conda:-/usr}"/include/{CLI/CLI.hpp,fmt/format.h,nlohmann/json.hpp,yaml-cpp/yaml.h})
if [ -n "$conda" ]; then
  compiled_in+=("$conda/lib/libstdc++.so.6")
  if [ -e "$prefix/lib/mergewise_gpu.so" ] || [ -e "$prefix/lib/libmergewise_compress_cuda.so" ]; then
    compiled_in+=("$conda"-cuda/targets/*/{lib/libcudart_static.[a],include/{cccl/cub/cub.cu[h],nvtx3/nvToolsExt.[h]}})
  fi
fi
for file in "${compiled_in[@]}"; do
  if [ -e "$file" ]; then copy_license "$file"; fi
done

# Conda's compiler makes a binary search the environment that built it, even before LD_LIBRARY_PATH. It gets instead the
# lib/ of the environment that it is installed in, where PyTorch may have put cuBLAS and NCCL. Those of the build come first.
if [ -n "$conda" ]; then
  for file in "${ours[@]}"; do
    patchelf --remove-rpath "$file"
    patchelf --set-rpath "\$ORIGIN/../lib:${nvidia:+$nvidia:}\$ORIGIN/../../../..:/usr/local/cuda/lib64" "$file"
  done
fi
