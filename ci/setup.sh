#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs what is missing on Debian or Ubuntu, and the report's Python environment in .venv.
# Usage: ci/setup.sh [--describe] [--packages-only] [--compilers] [--cpu-tests | --tests | --nightly]
# Each option adds to the one before it, for a tier of ci/test.sh. --describe says what that is, and installs nothing.
# --packages-only stops after the system packages, which are all that the compiler needs.
# --compilers adds what a build for Arm needs, and qemu.
set -euo pipefail
cd "$(dirname "$0")/.."

say() { echo "setup: $*"; }
die() { echo "setup: $*" >&2; exit 1; }

compilers=no describe=no packages_only=no tests=no nightly=no extra=''
for argument in "$@"; do
  case $argument in
    --describe) describe=yes ;;
    --packages-only) packages_only=yes ;;
    --compilers) compilers=yes ;;
    --cpu-tests) extra=${extra:-[cpu-test]} ;;
    --tests) tests=yes extra='[test]' ;;
    --nightly) tests=yes nightly=yes extra='[test]' ;;
    *) die "unknown argument '$argument'; usage: ci/setup.sh [--describe] [--packages-only] [--compilers] [--cpu-tests | --tests | --nightly]" ;;
  esac
done

if [ "$describe" = yes ]; then
  say "where they are missing, apt installs Ninja, ccache, Gloo, OpenBLAS and small libraries. That needs root"
  say "or sudo; docs/install.md has a way without. pip installs matplotlib, SciPy${extra:+, pytest} and a few others into .venv,"
  say "and NVIDIA's NVTX headers into build/nvtx."
  if [ "$tests" = yes ]; then
    say "these tests also need clang 22, Slurm, Open MPI, Chromium, LaTeX and the distribution's PyTorch from apt, and a current"
    say "PyTorch with Transformers, Diffusers, timm, Lightning, DeepSpeed and Megatron Core in .venv-torch (about 2 GB)."
    say "pip also installs MkDocs and NVIDIA's disassembler into .venv."
  fi
  if [ "$nightly" = yes ]; then
    say "the nightly tests also need PyTorch's CUDA wheel in .venv-cuda-torch (5.5 GB). They install CUDA 12 below build/"
    say "with micromamba, mamba or conda, one of which must be on PATH."
  fi
  exit
fi

# Debian 12 and Ubuntu 24.04 have neither, so apt cannot help, and nothing is installed in vain.
need_version() { # NAME OLDEST FOUND
  printf '%s\n' "$2" "${3:-0}" | sort --version-sort --check=quiet ||
    die "this needs $1 $2 or later on PATH, found ${3:-none}: docs/install.md#the-compiler says how to get it"
}
need_version 'g++' 16 "$("${CXX:-g++}" -dumpversion 2>/dev/null)"
need_version CMake 4.4 "$(cmake --version 2>/dev/null | sed -n 's/^cmake version //p')"

# "a?": left out where the distribution has none.
packages=(
  build-essential ca-certificates ccache git ninja-build pkg-config python3-venv
  libgloo-dev? libyaml-cpp-dev nlohmann-json3-dev libcli11-dev libfmt-dev libopenblas-dev
  libhwloc-dev libgtest-dev libgmock-dev libbenchmark-dev patchelf zlib1g-dev
)
clang=('clang-22?' 'lld-22?')
if [ "$tests" = yes ]; then
  packages+=("${clang[@]}" clang-format-22? clang-tidy-22? libclang-rt-22-dev? llvm-22?
             codespell fonts-liberation iproute2 libzstd-dev python3-torch? python3-torchvision? python3-yaml shellcheck
             mpich munge openmpi-bin slurm-client slurmctld slurmd texlive-latex-recommended zsh fish)
fi
if [ "$nightly" = yes ]; then packages+=(bible-kjv dataset-fashion-mnist); fi
if [ "$compilers" = yes ]; then packages+=("${clang[@]}" libc6-dev-arm64-cross qemu-user); fi
distribution=$(sed -n 's/^ID=//p' /etc/os-release 2>/dev/null) || distribution=
# Ubuntu's chromium package is a snap, which containers and headless machines cannot run.
if [ "$tests" = yes ] && [ "$distribution" != ubuntu ]; then packages+=(chromium); fi

as_root() {
  if [ "$(id -u)" -eq 0 ]; then
    env DEBIAN_FRONTEND=noninteractive "$@"
  elif command -v sudo >/dev/null; then
    sudo env DEBIAN_FRONTEND=noninteractive "$@"
  else
    die "root or sudo is needed to install: ${missing[*]}"
  fi
}

