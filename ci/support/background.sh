# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Scripts source this file to run background work on idle CPU time. Multi-rank tests mostly wait, but they have budgets
# and timeouts, so background work must yield at once. Only the scheduler's idle class does that. Next to processes
# that are merely niced, a small all-reduce takes 6 ms.

background_logs=$(mktemp -d)
declare -A background_jobs=()

# counted PART COMMAND...: runs it, and adds its CPU time to that of PART. A process that outlives its parent is not counted.
counted() (
  status=0
  "${@:2}" || status=$?
  LC_ALL=C times >>"$background_logs/$1.times"
  exit "$status"
)

# cpu_seconds PART...: prints the sum of their user and system times.
cpu_seconds() (
  cd "$background_logs" && touch "${@/%/.times}" &&
    LC_ALL=C awk -F '[ms ]+' '{sum += 60 * ($1 + $3) + $2 + $4} END {printf "%.0f", sum}' "${@/%/.times}"
)

# alongside NAME COMMAND...: starts it and keeps its output. It has a process group of its own, so that all of it
# can be ended with the script. NAME is PART or PART.JOB, for the part that its CPU time belongs to.
alongside() {
  : >"$background_logs/$1"
  set -m
  counted "${1%%.*}" "${@:2}" >"$background_logs/$1" 2>&1 </dev/null &
  background_jobs[$1]=$!
  set +m
}

# background NAME COMMAND...: does the same in the idle class.
background() { alongside "$1" chrt --idle 0 "${@:2}"; }

# await NAME: prints its output, also what is still to come, and returns its status. Not for use in a pipeline or subshell.
await() {
  local status=0
  tail -n +1 -f -s 0.2 --pid="${background_jobs[$1]}" "$background_logs/$1" &
  wait "${background_jobs[$1]}" || status=$?
  unset "background_jobs[$1]"
  wait $!
  return "$status"
}

end_background_jobs() {
  local job
  for job in "${background_jobs[@]}"; do kill -- "-$job" 2>/dev/null || true; done
  rm -rf "$background_logs"
}
trap end_background_jobs EXIT
