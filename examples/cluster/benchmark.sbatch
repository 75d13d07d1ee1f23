#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks the nodes of a Slurm job, benchmarks them, and leaves out/JOB_ID/report.html. `mergewise` must be on PATH.
# Usage: sbatch [SLURM'S OPTIONS] benchmark.sbatch [CONFIG [OPTION...]]     (default: cluster)
# The options go to both `check` and `run`, as --interface does. DEVICE=cpu in the environment measures CPUs.
# CLUSTER=FILE makes the check fail if the nodes deliver less than that cluster file.
# A requeued job keeps its finished cases. --resume asks for that too, and goes only to `run`.
# On nodes without GPUs, also give sbatch the option --gpus-per-node=0.
#
# Ask for one task for each GPU. Do not use --gpus-per-task, which can hide a node's other GPUs from NCCL.
#SBATCH --job-name=mergewise
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=4
#SBATCH --gpus-per-node=4
#SBATCH --cpus-per-task=4
#SBATCH --time=30
#SBATCH --output=mergewise-%j.log
#SBATCH --open-mode=append
set -euo pipefail

# Only Slurm knows whether results under this job's id are its own, because ids repeat.
resumes=$((${SLURM_RESTART_COUNT:-0} > 0))
arguments=()
for argument; do
  if [ "$argument" = --resume ]; then resumes=1; else arguments+=("$argument"); fi
done
config=${arguments[0]:-cluster}
options=(--device "${DEVICE:-cuda}" "${arguments[@]:1}")
out=out/${SLURM_JOB_ID:?submit this script with sbatch}
# The first failure ends all ranks. --wait=0 lets rank 0 write the report after the others have exited. Some versions of
# srun do not inherit --cpus-per-task.
launch=(srun --kill-on-bad-exit --wait=0 --cpus-per-task="${SLURM_CPUS_PER_TASK:-2}")
# has_line FILE PATTERN: a check prints text or JSON, and srun may put the task's number before each line.
has_line() { grep -Eqs "^ *([0-9]+: +)?($2)" "$1"; }

mkdir -p "$out"
mergewise version | tee "$out/version.txt"

run_options=("${options[@]}" --out "$out")
if [ "$resumes" = 1 ]; then
  run_options+=(--resume)
  # The kept cases were measured on the nodes of an earlier check, and an earlier report lacks the new cases.
  if [ -f "$out/result.json" ] && [ -f "$out/check.txt" ]; then cat "$out/check.txt" >>"$out/earlier-checks.txt"; fi
  rm -f "$out/report.html"
else
  rm -f "$out/earlier-checks.txt"
fi

# A check without a verdict ends the job. After a finding the job still measures, since it may have queued for hours.
checked=0
"${launch[@]}" mergewise check "${options[@]}" ${CLUSTER:+--cluster "$CLUSTER"} | tee "$out/check.txt" || checked=$?
if [ "$checked" != 0 ] && ! has_line "$out/check.txt" 'Verdict: |"fine": false'; then exit "$checked"; fi

status=0
"${launch[@]}" mergewise run "$config" "${run_options[@]}" || status=$?
# A run also succeeds if it only prints its help or its plan. A result is this job's if it is resumed or new.
if [ "$status" = 0 ] && ! [[ -f $out/result.json && ($resumes = 1 || $out/result.json -nt $out/version.txt) ]]; then
  echo "Nothing was measured: leave out options such as --help and --dry-run" >&2
  exit 2
fi

# A run that failed or was stopped keeps its finished cases, but may have written no report.
if [ -f "$out/result.json" ] && [ ! -f "$out/report.html" ]; then
  mergewise report html "$out/result.json" -o "$out/report.html" || status=3
fi
if [ "$checked" != 0 ]; then
  echo "Do not trust these times: the check found something to fix, see $out/check.txt" >&2
  exit 3
fi
if has_line "$out/earlier-checks.txt" 'Fix: |"fine": false'; then
  echo "Do not trust the kept times: an earlier check found something to fix, see $out/earlier-checks.txt" >&2
  exit 3
fi
exit "$status"