# Prints those of `packages` that are not installed.
list_missing() {
  local installed entry
  installed=$(dpkg-query -W -f='${Package}:${db:Status-Status}\n' | grep ':installed$')
  for entry in "${packages[@]}"; do
    grep -qxF "${entry%\?}:installed" <<<"$installed" || echo "$entry"
  done
}

candidate_of() { apt-cache policy "$1" | awk '$1 == "Candidate:" && $2 != "(none)" {print $2}'; }

# Prints the package to install for each argument; those marked "?" may have none.
choose() {
  local entry
  for entry in "$@"; do
    if [ -n "$(candidate_of "${entry%\?}")" ]; then
      echo "${entry%\?}"
    elif [ "${entry%\?}" = "$entry" ]; then
      die "this distribution has no package $entry"
    fi
  done
}

# True when all that is missing may be missing and the package lists, which are there, do not have it.
only_unavailable() {
  local entry
  compgen -G '/var/lib/apt/lists/*_Packages*' >/dev/null || return 1
  for entry in "$@"; do
    if [ "${entry%\?}" = "$entry" ] || [ -n "$(candidate_of "${entry%\?}")" ]; then return 1; fi
  done
}

install_packages() {
  mapfile -t missing < <(list_missing)
  if [ "${#missing[@]}" -eq 0 ] || only_unavailable "${missing[@]}"; then return; fi
  say "installing: ${missing[*]}"
  local apt=(apt-get -qq -o DPkg::Lock::Timeout=300 -o Acquire::Retries=3) chosen
  as_root "${apt[@]}" update
  chosen=$(choose "${missing[@]}")
  if [ -z "$chosen" ]; then return; fi
  # shellcheck disable=SC2086  # one word a package
  as_root "${apt[@]}" install -y --no-install-recommends $chosen >/dev/null
}

# The system's own Python, whatever python3 is first on PATH: it is the one that python3-venv serves.
install_python_packages() {
  local extra=$1 python=/usr/bin/python3 stamp hash
  stamp=.venv/mergewise$extra.stamp
  # The path is included, because a moved environment does not work.
  hash=$( { pwd; "$python" --version
            find pyproject.toml python/mergewise* reports/mergewise* -type f -not -path '*/__pycache__/*' -print0 |
              LC_ALL=C sort -z | xargs -0 sha256sum; } | sha256sum)
  if [ -x .venv/bin/python ] && [ "$(cat "$stamp" 2>/dev/null)" = "$hash" ]; then return; fi
  say "installing the Python packages into .venv"
  if ! [ -x .venv/bin/python ] || ! [ "$(.venv/bin/python -c 'import sys; print(sys.prefix)')" = "$PWD/.venv" ]; then
    "$python" -m venv --clear .venv
  fi
  .venv/bin/python -m pip --quiet --disable-pip-version-check install --no-compile --config-settings=wheel.cmake=false ".$extra"
  # This script has no binary behind it, and on PATH it would come before the built program.
  rm .venv/bin/mergewise
  # The packages' own tests are half of their code. A module that does not compile is no error, as it is none for pip.
  .venv/bin/python -c 'import compileall, re; compileall.compile_dir(".venv/lib", rx=re.compile("/tests/"), quiet=2)'
  echo "$hash" >"$stamp"
}

# A PyTorch whose DDP takes a list of buckets, in addition to the distribution's older one: conda-forge's build for CPUs where
# micromamba is installed, else PyTorch's own wheels for CPUs.
install_new_torch() {
  local directory=$PWD/.venv-torch
  if [ -n "${MERGEWISE_NEW_TORCH_PYTHON:-}" ] || [ "$(cat "$directory/stamp" 2>/dev/null)" = "$directory" ]; then return; fi
  say "installing PyTorch 2.11 or later into .venv-torch (1.3 GB)"
  rm -rf "$directory"
  if command -v micromamba >/dev/null; then
    micromamba create --yes --quiet --prefix "$directory" --override-channels --channel conda-forge \
      'python>=3.12' 'pytorch-cpu>=2.11' 'torchvision=*=cpu*' numpy pip >/dev/null
  else
    /usr/bin/python3 -m venv "$directory"
    "$directory/bin/python" -m pip --quiet --disable-pip-version-check install \
      --index-url https://download.pytorch.org/whl/cpu 'torch>=2.11' torchvision numpy
  fi
  echo "$directory" >"$directory/stamp"
}

install_training_frameworks() {
  local list=tests/torch/requirements.txt copy=.venv-torch/requirements.txt
  if [ -n "${MERGEWISE_NEW_TORCH_PYTHON:-}" ] || ! [ -f "$list" ] || cmp -s "$list" "$copy"; then return; fi
  say "installing $list into .venv-torch"
  .venv-torch/bin/python -m pip --quiet --disable-pip-version-check install --root-user-action=ignore -r "$list"
  cp "$list" "$copy"
}

