#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs what is missing, builds, and runs a tier of tests (ci/README.md). All parts run before the verdict is given.
# Usage: ci/test.sh              the first tier: C++ for the CPU, the program, reports and tracking (also called cpu)
#        ci/test.sh extended     the second tier: slow gpu integration asan tsan headers
#        ci/test.sh sample       the second tier's tests for .ci/run: four C++ programs, ci/gate.toml, and those marked gated
#        ci/test.sh changed [BASE]  those that the changes since BASE concern (ci/changed.py)
#        ci/test.sh nightly      the long runs, other toolchains and the portable wheel; ci/README.md lists its parts
#        ci/test.sh all          all three tiers
#        ci/test.sh quick        between commits: the unit tests for the CPU, and the commands that start no ranks
#        ci/test.sh release      the C++ tests of the first two tiers; python: their Python tests
#        ci/test.sh emulated     the tests of those tiers that run on the emulated GPUs of tests/emulation/ptx
set -uo pipefail
cd "$(dirname "$0")/.." || exit
source ci/support/background.sh

# The directories of tests/ that run under sanitizers. ASan and UBSan cover code with processes, sockets, pointers and
# untrusted files. TSan covers code with threads and queues, except on Gloo, which is compiled without it. The nightly
# tier adds the computations of the analyses and the models to ASan.
declare -A sanitized_directories=(
  [asan]="multirank contract/blocks contract/communicator contract/compressors contract/device unit/cli unit/kernels
          unit/loaders unit/emulation/simt
          unit/runtime/backend unit/runtime/collective unit/device unit/runtime/replay
          unit/distributed/control unit/distributed/launch unit/distributed/net
          unit/measure/calibration unit/measure/cluster_check unit/measure/run unit/traces"
  [asan_long]="unit/diagnose unit/plan_export unit/papers unit/recommend
               unit/advice unit/simulator unit/verdict unit/workloads"
  [tsan]="contract/device unit/runtime/collective unit/device unit/runtime/replay unit/distributed/control
          unit/measure/calibration unit/simulator unit/emulation/simt"
)

export MERGEWISE_ONE_GPU_TARGET=${MERGEWISE_ONE_GPU_TARGET:-ON}
# The second tier's wheel and bundle then come from the compiler cache. The portable wheel is always fully optimized.
export MERGEWISE_QUICK_BUILD=${MERGEWISE_QUICK_BUILD:-ON}
export MERGEWISE_REPORT=off MERGEWISE_BUILD=$PWD/build/release
unset PYTHONDONTWRITEBYTECODE # Otherwise each of thousands of processes compiles our modules again.
export ASAN_OPTIONS=${ASAN_OPTIONS:-detect_stack_use_after_return=1:strict_string_checks=1}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
export TSAN_OPTIONS=${TSAN_OPTIONS:-suppressions=$PWD/ci/support/tsan.supp:second_deadlock_stack=1}

jobs=$(nproc)
pytest=(.venv/bin/python -m pytest -c pytest.ini -q -rfEs)
# The program's tests mostly wait for budgets and timeouts, so more of them run at once than there are cores. A file
# stays in one worker, which shares its fixtures.
overlapped=(-n 4 --dist loadfile)
not_nightly=(-m 'not nightly')
# The marker `gated` stands on whole files, and a test's own marker overrides it.
gated='gated and not (slow or extended or nightly)'
pytest_verdict='(passed|failed|error|skipped).* in '
ctest_verdict='% tests passed'
logs=$background_logs/runners
mkdir "$logs"
summary=()
failed=no
# With `changed`, this has the lines of ci/changed.py, and the parts run nothing else.
selection=''

selects_cpp() { [ -z "$selection" ] || grep -qxF "$1 cpp" <<<"$selection"; }

# report PART STATUS LINE: keeps a test runner's summary line for the final report.
report() {
  summary+=("$(printf '%-14s %s' "$1" "$3")")
  if [ "$2" -ne 0 ]; then failed=yes; fi
}

# check_skips PART LOG LINE: fails a part that skipped the tests for which it exists. LINE is pytest's summary.
check_skips() {
  local skipped=0 allowed=0 lack_data
  if [[ $3 =~ ([0-9]+)\ skipped ]]; then skipped=${BASH_REMATCH[1]}; fi
  # These parts have nothing but tests of one toolchain or library. The others may skip as many tests as they pass.
  if [[ $1 != @(arm|contended|cuda12|cuda_torch|nccl_versions) && $3 =~ ([0-9]+)\ passed ]]; then allowed=${BASH_REMATCH[1]}; fi
  # No clone has the reference data.
  lack_data=$(awk -F '[][]' '/^SKIPPED .*MERGEWISE_REFERENCE/ { count += $2 } END { print count + 0 }' "$2")
  if ((skipped - lack_data > allowed)); then
    report "$1" 1 "FAILED: $((skipped - lack_data)) tests were skipped, expected at most $allowed: install what they need"
  fi
}

