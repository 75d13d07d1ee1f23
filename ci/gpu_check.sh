#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs `mergewise selftest`, and then the long checks of the GPU code, in at most 12 minutes: tests on large buckets, NCCL's
# options, the GPU's peak rates and the compressors compared with them, replays, and tests under NVIDIA's sanitizer if it
# is installed. It writes everything to one JSON file and prints a summary. Runs from a bundle's directory, or in a
# checkout after ci/build.sh; needs nothing else.
# Where python3, or MERGEWISE_CUDA_TORCH_PYTHON, has a PyTorch for CUDA, the cases of tests/emulation/cuda_torch take up to 9 more,
# and the race of our top-k, its decoder and DGC against PyTorch and CUB (bench/micro/race_gpu.py) up to 3.
# With 4 GPUs or more, they include int8 and int4 on two emulated hosts of two ranks, under DDP and HSDP.
# Each compression kernel's goal is 80 % of the bandwidth of a plain copy, but a lower share does not fail the check.
# Usage: ci/gpu_check.sh [--out FILE.json]     (default: gpu_check.json)
# Exit status: 0, 3 when a step failed (the others run nevertheless), 2 when there is no GPU.
set -uo pipefail
export LC_ALL=C # for the decimal points that awk reads and writes

limit=700 # seconds for all steps; ending one takes some more
torch_limit=700 # more seconds for the steps with PyTorch

die() { echo "gpu_check: $*" >&2; exit 2; }

case "$#:${1:-}" in
  0:) out=gpu_check.json ;;
  2:--out) out=$2 ;;
  *) die "usage: gpu_check.sh [--out FILE.json]" ;;
esac
here=$(cd "$(dirname "$0")" && pwd)
mergewise=$here/bin/mergewise programs=$here/libexec configs=$here/share/mergewise/configs
# Python imports from the bundle's wheel as it is.
torch_cases=$here/share/mergewise/cuda_torch/run.py race=$here/share/mergewise/race/race_gpu.py packages=("$here"/mergewise*.whl)
if ! [ -x "$mergewise" ]; then
  torch_cases=$here/../tests/emulation/cuda_torch/run.py race=$here/../bench/micro/race_gpu.py packages=("$here/../reports")
  programs=$here/../build/release/bin mergewise=$here/../build/release/bin/mergewise configs=$here/../configs
fi
cupti=$(dirname "$mergewise")/../lib/mergewise_cupti.so
[ -x "$mergewise" ] || die "there is no $mergewise: run ci/build.sh first"

# "GPU 0: NVIDIA H200, ...; GPU 1: ...", or why there is none.
gpus=$("$mergewise" list devices --format json | sed -n 's/.*"summary": "\(.*GPU.*\)".*/\1/p')
count=$(grep -o 'GPU [0-9]*: ' <<<"$gpus" | wc -l)
[ "$count" -gt 0 ] || die "${gpus:-the program cannot list GPUs: $mergewise list devices says why}"
touch "$out" || die "cannot write $out"