# They get a directory of their own, because Transformers and Lightning behave differently where they find DeepSpeed.
install_rivals() {
  local list=tests/torch/rivals.txt directory=.venv-torch/rivals
  if [ -n "${MERGEWISE_NEW_TORCH_PYTHON:-}" ] || ! [ -f "$list" ] || cmp -s "$list" "$directory/rivals.txt"; then return; fi
  if ! .venv-torch/bin/python -c 'import sys; sys.exit(sys.version_info < (3, 12))'; then
    say "megatron-core needs Python 3.12, so the tests against the real frameworks cannot run in .venv-torch:" \
      "install micromamba, remove .venv-torch, and run this again"
    return
  fi
  say "installing $list into $directory"
  rm -rf "$directory"
  DS_BUILD_OPS=0 .venv-torch/bin/python -m pip --quiet --disable-pip-version-check install --root-user-action=ignore \
    --no-deps --no-compile --target "$directory" -r "$list"
  cp "$list" "$directory"
}

# The newest PyTorch, as most people install it. Its CUDA code runs on a mock of the driver.
install_cuda_torch() {
  local directory=$PWD/.venv-cuda-torch list=tests/torch/requirements.txt
  if [ -n "${MERGEWISE_CUDA_TORCH_PYTHON:-}" ]; then return; fi
  if [ "$(cat "$directory/stamp" 2>/dev/null)" = "$directory" ] && cmp -s "$list" "$directory/requirements.txt"; then return; fi
  say "installing PyTorch's CUDA wheel into .venv-cuda-torch (5.5 GB)"
  /usr/bin/python3 -m venv --clear "$directory"
  "$directory/bin/python" -m pip --quiet --disable-pip-version-check install torch torchvision numpy -r "$list"
  cp "$list" "$directory/requirements.txt"
  echo "$directory" >"$directory/stamp"
}

# Without these headers a build has no ranges for Nsight Systems, but works. So a failure here is only reported.
install_nvtx() {
  if [ -e build/nvtx/nvidia/cu13/include/nvtx3/nvToolsExt.h ]; then return; fi
  say "installing NVIDIA's NVTX headers into build/nvtx"
  local environment
  environment=$(mktemp -d)
  if ! { /usr/bin/python3 -m venv "$environment" &&
         "$environment/bin/python" -m pip --quiet --disable-pip-version-check install --upgrade --no-deps \
           --target build/nvtx 'nvidia-nvtx>=13,<14'; }; then
    say "pip could not install nvidia-nvtx, so a build without a CUDA toolkit has no NVTX ranges" >&2
  fi
  rm -rf "$environment"
}

has_browser() {
  local name
  for name in .venv/bin/chromium chromium google-chrome; do
    if "$name" --version >/dev/null 2>&1; then return; fi
  done
  return 1
}

# Where the distribution has no browser as a package: the one that Playwright brings, for this user only.
install_browser() {
  if has_browser; then return; fi
  say "installing Playwright's Chromium for the browser tests"
  .venv/bin/python -m pip --quiet --disable-pip-version-check install playwright
  if ! .venv/bin/python -m playwright install --with-deps chromium; then
    say "Playwright could not install its Chromium: install chromium or google-chrome by hand for tests/browser" >&2
    return
  fi
  ln -sf "$(.venv/bin/python -c 'from playwright.sync_api import sync_playwright as p
with p() as play: print(play.chromium.executable_path)')" .venv/bin/chromium
  has_browser || say "Playwright's Chromium does not start: install chromium or google-chrome by hand for tests/browser" >&2
}

if command -v apt-get >/dev/null; then
  install_packages
else
  say "no apt-get here; expected to be installed by hand, under their Debian names: ${packages[*]}"
fi
install_nvtx
if [ "$packages_only" = yes ]; then exit; fi
# An environment that has more than was asked for keeps it.
if [ -e '.venv/mergewise[test].stamp' ]; then
  extra='[test]'
elif [ -z "$extra" ] && [ -e '.venv/mergewise[cpu-test].stamp' ]; then
  extra='[cpu-test]'
fi
if [ "$tests" = yes ]; then
  # Each installation keeps only one core busy. A pipeline runs both at once, fails if either does, and ends at Ctrl-C.
  { { install_new_torch; install_training_frameworks; install_rivals; } >&3 | { install_python_packages "$extra"; install_browser; }; } 3>&1
else
  install_python_packages "$extra"
fi
if [ "$nightly" = yes ]; then install_cuda_torch; fi