# run PART PATTERN COMMAND...: runs it, shows its output but for ctest's lines about tests that start and pass, reports
# its last line that matches PATTERN. COMMAND may be `await NAME`, which cannot stand in a pipeline.
run() {
  local part=$1 pattern=$2 log=$logs/${#summary[@]} line status
  shift 2
  if [ "$1" = await ]; then
    "$@" >"$log"
    status=$?
    cat "$log"
  else
    counted "$part" "$@" 2>&1 | tee "$log" |
      grep --line-buffered -vE '^ +Start +[0-9]+: |^ *[0-9]+/[0-9]+ Test .* Passed +[0-9.]+ sec$'
    status=${PIPESTATUS[0]}
  fi
  # pytest exits with 5 if the selected files have no test with this part's markers.
  if [ -n "$selection" ] && [ "$pattern" = "$pytest_verdict" ] && [ "$status" -eq 5 ]; then return; fi
  line=$(grep -E "$pattern" "$log" | tail -n 1)
  report "$part" "$status" "${line:-FAILED: $*}"
  if [ -n "${CI:-}" ] && [ -z "$selection" ] && [ "$pattern" = "$pytest_verdict" ]; then check_skips "$part" "$log" "$line"; fi
}

python_tests() { run "$1" "$pytest_verdict" "${pytest[@]}" "${@:2}"; }
# selected_python_tests PART ARGUMENT...: with `changed`, leaves out the files that are not selected for PART.
selected_python_tests() {
  local others=()
  if [ -n "$selection" ]; then
    mapfile -t others < <(find tests {ci,python,reports}/tests -name 'test_*.py' |
      grep -vxFf <(sed -n "s/^$1 //p" <<<"$selection"))
  fi
  python_tests "$@" "${others[@]/#/--ignore=}"
}
asan_python_tests() { MERGEWISE_PROGRAM=$PWD/build/asan/bin/mergewise python_tests "$@"; }

# cpp_tests PART PRESET ARGUMENT...: a test preset's name begins with that of its build.
# Only ctest's own log has the reasons for which tests were skipped.
cpp_tests() {
  local whole=build/${2%%-*}/Testing/Temporary/LastTest.log
  rm -f "$whole"
  run "$1" "$ctest_verdict" ctest --preset "$2" -j "$jobs" --no-label-summary "${@:3}"
  if [ -f "$whole" ]; then cp "$whole" "$logs/${#summary[@]}.ctest"; fi
}

# built PART COMMAND...: runs a build, and reports it if it fails.
built() {
  local begin=$SECONDS command=(counted "$@")
  if [ "$2" = await ]; then command=("${@:2}"); fi
  if ! "${command[@]}"; then
    report "$1" 1 "FAILED: the build"
    return 1
  fi
  echo "test: $1 waited $((SECONDS - begin)) s for its build"
}

# start_sanitized_build PART PRESET [TARGET...]: builds its directories of tests/ only, in parallel with the earlier parts.
start_sanitized_build() {
  local directory targets=("${@:3}")
  for directory in ${sanitized_directories[$1]}; do targets+=("tests/$directory/all"); done
  background "$1" ci/build.sh "$2" "${targets[@]}"
}

# sanitized PART PRESET: tests these directories. ctest counts each program as one test.
sanitized() {
  local directory names=''
  for directory in ${sanitized_directories[$1]}; do names+="${names:+|}$directory"; done
  cpp_tests "$1" "$2" -L "^tests/($names)(/|\$)"
}

has_gpu_module() { [ -e "$MERGEWISE_BUILD/lib/mergewise_gpu.so" ]; }
nccl_step=tests/emulation/cli/test_several_gpus.py::test_a_step_over_nccl_is_verified
# Prints what the first tier does not test.
left_out() {
  echo
  if has_gpu_module; then
    echo "test: of the GPU code, this ran only one step over a mock of NCCL. \`ci/test.sh emulated\` runs the rest without a GPU."
  else
    echo "test: no GPU code ran, because the build found no CUDA toolkit with NCCL. With them, run \`ci/test.sh emulated\`."
  fi
  echo "test: \`ci/test.sh extended\` adds the slow tests, PyTorch, launchers and sanitizers, and \`ci/gpu_check.sh\` tests real GPUs."
}

# The C++ tests are compiled in the time that the program's tests spend waiting.
cpu_part() {
  built cpu ci/build.sh release mergewise micro_planners || return
  background cpu.build ci/build.sh release cpu_tests emulated_program
  python_tests cpu -m first_tier "${overlapped[@]}" tests/cli tests/tracking
  background cpu.reports "${pytest[@]}" -m first_tier python/tests reports/tests
  if built cpu await cpu.build; then
    cpp_tests cpu release-cpu
    if has_gpu_module; then python_tests cpu "$nccl_step"; fi
  fi
  run cpu "$pytest_verdict" await cpu.reports
}
sample_part() {
  local listed tests program programs=(unit_calibration unit_kernels unit_control unit_papers)
  built sample ci/build.sh release mergewise emulated_program "${programs[@]}" || return
  if ! listed=$(counted sample .venv/bin/python ci/gate.py); then
    report sample 1 "FAILED: the check of ci/gate.toml"
    return
  fi
  mapfile -t tests <<<"$listed"
  OMP_NUM_THREADS=1 python_tests sample -n 2 --dist loadfile "${tests[@]}"
  python_tests sample -m "$gated" "${overlapped[@]}" tests/{cli,tracking} {python,reports}/tests
  for program in "${programs[@]}"; do
    run sample '^\[ +(PASSED|FAILED) +\] [0-9]+ test' "build/release/bin/$program" --gtest_brief=1
  done
}
slow_part() {
  built slow ci/build.sh release mergewise micro_planners || return
  if selects_cpp slow; then background slow.build ci/build.sh release slow_tests; fi
  selected_python_tests slow -m '(slow or gated) and not extended and not nightly' "${overlapped[@]}" \
    tests/{cli,tracking} {python,reports}/tests
  if selects_cpp slow && built slow await slow.build; then cpp_tests slow release-slow; fi
}
gpu_part() {
  if selects_cpp gpu; then
    built gpu ci/build.sh release all emulated || return
    cpp_tests gpu release-gpu
  else
    built gpu ci/build.sh release mergewise emulated || return
  fi
  selected_python_tests gpu -m second_tier tests/emulation/cli
}
integration_part() {
  built integration ci/build.sh release mergewise micro_planners emulated_program || return
  selected_python_tests integration -m 'extended and not nightly' tests/cli tests/tracking python/tests reports/tests
  # PyTorch's second thread would mostly spin.
  OMP_NUM_THREADS=1 selected_python_tests integration -m second_tier tests ci/tests \
    --ignore=tests/{cli,tracking,emulation/cli}
}
# The sanitized program reads people's files, which no sanitized unit test does, and goes once through each kind of session.
asan_part() {
  built asan await asan || return
  sanitized asan asan
  asan_python_tests asan -m 'sanitized and not nightly' tests/cli
}
tsan_part() {
  built tsan await tsan || return
  sanitized tsan tsan
}
headers_part() { run headers '^lint: headers' ci/lint.sh headers; }
# nightly_python_tests PART ARGUMENT...: runs nightly tests of Python that need only the program.
nightly_python_tests() {
  built "$1" ci/build.sh release mergewise || return
  OMP_NUM_THREADS=1 python_tests "$1" -m nightly "${@:2}"
}
# This part has every nightly test of Python that no other part names.
commands_part() {
  nightly_python_tests commands tests python/tests reports/tests ci/tests \
    --ignore=tests/{arm,contract,emulation/cli,emulation/cuda_torch,torch} --ignore=ci/tests/test_wheel_portable.py
}
kernels_part() {
  built kernels ci/build.sh release mergewise emulated nightly_tests || return
  cpp_tests kernels release-nightly
  python_tests kernels -m nightly tests/contract tests/emulation/cli \
    --ignore=tests/emulation/cli/test_contended_clock.py
}
contended_part() {
  built contended ci/build.sh release mergewise emulated || return
  python_tests contended -m nightly tests/emulation/cli/test_contended_clock.py
}
training_part() { nightly_python_tests training tests/torch --ignore=tests/torch/{test_tune_sequences.py,shapes}; }
models_part() { nightly_python_tests models tests/torch/shapes; }
sequences_part() { nightly_python_tests sequences tests/torch/test_tune_sequences.py; }
cuda_torch_part() { nightly_python_tests cuda_torch tests/emulation/cuda_torch; }
# The training code relies on private names of PyTorch, which the newest release is the first to change.
newest_torch_part() {
  built newest_torch ci/build.sh release mergewise || return
  MERGEWISE_NEW_TORCH_PYTHON=${MERGEWISE_CUDA_TORCH_PYTHON:-$PWD/.venv-cuda-torch/bin/python} CUDA_VISIBLE_DEVICES='' \
    OMP_NUM_THREADS=1 python_tests newest_torch "${not_nightly[@]}" \
    tests/torch/test_{tune,find_buckets,compression,defer_updates,out_of_step,sharded}*.py
  MERGEWISE_NEW_TORCH_PYTHON=${MERGEWISE_CUDA_TORCH_PYTHON:-$PWD/.venv-cuda-torch/bin/python} CUDA_VISIBLE_DEVICES='' \
    OMP_NUM_THREADS=1 python_tests newest_torch -m nightly -k sharded_code tests/torch/test_printed_code.py
}
# Some tests of these parts and of asan_long need the release build too, because Python cannot load sanitized kernels.
asan_commands() { # PART PYTEST_ARGUMENT...
  built "$1" ci/build.sh release mergewise || return
  built "$1" ci/build.sh asan mergewise || return
  asan_python_tests "$@" tests/cli --ignore-glob='*/test_diagnose*'
}
# Under ASan these tests take over an hour of CPU time, so two parts divide their files by name.
asan_half() { asan_commands "$1" -m "first_tier or ($gated)" -n "$jobs" --dist loadfile --ignore-glob="tests/cli/test_$2*"; }
asan_cli_part() { asan_half asan_cli '[!a-m]'; }
asan_cli_rest_part() { asan_half asan_cli_rest '[a-m]'; }
asan_slow_part() { asan_commands asan_slow -m 'slow and not extended and not nightly' -n "$jobs" --dist loadfile; }
asan_extended_part() { asan_commands asan_extended -m 'extended and not nightly'; }
asan_diagnose_part() {
  built asan_diagnose ci/build.sh asan mergewise || return
  asan_python_tests asan_diagnose "${not_nightly[@]}" -n "$jobs" --dist loadfile tests/cli/test_diagnose*.py
}
asan_long_part() {
  built asan_long ci/build.sh release mergewise || return
  start_sanitized_build asan_long asan mergewise
  built asan_long await asan_long || return
  sanitized asan_long asan
  asan_python_tests asan_long -m nightly -n "$jobs" tests/cli/test_advice.py
  asan_python_tests asan_long -m nightly tests/cli --ignore=tests/cli/test_{advice,diagnose_rates}.py
}
asan_rates_part() {
  built asan_rates ci/build.sh asan mergewise || return
  asan_python_tests asan_rates -m nightly -n "$jobs" tests/cli/test_diagnose_rates.py
}
fuzz_part() {
  built fuzz ci/build.sh fuzz fuzzers || return
  run fuzz '^fuzz: ' tests/fuzz/fuzz.py
}
portable_wheel_part() { python_tests portable_wheel ci/tests/test_wheel_portable.py; }
cuda12_part() {
  built cuda12 ci/conda.sh build/cuda12-env ci/environment-cuda.yml || return
  built cuda12 ci/build.sh cuda12 mergewise mergewise_capi emulated || return
  cpp_tests cuda12 cuda12-emulated
  MERGEWISE_EMULATED_BUILD=$PWD/build/cuda12 python_tests cuda12 "${not_nightly[@]}" \
    tests/emulation/cli/test_{older_gpus,one_gpu,setup}.py
}
# These are the oldest and the newest NCCL that we support.
nccl_versions_part() {
  local wheel directory
  built nccl_versions ci/build.sh release mergewise emulated || return
  for wheel in nvidia-nccl-cu12==2.19.3 nvidia-nccl-cu13==2.32.7; do
    directory=$PWD/build/nccl-${wheel#*==}
    if ! [ -e "$directory/nvidia/nccl/lib/libnccl.so.2" ]; then
      built nccl_versions .venv/bin/python -m pip install -q --no-deps --target "$directory" "$wheel" || return
    fi
    MERGEWISE_NCCL_DIRECTORY=$directory/nvidia/nccl/lib python_tests nccl_versions tests/emulation/cli/test_real_nccl.py
  done
}
newest_part() {
  local gloo=${FETCHCONTENT_SOURCE_DIR_GLOO:-}
  if [ -z "$gloo${GITHUB_ACTIONS:-}" ]; then
    gloo=build/gloo-source
    built newest ci/packaging/debian_gloo.sh "$gloo" || return
  fi
  built newest ci/conda.sh build/newest-env environment.yml || return
  PATH=$PWD/build/newest-env/bin:$PATH FETCHCONTENT_SOURCE_DIR_GLOO=$gloo built newest ci/build.sh newest || return
  if counted newest build/newest/bin/mergewise selftest; then
    report newest 0 "the self-test passed"
  else
    report newest 1 "FAILED: the self-test"
  fi
}
arm_part() {
  built arm ci/support/arm_libraries.sh build/arm-libraries || return
  built arm ci/build.sh arm print_digests || return
  built arm ci/build.sh release print_digests || return
  python_tests arm tests/arm
}
no_cuda_part() { run no_cuda '^(test: (took|FAILED)|without_cuda:)' ci/without_cuda.sh ci/test.sh cpu slow; }
release_part() {
  built release ci/build.sh release || return
  cpp_tests release release-not-nightly
}
python_part() {
  built python ci/build.sh release mergewise micro_planners emulated || return
  python_tests python -m 'not extended and not nightly' "${overlapped[@]}" tests/cli tests/tracking
  python_tests python -m 'extended and not nightly' tests/cli tests/tracking
  OMP_NUM_THREADS=1 python_tests python "${not_nightly[@]}" python/tests reports/tests tests ci/tests --ignore=tests/{cli,tracking}
}
emulated_part() {
  built emulated ci/build.sh release emulated || return
  cpp_tests emulated release-emulated
  python_tests emulated "${not_nightly[@]}" tests/emulation/cli
}
quick_part() {
  built quick ci/build.sh release mergewise cpu_tests slow_tests || return
  cpp_tests quick release-quick
  python_tests quick -m first_tier tests/cli/test_{commands,manual,plan_export,simulate}.py
}

extended=(slow gpu integration asan tsan headers)
nightly=(commands kernels contended training models sequences cuda_torch newest_torch asan_cli asan_cli_rest asan_slow
         asan_extended asan_diagnose asan_rates asan_long fuzz cuda12 nccl_versions newest arm no_cuda
         portable_wheel)
if [ "${1:-}" = changed ]; then
  selection=$(python3 ci/changed.py "${@:2}") || exit
  if [ -z "$selection" ]; then
    echo "test: the changes concern no test of the second tier, so none ran"
    exit
  fi
  set --
  for part in "${extended[@]}"; do
    if grep -q "^$part " <<<"$selection"; then set -- "$@" "$part"; fi
  done
  echo "test: the changes concern tests of these parts, which ci/changed.py lists: $*"
fi
asked=()
for part in "${@:-cpu}"; do
  case $part in
    extended) asked+=("${extended[@]}") ;;
    nightly) asked+=("${nightly[@]}") ;;
    all) asked+=(cpu "${extended[@]}" "${nightly[@]}") ;;
    *) asked+=("$part") ;;
  esac
