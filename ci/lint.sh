#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs all lint checks, even if one fails, and then prints the verdict. ci/setup.sh --tests installs what they need.
# Usage: ci/lint.sh [CHECK...]     (default: all; --list shows them)
set -uo pipefail
cd "$(dirname "$0")/.." || exit

# The LLVM version is pinned, because other versions format differently and have other checks.
llvm=22
all=(whitespace spdx paths configs readmes layers spelling shell format ruff mypy headers tidy size)
python=/usr/bin/python3
torch_python=${MERGEWISE_NEW_TORCH_PYTHON:-.venv-torch/bin/python}
# Compilers are a tenth faster with their heap in huge pages.
export GLIBC_TUNABLES=${GLIBC_TUNABLES:-glibc.malloc.hugetlb=1}

# Prints the tool's name at the pinned version, if there is one.
pinned() {
  local name
  for name in "$1-$llvm" "$1"; do
    if "$name" --version 2>/dev/null | grep -q "version $llvm\."; then
      echo "$name"
      return
    fi
  done
  echo "needs $1 $llvm, found: $("$1" --version 2>/dev/null | grep -o 'version [0-9.]*' || echo none)" >&2
  return 1
}

listed() { git ls-files -z --cached --others --exclude-standard -- "$@"; }

# new_python TOOL ARGUMENT...: runs a tool of .venv on the files of standard input that are not from before these checks.
new_python() {
  local files
  if ! [ -x ".venv/bin/$1" ]; then
    echo "needs .venv/bin/$1: run ci/setup.sh --tests" >&2
    return 3
  fi
  mapfile -d '' files < <(grep --null-data -vxFf ci/unchecked_python.txt)
  [ "${#files[@]}" -eq 0 ] || ".venv/bin/$1" "${@:2}" "${files[@]}"
}

run_mypy() { listed '*.py' ':(exclude,glob)**/tests/**' | new_python mypy --no-error-summary "$@"; }

# clang-tidy and the header check read the compile commands of this preset; nothing is built.
configure() {
  cmake --preset clang >build/configure-clang.log 2>&1 || {
    cat build/configure-clang.log
    return 1
  }
}

# Each check prints its findings as FILE:LINE: TEXT and fails if there are any; status 3: it could not be made.
check_layers() {
  local status=0
  $python ci/check_layers.py || status=1
  $python ci/check_imports.py || status=1
  return "$status"
}
check_spelling() { listed ':!tests/golden' ':!*.svg' | xargs -0 codespell --ignore-words ci/support/spelling.txt; }
check_shell() { listed '*.sh' '*.sbatch' .ci/run | xargs -0 shellcheck --format=gcc; }
check_ruff() {
  listed '*.py' | new_python ruff check --quiet --output-format concise &&
    listed '*.py' | new_python ruff format --quiet --diff | sed -n 's/^+++ \(.*\)/\1:1: run ruff format on it/p'
}
check_headers() { configure && $python ci/check_cpp.py headers; }
check_mypy() {
  local torch
  torch=$("$torch_python" -c 'import importlib.util as u; print(*u.find_spec("torch").submodule_search_locations)' 2>/dev/null)
  if [ -z "$torch" ]; then
    # PyTorch's classes are then Any, which the rules that are turned off here would report.
    run_mypy --allow-subclassing-any --allow-untyped-decorators --no-warn-return-any --no-warn-unused-ignores || return
    echo "no faults without PyTorch's types; to check with them, mypy needs $torch_python: run ci/setup.sh --tests" >&2
    return 3
  fi
  # mypy sees only PyTorch of that environment, because reading Transformers and Lightning would take minutes.
  mkdir -p build/mypy-packages && ln -sfn "$torch" build/mypy-packages/torch && PYTHONPATH=$PWD/build/mypy-packages run_mypy
}
check_format() {
  local tool
  tool=$(pinned clang-format) || return 3
  listed '*.hpp' '*.cpp' '*.cu' '*.cuh' | xargs -0 "$tool" --dry-run -Werror 2>&1 | grep '^[^ ]*:[0-9]*:[0-9]*: '
  [ "${PIPESTATUS[1]}" -eq 0 ]
}
check_tidy() {
  local tool
  tool=$(pinned clang-tidy) || return 3
  configure && $python ci/check_cpp.py tidy "$tool"
}

checks=("${all[@]}")
case "${1:-}" in
  --list) printf '%s\n' "${all[@]}"; exit ;;
  '') ;;
  *) checks=("$@") ;;
esac

mkdir -p build
failed=()
for check in "${checks[@]}"; do
  if [[ " ${all[*]} " != *" $check "* ]]; then
    echo "lint: no check '$check'; there are: ${all[*]}" >&2
    exit 2
  fi
  SECONDS=0
  if declare -F "check_$check" >/dev/null; then
    "check_$check"
  else
    $python ci/check_files.py "$check"
  fi
  status=$?
  verdict=ok
  # On a person's machine with another LLVM a check may stay out; where CI runs it may not.
  if [ "$status" -eq 3 ] && [ -z "${CI:-}" ]; then
    verdict="NOT CHECKED"
  elif [ "$status" -ne 0 ]; then
    verdict=FAILED
    failed+=("$check")
  fi
  printf 'lint: %-10s %s (%d s)\n' "$check" "$verdict" "$SECONDS"
done
if [ "${#failed[@]}" -gt 0 ]; then
  echo "lint: FAILED: ${failed[*]}"
  exit 1
fi
echo "lint: all fine"
