# SPDX-License-Identifier: Apache-2.0
"""Tells the ranks and the hosts of the runs in a log of nccl-tests from the devices that it lists.

Without MPI, only the first process prints the table, and the others print their devices at any time.
"""

from bisect import bisect_right

from mergewise_track.readers.nccl_run import Device, NcclRun, count_hosts


def _adopt(runs: list[NcclRun], strays: list[tuple[int, Device]]) -> set[int]:
    """Gives each device to the run around it, or to the neighbor that lacks its rank.

    Returns the indices of the runs that a device could belong to, if that leaves it open.
    """
    starts = [run.line for run in runs]
    known = [{device.rank for device in run.devices} for run in runs]

    def candidates(line: int, device: Device) -> list[int]:
        before = bisect_right(starts, line) - 1
        near = [before] if before >= 0 and line <= runs[before].last_line else [before, before + 1]
        return [index for index in near if 0 <= index < len(runs) and device.rank not in known[index]]

    # A device that is settled settles its equal beside the next run, in either direction.
    for _ in range(2):
        unsettled = []
        for line, device in strays:
            if len(found := candidates(line, device)) == 1:
                runs[found[0]].devices.append(device)
                known[found[0]].add(device.rank)
            else:
                unsettled.append((line, device))
        strays = unsettled[::-1]
    return {index for stray in strays if len(found := candidates(*stray)) > 1 for index in found}


def _count(run: NcclRun) -> None:
    each = run.ranks_per_process
    run.ranks = -(-(1 + max(device.rank for device in run.devices)) // each) * each
    run.host_count = count_hosts(run.devices)
    per_host = 1 + max(device.number or 0 for device in run.devices)
    # A truncated list of devices may still show how the ranks were distributed over the hosts.
    if len(run.devices) < run.ranks and per_host > 1 and all(one.rank % per_host == one.number for one in run.devices):
        run.host_count = max(run.host_count or 0, -(-run.ranks // per_host))


def count_ranks(runs: list[NcclRun], strays: list[tuple[int, Device]]) -> None:
    """Sets `ranks` and `host_count` where the log tells them. `strays` are the devices outside a run's own list."""
    unclear = _adopt(runs, strays)
    for index, run in enumerate(runs):
        if run.devices and index not in unclear:
            _count(run)