done
mapfile -t parts < <(printf '%s\n' "${asked[@]}" | awk '!seen[$0]++')
for part in "${parts[@]}"; do
  declare -F "${part}_part" >/dev/null || {
    echo "test: no part '$part'; there are: cpu extended nightly all, and release asan tsan python quick emulated" \
      "sample slow gpu integration headers ${nightly[*]}; \`changed [BASE]\` stands alone" >&2
    exit 2
  }
done
runs() { [[ " ${parts[*]} " == *" $1 "* ]]; }

needs=--cpu-tests
for part in "${parts[@]}"; do
  if [[ $part != @(cpu|slow|quick|newest|arm|no_cuda) ]]; then needs=--tests; fi
done
if runs commands || runs training || runs cuda_torch || runs newest_torch || runs portable_wheel; then needs=--nightly; fi
case "${*:-cpu}" in
  cpu) echo "test: this is the first tier of tests (ci/README.md). After the demo it takes about 10 minutes on two cores." ;;
  extended) echo "test: this is the second tier of tests (ci/README.md). After the first tier it needs about two hours of CPU time at 2 GHz." ;;
esac
ci/setup.sh --describe "$needs"
ci/setup.sh "$needs" || exit
if runs arm; then ci/setup.sh --packages-only --compilers || exit; fi
if runs asan; then start_sanitized_build asan asan mergewise; fi
if runs tsan; then start_sanitized_build tsan tsan; fi
for part in "${parts[@]}"; do
  begin=$SECONDS
  "${part}_part"
  echo "test: $part took $((SECONDS - begin)) s and $(cpu_seconds "$part") CPU s"
done

echo
printf '%s\n' "${summary[@]}"
python3 ci/support/count_skips.py "$logs"
echo "test: took $SECONDS s"
if [ "$failed" = yes ]; then
  echo "test: FAILED"
  exit 1
fi
if [ "${parts[*]}" = cpu ]; then left_out; fi
