# SPDX-License-Identifier: Apache-2.0
"""Simulates the results of a job with a loss in one part of its step, and counts how often tracking passes them.

Usage: PYTHON planted_losses.py [TRIALS]     (with the Python of .venv)
"""

import random
import sys
from collections import Counter
from dataclasses import dataclass, replace
from itertools import product

from samples import ROOT

sys.path.insert(0, str(ROOT / "reports"))

from mergewise_track.compare import compare
from mergewise_track.history import check, ingest
from mergewise_track.history.records import Baseline, History
from mergewise_track.readers.mergewise_json import from_document
from mergewise_track.verdicts import Comparison

BYTES, MIN_BACKWARD_NS, THRESHOLD = 1 << 24, 4e8, 0.05
# Each kind of job says whether it has a ratio, real layers and a slowed link.
JOBS = {
    "fixed batch": (False, True, False),
    "scaled layers": (True, False, False),
    "scaled layers, slowed link": (True, False, True),
    "fitted batch": (True, True, False),
    "fitted batch, slowed link": (True, True, True),
}
PARTS = ("link", "compute", "compressor", "plan", "stalls", "overlap")
STEPS = 20


@dataclass(frozen=True)
class Site:
    """The parts are factors of their usual times. That of the plan applies to the step of the last strategy.

    That of the stalls applies to the mean step, of which every fifth is longer. That of the overlap applies to every
    step, whose compute a collective slows down.
    """

    job: str
    repeats: bool = False
    link: float = 1
    compute: float = 1
    compressor: float = 1
    plan: float = 1
    stalls: float = 1
    overlap: float = 1
    strategies: tuple[str, ...] = ("ddp", "mine")
    noise: float = 0.01  # That of steps and real layers. What a run times only a few times has twice as much.


def backward_ns(compute, batch):
    """A fixed overhead makes small batches less efficient."""
    return compute * 1e6 * (20 + batch)


def fitted(job, link_ns, compute):
    """Returns the batch, the factor of the layers, and the waits, by the rules of docs/methodology.md#the-ratio."""
    has_ratio, is_real, is_slowed = JOBS[job]
    if not has_ratio:
        return 4, None, 0
    if not is_real:
        length = MIN_BACKWARD_NS if is_slowed else link_ns
        return 32, length / backward_ns(compute, 32), length - link_ns
    if not is_slowed:
        return min(range(1, 400), key=lambda batch: abs(backward_ns(compute, batch) - link_ns)), None, 0
    batch = next(2**power for power in range(12) if backward_ns(compute, 2**power) >= MIN_BACKWARD_NS)
    return batch, None, backward_ns(compute, batch) - link_ns


def samples(site, step, dice):
    """The steps of one run vary by as much as the runs do."""
    step *= dice.gauss(1, site.noise)
    stalled = 1 + 5 * (site.stalls - 1)
    return [step * dice.gauss(1, site.noise) * (1 if at % 5 else stalled) for at in range(STEPS)]