# The program also finds cuBLAS among Python's packages. micro_gpu must be told that place, where CUPTI lies too.
cublas=$(LD_DEBUG=libs "$mergewise" list devices 2>&1 | sed -n 's|.*calling init: \(.*\)/libcublas\.so.*|\1|p')
if [[ "$cublas" == */nvidia/*/lib ]]; then export LD_LIBRARY_PATH=${LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}$cublas; fi

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
steps=$scratch/steps.json problems=$scratch/problems
touch "$steps" "$problems" "$scratch/rates.json" "$scratch/replays" "$scratch/race"
cp "$configs/models/tiny.yaml" "$scratch" || die "keep share/ next to this script"
failed=no separator='' passed=''
# Emulated GPUs use the smallest sizes, and their times are not shown.
emulated=false
if [[ "$gpus" == *"Fake GPU"* ]]; then emulated=true; fi

# Standard input as a JSON string.
quoted() {
  tr '\t' ' ' | tr -d '\000-\011\013-\037' | sed 's/\\/\\\\/g; s/"/\\"/g' |
    awk 'BEGIN {printf "\""} NR > 1 {printf "\\n"} {printf "%s", $0} END {printf "\""}'
}

# note NAME VERDICT SECONDS TEXT: a step's part of the screen, and of the JSON, with the last of its output and the
# document that it left in $result.
note() {
  local seconds=$3 text=$4
  if [ "$2" = ok ]; then
    passed+="${passed:+, }$1"
  else
    printf '%-34s %-8s %.300s\n' "$1" "$2" "$text" >>"$problems"
  fi
  {
    printf '%s{"name": "%s", "verdict": "%s", "seconds": %s, "output": ' "$separator" "$1" "$2" "$seconds"
    if [ -s "$scratch/log" ]; then tail -c 20000 "$scratch/log" | quoted; else quoted <<<"$text"; fi
    if [ "$2" = ok ] && [ -s "${result:-}" ]; then printf ', "result": ' && cat "$result"; fi
    printf '}'
  } >>"$steps"
  separator=$',\n'
}

leave_out() {
  : >"$scratch/log"
  note "$1" "left out" 0 "$2"
}

# step NAME SECONDS COMMAND...: runs it, for so long at most. Fails unless it ran and passed.
# A command that this machine cannot run exits with 77, and says why in its last line.
step() {
  local name=$1 most=$2 begin=$SECONDS status text
  shift 2
  if [ "$most" -gt $((limit - SECONDS)) ]; then most=$((limit - SECONDS)); fi
  if [ "$most" -lt 5 ]; then
    leave_out "$name" "no time was left"
    return 1
  fi
  echo "gpu_check: $name" >&2
  timeout --kill-after=5 "$most" "$@" >"$scratch/log" 2>&1 </dev/null
  status=$?
  if [ "$status" -eq 0 ]; then
    note "$name" ok $((SECONDS - begin)) ""
    return
  fi
  if [ "$status" -eq 77 ]; then
    leave_out "$name" "$(tail -n 1 "$scratch/log")"
    return 1
  fi
  failed=yes
  # The first line that names a cause, else the last one.
  text=$(grep -m 1 -E '^mergewise: |^[a-z]+ +failed |(failed|partial): |\[  FAILED  \]' "$scratch/log" ||
    grep -v '^[[:space:]]*$' "$scratch/log" | tail -n 1)
  text="status $status: $(tr -s ' ' <<<"$text")"
  if [ "$status" -eq 124 ] || [ "$status" -eq 137 ]; then text="took longer than $most s"; fi
  note "$name" FAILED $((SECONDS - begin)) "$text"
  return 1
}

# built NAME PROGRAM: leaves the step out unless its program exists. ci/demo.sh builds only the binary.
built() {
  if [ -x "$2" ]; then return; fi
  leave_out "$1" "needs the test programs: run ci/build.sh release gpu_checks"
  return 1
}

# run_config NAME SECONDS KEY...: a step that runs a config with these lines.
run_config() {
  local id=${1// /_}
  local result=$scratch/$id/result.json
  printf '%s\n' "name: $id" 'device: cuda' 'collective: nccl' "${@:3}" >"$scratch/$id.yaml"
  step "$1" "$2" "$mergewise" run "$scratch/$id.yaml" --out "$scratch/$id" --no-report
}

# verify NAME RANKS [KEY...]: checks the results of a tiny model over real NCCL.
verify() {
  run_config "nccl $1" 40 'workloads: [{file: tiny.yaml}]' 'strategies: [wfbp, single, dear]' "ranks: [$2]" \
    'iterations: {block: 1, max: 1}' 'compute: {mode: timed}' 'deadline: 20s' "${@:3}"
}

# replay NAME MODEL BATCH STRATEGIES [KEY]: replays with real GEMMs. A single GPU gets an emulated link.
replay() {
  local workload="model: $2, batch: $3" link='' activity=false budget=40 most=50
  if [ -n "${5:-}" ]; then budget=20; fi
  if [ "$count" -eq 1 ]; then link='link: {a_us: 20, gbps: 400, ranks: 8}'; fi
  if ldd "$cupti" 2>/dev/null | grep -q 'libcupti.*=> /'; then activity=true; fi
  if $emulated; then workload='file: tiny.yaml' most=5; fi
  run_config "replay $1" 90 "workloads: [{$workload}]" "strategies: [$4]" "ranks: [$count]" 'compute: {mode: gemm}' \
    "${5:-}" "$link" "activity: $activity" "iterations: {block: 5, max: $most, target: 0.02}" "budget: ${budget}s" || return
  awk -v name="$1" '$4 ~ /^\[/ && $3 ~ /^[0-9.]+$/ {times = times "  " $1 " " $3}
                    END {printf "%-15s%s\n", name, times}' "$scratch/log" >>"$scratch/replays"
}

# The package mergewise_torch in real processes of PyTorch.
check_torch() {
  local python=${MERGEWISE_CUDA_TORCH_PYTHON:-python3} cases one
  local probe='import sys, torch; sys.exit(not (torch.cuda.is_available() and torch.__version__ >= "2.11"))'
  limit=$((SECONDS + torch_limit))
  if $emulated; then
    leave_out torch "PyTorch does not run on emulated GPUs"
  elif ! [ -f "$torch_cases" ]; then
    echo "PyTorch was not checked: there is no $torch_cases" >>"$problems"
  elif ! timeout 60 "$python" -c "$probe" &>/dev/null || ! cases=$("$python" "$torch_cases"); then
    leave_out torch "$python has no PyTorch 2.11 or later that finds a GPU: set MERGEWISE_CUDA_TORCH_PYTHON"
  else
    local in_python=(env MERGEWISE_PROGRAM="$mergewise" PYTHONPATH="${packages[0]}${PYTHONPATH:+:$PYTHONPATH}" "$python")
    result=$scratch/race.json
    step race 180 "${in_python[@]}" "$race" --out "$result" && cp "$scratch/log" "$scratch/race"
    result=
    for one in $cases; do step "torch $one" 130 "${in_python[@]}" "$torch_cases" "$one"; done
  fi
}

# The ceilings and shares in micro_gpu's JSON. Of a ceiling the last size counts, which is the largest. Of a compressor
# the lowest share from 2^26 elements on counts. It is rounded down, so that no missed goal reads as 80 %.
# A share counts the bytes that the algorithm must move, which are two reads of the input for terngrad, ef_signsgd and
# onebit. randk reads only what it sends, and can exceed 100 %. The goal is for the message of one rank.
show_rates() {
  awk -F '"' -v goal=80 '
    function share(name, direction) {return int(100 * value[name, direction " of copy"] + 1e-9)}
    $2 == "name" {split($4, parts, "/"); name = parts[1]; size = parts[2] + 0; if (!seen[name]++) names[++count] = name}
    {number = substr($3, 2) + 0}
    $2 !~ / of copy$/ || (size >= 2 ^ 26 && (!((name, $2) in value) || number < value[name, $2])) {value[name, $2] = number}
    END {
      for (i = 1; i <= count; i++) {
        name = names[i]
        if ((name, "flop/s") in value) printf "%-12s %8.1f Tflop/s\n", name, value[name, "flop/s"] / 1e12
        if ((name, "bytes/s") in value) printf "%-12s %8.0f GB/s, read and written\n", name, value[name, "bytes/s"] / 1e9
        if (!((name, "compress of copy") in value)) continue
        if (!headed++) {
          printf "\nshare of the copy bandwidth from 64 M elements on; the goal is %d %%\n", goal
          printf "%-12s %8s %11s\n", "", "compress", "decompress"
        }
        met = share(name, "compress") >= goal && share(name, "decompress") >= goal
        reduce = ""
        if ((name, "reduce of copy") in value) reduce = sprintf("; the kernel between the rounds: %d %%", share(name, "reduce"))
        if ((name, "decompress_64 of copy") in value)
          reduce = sprintf("; for 8 ranks %d %%, for 64 %d %%", share(name, "decompress_8"), share(name, "decompress_64"))
        printf "%-12s %6d %% %9d %%   %s%s\n", name, share(name, "compress"), share(name, "decompress"),
               (name == "randk" ? "no goal" : met ? "goal met" : "below the goal"), reduce
      }
    }' "$scratch/rates.json"
}

step selftest 130 "$mergewise" selftest --python "${MERGEWISE_CUDA_TORCH_PYTHON:-python3}"
selftest=$(sed -n '/^mergewise selftest/,$p' "$scratch/log")

tests=("$programs"/contract_*_gpu)
built contracts "${tests[0]}" || tests=()
for test in "${tests[@]}"; do step "$(basename "$test")" 60 "$test" --gtest_brief=1; done

# DDP's default bucket has 6.5 M elements, and some paths of the kernels begin at 16.8 M.
for elements in 6500000 20000000; do
  name="buckets of $elements elements"
  if $emulated; then
    leave_out "$name" "an emulated GPU would take too long"
  elif built "$name" "$programs/contract_compressors_gpu"; then
    step "$name" 90 env MERGEWISE_BUCKET_ELEMENTS="$elements" "$programs/contract_compressors_gpu" --gtest_brief=1 \
      --gtest_filter='*LargeBucket*'
  fi
done

verify graphs "$count" 'graphs: true'
nccl=$(grep -shoE 'NCCL [0-9]+\.[0-9]+\.[0-9]+' "$scratch"/nccl_*/result.json | head -n 1)
verify registered "$count" 'nccl: {register_buffers: true}'
registered=$(grep -shoE '[0-9]+ of [0-9]+ buffers registered' "$scratch/nccl_registered/result.json" | head -n 1)

sizes=.
if $emulated; then sizes='/(16|1000)/'; fi
result=$scratch/rates.json
built rates "$programs/micro_gpu" &&
  step rates 90 "$programs/micro_gpu" --benchmark_out="$result" --benchmark_out_format=json --benchmark_filter="$sizes"
result=

replay resnet50 resnet50 64 'wfbp, single, ddp, mg_wfbp, optimal'
replay bert_base bert_base 32 'wfbp, single, ddp, mg_wfbp, optimal'
replay graphs resnet50 64 'wfbp, optimal' 'graphs: true'
if [ "$count" -gt 1 ]; then
  replay registered resnet50 64 optimal 'nccl: {register_buffers: true}'
  # Tests both ways to handle sizes that are not divisible by the number of ranks.
  for way in in_place grouped padded; do replay "shards_$way" resnet50 64 dear "nccl: {uneven_shards: $way}"; done
fi

sanitizer=$(command -v compute-sanitizer || echo /usr/local/cuda/bin/compute-sanitizer)
for tool in memcheck racecheck; do
  for test in "${tests[@]}"; do
    name="$tool $(basename "$test")"
    if $emulated; then
      leave_out "$name" "an emulated GPU makes these checks itself"
    elif [ -x "$sanitizer" ]; then
      # Some tests provoke errors of the API.
      step "$name" 90 "$sanitizer" --tool "$tool" --report-api-errors no --error-exitcode 1 "$test" --gtest_brief=1
    else
      leave_out "$name" "needs compute-sanitizer of the CUDA toolkit"
    fi
  done
done

check_torch

{
  driver=$(timeout 5 nvidia-smi --query-gpu=driver_version --format=csv,noheader 2>/dev/null | head -n 1)
  echo "mergewise $("$mergewise" --version | head -n 1); driver ${driver:-unknown}; ${nccl:-NCCL unknown}${registered:+, $registered}"
  grep -oE 'GPU [0-9]+: [^,]*, [^,]*' <<<"$gpus" | cut -d ' ' -f 3- | uniq -c | sed -E 's/^ *([0-9]+)/\1 x/'
  printf '\n%s\n' "$selftest"
  printf '\npassed: %s\n' "${passed:-nothing}" | fold -s -w 100
  cat "$problems"
  echo
  if $emulated; then
    echo "The GPUs are emulated, so no speed is shown."
  else
    show_rates
    if [ -s "$scratch/race" ]; then echo && cat "$scratch/race"; fi
    if [ -s "$scratch/replays" ]; then
      printf '\nmedian iterations in ms%s\n' "$([ "$count" -gt 1 ] || echo ', as one of 8 GPUs on an emulated link')"
      cat "$scratch/replays"
    fi
  fi
} >"$scratch/screen"
{
  printf '{"schema": "mergewise/gpu_check/1", "gpus": %s, "pretended": %s, "seconds": %s,\n' \
    "$(quoted <<<"$gpus")" "$emulated" "$SECONDS"
  printf '"screen": %s, "steps": [\n' "$(quoted <"$scratch/screen")"
  cat "$steps"
  printf '\n]}\n'
} >"$out"
echo
cat "$scratch/screen"
printf '\ngpu_check: everything is in %s\n' "$out"
if [ "$failed" = yes ]; then exit 3; fi
