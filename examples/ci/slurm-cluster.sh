#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Detects: a slower network or slower GPUs in THE CLUSTER, or one slow node among those that Slurm picks.
# Submit it every night from cron or scrontab, in a directory that the nodes share. Slurm sends an email if it fails.
# Ask for all GPUs of a node, with one task each, so that the data cross every network adapter.
#SBATCH --nodes=2 --ntasks-per-node=8 --gpus-per-node=8 --cpus-per-task=2 --exclusive --time=60 --mail-type=FAIL
set -e
# A requeued job keeps its id, so it resumes in its own directory.
out=out/$SLURM_JOB_ID
label=$(date +%F)-$SLURM_JOB_ID
is_incomplete() { grep -qs '"complete": *false' "$out/result.json"; }
# Under scrontab all nights have one id. A night that is finished, or cannot be resumed, moves to out/ID.1 and so on.
if [ -e "$out/refused" ] || { [ -e "$out/result.json" ] && ! is_incomplete; }; then
  number=1
  while [ -e "$out.$number" ]; do number=$((number + 1)); done
  mv -T "$out" "$out.$number"
fi
mkdir -p "$out"

# Prints the job's time limit for %l, and the time that is left for %L.
job_time() { [ -z "${SLURM_JOB_NODELIST:-}" ] || squeue -h -j "$SLURM_JOB_ID" -o "$1" || true; }
limit=$(job_time %l)
signaled=

failed() {
  # Exit code 2 means that the input was refused, as the unfinished night of other hardware or software is.
  if [ $? = 2 ]; then
    mkdir -p "$out/refused"
  elif [ -n "$signaled" ] || is_incomplete; then
    echo "This night is incomplete. If its time ran out, raise Slurm's time limit${limit:+ of $limit} with --time." >&2
  fi
  # The history keeps what the night has measured.
  mergewise history add "$out" --failed --label "$label"
  mergewise history check --html history.html
  exit 3
}
trap 'signaled=yes; failed' TERM
# --wait=0 lets rank 0 write its files after the other ranks have exited.
launch() { srun -K --wait=0 --cpus-per-task=2 "$@" --rendezvous "file:$out" || failed; }

# The check names a slow node, and with CLUSTER=FILE also a network that is slower than that cluster file.
# The night is measured even if it finds something, and then fails.
checked=0
srun -K --wait=0 --cpus-per-task=2 mergewise check --device "${DEVICE:-cuda}" ${CLUSTER:+--cluster "$CLUSTER"} \
  --rendezvous "file:$out" || checked=$?
# The first night makes the plans that all nights measure. DEVICE=cpu measures TCP, and needs a CONFIG for CPUs.
if [ ! -e reference/result.json ]; then
  launch mergewise run "${CONFIG:-cluster}" --device "${DEVICE:-cuda}" --resume -o reference-unfinished
  mv -T reference-unfinished reference || failed
fi
# On two nodes, NCCL's trees send about half as much over the network as its ring, which can hide a slower link.
# The run leaves the choice to NCCL, as a training does. So do not take network.cluster.yaml for a training's times.
# A requeued job whose run has begun keeps its calibration, so that the history can complete that night's entry.
if [ ! -e "$out/result.json" ]; then
  launch env NCCL_ALGO=Ring mergewise calibrate --device "${DEVICE:-cuda}" --collectives all_reduce \
    --variants back_to_back --largest "${LARGEST:-256MiB}" --budget 5m -o "$out/network.json"
fi
# A night measures every case, so its budget is nine tenths of the job's remaining time, and not the config's.
budget=$(job_time %L | awk -F '[-:]' '/:/ {
  print int(1 + 0.9 * ($NF + 60 * $(NF - 1) + (NF > 2) * 3600 * $(NF - 2) + (NF > 3) * 86400 * $1)) "s" }')
case " $* " in *" --budget"*) ;; *) set -- --budget "${budget:-1000h}" "$@" ;; esac
launch mergewise run reference/result.json --resume -o "$out" "$@"
mergewise history add "$out" --label "$label" || failed
mergewise history check --html history.html
exit "$checked"