def document(site, dice):
    """Returns a result. The compressor is a small share of each step, and so is the compute of a fixed batch."""

    def roughly(time):
        return time * dice.gauss(1, 2 * site.noise)

    has_ratio, is_real, is_slowed = JOBS[site.job]
    usual_link_ns = 1e8 if has_ratio else 4e8
    link_ns, kernels_ns = usual_link_ns * site.link, 5e6 * site.compressor
    compute = site.compute * dice.gauss(1, site.noise * is_real)
    link_cost, kernel_cost = (usual_link_ns, 5e6) if site.repeats else (roughly(link_ns), roughly(kernels_ns))
    batch, scale, waits = fitted(site.job, link_cost, 1 if site.repeats else compute)
    backward = backward_ns(compute, batch) * (scale or 1)
    workload = {
        "name": "net",
        "batch": batch,
        "bytes": BYTES,
        "forward_ns": backward / 2,
        "backward_ns": backward,
        "requested_comm_ratio": 1 if has_ratio else None,
        "time_scale": scale,
        "slowed_link": {"factor": 4, "latency_ns": 0, "ns_per_byte": waits / BYTES} if is_slowed else None,
    }
    best = 1.5 * backward + 0.6 * (link_cost + waits) + kernel_cost
    step = 1.5 * backward + 0.6 * (link_ns + waits) + kernels_ns
    # Overlap usually costs 5 % of a step. A repetition has the calibration of its reference.
    step *= 1.05 * site.overlap
    slowdown = best * ((1.05 if site.repeats else 1.05 * site.overlap * dice.gauss(1, site.noise)) - 1)
    best += slowdown
    plans = dict.fromkeys(site.strategies, 1) | {site.strategies[-1]: site.plan}
    cases = [
        {
            "workload": workload,
            "strategy": strategy,
            "compressor": "topk",
            "ranks": 2,
            "status": "ok",
            "profile": "net",
            "plan": {"groups": [int(10 * factor)], "collective": "all_reduce"},
            "optimal_ns": best,
            "predicted_ns": best * factor,
            "predicted_parts": {"busy_ns": link_cost + waits, "exposed_ns": 0, "slowdown_ns": slowdown * factor},
            "samples_ns": samples(site, step * factor, dice),
            "collectives_ns": roughly(link_ns) + waits,
            "slowed_by_ns": waits,
            "breakdown": {"labels_ns": {"pack": roughly(kernels_ns)}},
        }
        for strategy, factor in plans.items()
    ]
    profile = {
        "all_reduce": {"b_ns_per_byte": (link_cost + waits) / BYTES},
        "compressors": {"topk": {"compress": {"b_ns_per_byte": kernel_cost / BYTES}}},
    }
    return {
        "schema": "mergewise/result/1",
        "cases": cases,
        "profiles": {"net": profile},
        "calibrations": [] if site.repeats else [{"profile": "net"}],
        "setup": {"repeats": "2026-01-01" if site.repeats else ""},
    }


def compared_results(old, new):
    sides = ([case for result in side for case in from_document(result)] for side in (old, new))
    return Comparison("", "", compare(*sides, THRESHOLD, []), THRESHOLD)


def compared(old, new, dice):
    """Compares five runs of each site."""
    return compared_results(*([document(site, dice) for _ in range(5)] for site in (old, new)))


def history_of_results(results, baseline=7):
    history = History([], [], [Baseline(f"n{baseline}", "")])
    for number, result in enumerate(results):
        ingest.add(history, f"n{number}", from_document(result), [])
    return history


def history_of(sites, dice, baseline=7):
    return history_of_results([document(site, dice) for site in sites], baseline)


def checked(history):
    return Comparison("", "", check.check(history, THRESHOLD)[0], THRESHOLD)


def print_rates(trials):
    print("Each cell counts the exit codes 0/1/3: of compare, and of a history on the first and the third night.")
    dice = random.Random(1)
    losses = [(None, 1), *((part, 1.3) for part in PARTS), ("overlap", 1.09)]
    for job, repeats, (part, factor) in product(JOBS, (False, True), losses):
        old = Site(job, repeats)
        new = replace(old, **{part: factor}) if part else old
        tries = range(trials if part else 4 * trials)
        cells = [Counter(compared(old, new, dice).exit_code for _ in tries)]
        cells += [
            Counter(checked(history_of([old] * 10 + [new] * nights, dice)).exit_code for _ in tries)
            for nights in (1, 3)
        ]
        print(
            f"{job:27} {'repeated' if repeats else 'fresh':9} {part or 'no loss':11}{factor:<5}",
            *(f"{cell[0]}/{cell[1]}/{cell[3]}".ljust(10) for cell in cells),
        )


if __name__ == "__main__":
    print_rates(int(sys.argv[1]) if sys.argv[1:] else 25)
