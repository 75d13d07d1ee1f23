#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs what is missing, builds, and runs every test; all parts run, then the verdict.
# Usage: ci/test.sh [PART...]     (parts: release asan tsan python; default: all of them)
#        ci/test.sh quick         (between commits: the unit tests, and the commands that start no ranks)
#        ci/test.sh pretended     (those tests of release and python that run on the pretended GPUs of tests/ptx)
set -uo pipefail
cd "$(dirname "$0")/.." || exit
source ci/beside.sh

# What the sanitizers look at: folders of tests/. Code with processes, sockets, pointers and strangers' files under
# address and undefined, code with threads and queues under thread, except on Gloo, which is compiled without that
# sanitizer.
declare -A sanitized_folders=(
  [asan]="multirank contract/communicator contract/compressors contract/device unit/control unit/collective unit/device
          unit/replay unit/prepare unit/simulation unit/papers unit/backend unit/check unit/session unit/app unit/kernels unit/simt
          unit/workloads unit/frameworks unit/launch unit/calibration unit/traces unit/advice"
  [tsan]="unit/device contract/device unit/control unit/collective unit/replay unit/simulation unit/simt unit/calibration"
)

export MERGEWISE_ONE_GPU_TARGET=${MERGEWISE_ONE_GPU_TARGET:-ON}
export MERGEWISE_REPORT=off
export ASAN_OPTIONS=${ASAN_OPTIONS:-detect_stack_use_after_return=1:strict_string_checks=1}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
export TSAN_OPTIONS=${TSAN_OPTIONS:-suppressions=$PWD/ci/tsan.supp:second_deadlock_stack=1}

jobs=$(nproc)
pytest=(env "PATH=$PWD/.venv/bin:$PATH" .venv/bin/python -m pytest -q --import-mode=importlib -p no:cacheprovider)
pytest_verdict='(passed|failed|error).* in '
ctest_verdict='% tests passed'
summary=()
failed=no

# report PART STATUS LINE: keeps a runner's own last words for the end.
report() {
  summary+=("$(printf '%-8s %s' "$1" "$3")")
  if [ "$2" -ne 0 ]; then failed=yes; fi
}

# run PART PATTERN COMMAND...: runs it, shows its output but for ctest's lines about tests that start and pass, reports
# its last line that matches PATTERN. In the scheduler's batch class a thread that wakes does not displace the one that
# woke it. Gloo's would, and then spin on that one's lock, which doubles the time of tests with more ranks than processors.
run() {
  local part=$1 pattern=$2 log line status
  shift 2
  log=$(mktemp)
  chrt --batch 0 "$@" 2>&1 | tee "$log" |
    grep --line-buffered -vE '^ +Start +[0-9]+: |^ *[0-9]+/[0-9]+ Test .* Passed +[0-9.]+ sec$'
  status=${PIPESTATUS[0]}
  line=$(grep -E "$pattern" "$log" | tail -n 1)
  rm -f "$log"
  report "$part" "$status" "${line:-FAILED: $*}"
}

# built PART COMMAND...: runs a build, and reports it if it fails.
built() {
  local begin=$SECONDS
  if ! "${@:2}"; then
    report "$1" 1 "FAILED: the build"
    return 1
  fi
  echo "test: $1 waited $((SECONDS - begin)) s for its build"
}

# start_sanitized_build PRESET [TARGET...]: builds its folders of tests/ only, beside the parts before it.
start_sanitized_build() {
  local folder targets=("${@:2}")
  for folder in ${sanitized_folders[$1]}; do targets+=("tests/$folder/all"); done
  beside "$1" ci/build.sh "$1" "${targets[@]}"
}

# sanitized PRESET: tests these folders. ctest counts each program as one test.
sanitized() {
  local folder names=''
  for folder in ${sanitized_folders[$1]}; do names+="${names:+|}$folder"; done
  run "$1" "$ctest_verdict" ctest --preset "$1" -j "$jobs" --no-label-summary -L "^tests/($names)(/|\$)"
}

release_part() {
  built release ci/build.sh release || return
  run release "$ctest_verdict" ctest --preset release -j "$jobs"
}
# The program's own tests once more, with the sanitized program; but for those of `recommend`, which mostly wait: unit/app
# has what it decides. Those of the manual and of older files go no way through the code that the others do not.
asan_part() {
  built asan await asan || return
  sanitized asan
  MERGEWISE_PROGRAM=$PWD/build/asan/bin/mergewise run asan "$pytest_verdict" "${pytest[@]}" tests/program \
    --ignore=tests/program/test_{recommend,manual,compatibility}.py
}
tsan_part() {
  built tsan await tsan || return
  sanitized tsan
}
python_part() {
  built python ci/build.sh release mergewise micro_planners pretended || return
  # PyTorch's second thread would mostly spin.
  OMP_NUM_THREADS=1 run python "$pytest_verdict" "${pytest[@]}" reports/tests tests/browser tests/torch
  run python "$pytest_verdict" "${pytest[@]}" tests/program tests/launchers tests/pretended tests/tracking ci/tests
}
pretended_part() {
  built pretended ci/build.sh release pretended || return
  run pretended "$ctest_verdict" ctest --preset release -j "$jobs" -L pretended
  run pretended "$pytest_verdict" "${pytest[@]}" tests/pretended
}
quick_part() {
  built quick ci/build.sh release || return
  run quick "$ctest_verdict" ctest --preset release -j "$jobs" -L unit
  run quick "$pytest_verdict" "${pytest[@]}" tests/program/test_{commands,manual,plan_export,simulate}.py
}

mapfile -t parts < <(printf '%s\n' "$@" | awk '!seen[$0]++')
if [ $# -eq 0 ]; then parts=(release python asan tsan); fi
for part in "${parts[@]}"; do
  declare -F "${part}_part" >/dev/null || {
    echo "test: no part '$part'; there are: release asan tsan python quick pretended" >&2
    exit 2
  }
done
ci/setup.sh --tests || exit
if [[ " ${parts[*]} " == *" asan "* ]]; then start_sanitized_build asan mergewise; fi
if [[ " ${parts[*]} " == *" tsan "* ]]; then start_sanitized_build tsan; fi
for part in "${parts[@]}"; do
  SECONDS=0
  "${part}_part"
  echo "test: $part took $SECONDS s"
done

echo
printf '%s\n' "${summary[@]}"
if [ "$failed" = yes ]; then
  echo "test: FAILED"
  exit 1
fi
