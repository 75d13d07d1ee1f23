# SPDX-License-Identifier: Apache-2.0
"""Builds a profile from the measurements, and runs `mergewise plan` on it to get the candidate bucket plans."""

import json
import os
import subprocess
import tempfile
from dataclasses import replace
from pathlib import Path
from typing import Any

import torch

from mergewise_torch.binary import find_binary as installed_binary
from mergewise_torch.errors import BucketError
from mergewise_torch.internals import bytes_of
from mergewise_torch.search.candidate import Arguments, Buckets
from mergewise_torch.search.costs import Points
from mergewise_torch.search.model_info import SIGNATURE, TAKES_LIST, DdpModelInfo, DdpOptions
from mergewise_torch.search.readiness import Readiness

Profile = dict[str, Any]

MIB = 1 << 20
TIMEOUT = 120  # seconds for one plan
DTYPES = {torch.float32: "fp32", torch.float16: "fp16", torch.bfloat16: "bf16"}
# Before the default became None, the first bucket had 1 MiB whatever the user's cap was.
ALWAYS_SMALL_FIRST = "bucket_cap_mb" in SIGNATURE and SIGNATURE["bucket_cap_mb"].default is not None


def find_binary() -> str:
    """Returns the path of the mergewise binary: MERGEWISE_PROGRAM, else that of this installation, else PATH's."""
    if binary := installed_binary():
        return binary
    named = os.environ.get("MERGEWISE_PROGRAM")
    where = f"at MERGEWISE_PROGRAM={named}" if named else "in this environment or on PATH"
    raise BucketError(
        f"the buckets are planned by the mergewise binary, which the first rank does not find {where}: "
        "install it with `pip install CLONE`, or name it in MERGEWISE_PROGRAM"
    )


def profile_of(info: DdpModelInfo, readiness: Readiness, costs: dict[str, Points], ranks: int) -> Profile:
    registered = {name: place for place, name in enumerate(info.parameters)}
    latest = forward = min((time for time in readiness.ready.values() if time > 0), default=0.0)
    # With unused parameters the planner sorts by `registered`, and needs each tensor's own time for that.
    order = sorted(readiness.ready, key=lambda name: readiness.ready[name]) if info.finds_unused else readiness.ready
    tensors = []
    for name in order:
        parameter = info.parameters[name]
        dtype = DTYPES.get(parameter.dtype, str(parameter.dtype))
        tensors.append(
            {
                "name": name,
                "bytes": bytes_of(parameter),
                "shape": list(parameter.shape),
                "backward_ns": max(readiness.ready[name] - latest, 0.0),
                "registered": registered[name],
                "dtype": dtype,
            }
        )
        latest = max(latest, readiness.ready[name])
    total = max(sum(bytes_of(info.parameters[name]) for name in order), 1)
    types = {str(tensor["dtype"]) for tensor in tensors}
    return {
        "schema": "mergewise/profile/1",
        "name": type(info.module).__name__,
        "ranks": ranks,
        "forward_ns": forward,
        "includes_slowdown": True,
        **({"grad_dtype": min(types)} if len(types) == 1 and types <= set(DTYPES.values()) else {}),
        "tensors": tensors,
        "all_reduce": as_variants(costs),
        # After the last gradient DDP copies its buckets back, each one as soon as it has arrived.
        "unpack": {"model": "linear", "a_ns": 0, "b_ns_per_byte": max(readiness.end - latest, 0.0) / total},
    }


def as_variants(costs: dict[str, Points]) -> dict[str, Any]:
    return {"variants": {name: {"model": "measured", "points": points} for name, points in costs.items()}}


def compressed_candidates(
    binary: str, options: DdpOptions, profile: Profile, compressor: str, strategy: str | None
) -> list[Buckets]:
    """Returns the strategy's plan for this compressor. Without a strategy, it returns several, best predicted first."""
    with tempfile.TemporaryDirectory() as directory:
        planner = _Planner(binary, Path(directory) / "profile.json", options.finds_unused, compressor)
        if strategy is not None:
            return [planner.predict(profile, {"bucket_cap_mb_list": planner.best_list(profile, strategy)})]
        baseline = planner.as_list(profile, options.arguments)
        plans = sorted(planner.promising_plans(profile, baseline.predicted_ns), key=lambda plan: plan.predicted_ns)
        # The profile omits the hook's overhead per bucket, which is largest on busy cores. So a plan with fewer buckets
        # is tried too.
        coarse = planner.best_list(_with_penalty(profile, "isolated", 0.02 * baseline.predicted_ns), "optimal")
        return _distinct([plans[0], baseline, planner.predict(profile, {"bucket_cap_mb_list": coarse}), *plans[1:]])


def candidates(binary: str, options: DdpOptions, profile: Profile, strategy: str | None = None) -> list[Buckets]:
    """Returns the baseline and then distinct other plans, the best predicted first.

    With a strategy, it returns the baseline and that strategy's plan, even if they are equal.
    """
    with tempfile.TemporaryDirectory() as directory:
        planner = _Planner(binary, Path(directory) / "profile.json", options.finds_unused)
        baseline = planner.predict(profile, options.arguments)
        if strategy is not None:
            forced = planner.predict(profile, {"bucket_cap_mb_list": planner.best_list(profile, strategy)})
            return [Buckets({}, baseline.sizes, baseline.predicted_ns), forced]
        if TAKES_LIST:
            others = planner.promising_plans(profile, baseline.predicted_ns)
        else:
            total = sum(baseline.sizes)
            caps = [float(f"{2 ** (half / 2):.2g}") for half in range(-12, 36) if 2 ** (half / 2 - 1) * MIB < total]
            others = [planner.predict(profile, {"bucket_cap_mb": cap}) for cap in reversed(caps)]
            others.sort(key=lambda buckets: buckets.predicted_ns)
    return _distinct([Buckets({}, baseline.sizes, baseline.predicted_ns), *others])


def _distinct(plans: list[Buckets]) -> list[Buckets]:
    distinct: list[Buckets] = []
    for buckets in plans:
        if all(buckets.sizes != other.sizes for other in distinct):
            distinct.append(buckets)
    return distinct


def _with_penalty(profile: Profile, variant: str, penalty_ns: float) -> Profile:
    """Adds a fixed cost per bucket to both compute and communication, so that each bucket must save that much.

    Without it, the optimum has dozens of buckets that save almost nothing in theory, and may slow down a real step.
    """
    penalized = {**profile, "pack": {"model": "linear", "a_ns": penalty_ns, "b_ns_per_byte": 0}}
    for collective in profile.keys() & {"all_reduce", "all_gather"}:
        penalized[collective] = _variant_of(profile[collective], variant, penalty_ns)
    return _with_plain_rounds(penalized, variant, penalty_ns)


def _with_plain_rounds(profile: Profile, variant: str, penalty_ns: float) -> Profile:
    """Chooses a variant for the two rounds of int8 and int4, since the binary reads variants only for collectives."""
    chosen = {
        name: {**costs, "rounds": _variant_of(costs["rounds"], variant, penalty_ns)}
        for name, costs in profile.get("compressors", {}).items()
        if "variants" in costs.get("rounds", {})
    }
    return {**profile, "compressors": {**profile["compressors"], **chosen}} if chosen else profile


def _variant_of(cost: dict[str, Any], variant: str, penalty_ns: float) -> dict[str, Any]:
    points = [(size, time + penalty_ns) for size, time in cost["variants"][variant]["points"]]
    return {"model": "measured", "points": points}


class _Planner:
    def __init__(self, binary: str, file: Path, finds_unused: bool, compressor: str = "") -> None:
        self._file = file
        self._command = [
            binary,
            "plan",
            "--profile",
            str(file),
            "--export",
            "ddp",
            *(["--find-unused-parameters"] if finds_unused else []),
            *(["--compressor", compressor] if compressor else []),
        ]

    def promising_plans(self, profile: Profile, step_ns: float) -> list[Buckets]:
        optimistic = _with_penalty(profile, "back_to_back", 0.0005 * step_ns)
        cautious = _with_penalty(profile, "isolated", 0.002 * step_ns)
        return [
            self.predict(profile, {"bucket_cap_mb_list": self.best_list(costs, name)})
            for costs, name in ((optimistic, "optimal"), (cautious, "optimal"), (optimistic, "tuned"))
        ]

    def best_list(self, profile: Profile, strategy: str) -> list[float]:
        try:
            return list(self._plan(profile, strategy)["bucket_cap_mb_list"])
        except BucketError:
            # With copy costs, the exact search gives up on models with thousands of tensors. So retry without them.
            plain = {key: value for key, value in profile.items() if key not in ("pack", "unpack")}
            return list(self._plan(plain, strategy)["bucket_cap_mb_list"])

    def predict(self, profile: Profile, caps: Arguments) -> Buckets:
        return replace(self.as_list(profile, caps), caps=caps)

    def as_list(self, profile: Profile, caps: Arguments) -> Buckets:
        """Predicts the buckets for these DDP arguments, and expresses them as a bucket_cap_mb_list."""
        options: dict[str, object] = {}
        if caps.get("bucket_cap_mb_list"):
            options["caps"] = list(caps["bucket_cap_mb_list"])
        elif caps.get("bucket_cap_mb") is not None:
            options["cap_bytes"] = int(caps["bucket_cap_mb"] * MIB)
            options["first_cap_bytes"] = MIB if ALWAYS_SMALL_FIRST else "auto"
        plan = self._plan({**profile, "options": options}, "ddp")
        return Buckets({"bucket_cap_mb_list": plan["bucket_cap_mb_list"]}, plan["bucket_bytes"], plan["iteration_ns"])

    def _plan(self, profile: Profile, strategy: str) -> dict[str, Any]:
        self._file.write_text(json.dumps(_with_plain_rounds(profile, "back_to_back", 0)), encoding="utf-8")
        done = subprocess.run(
            [*self._command, "--strategy", strategy],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
            check=False,
        )
        if done.returncode != 0:
            raise BucketError(
                f"{self._command[0]} could not plan ({done.stderr.strip()}); expected the binary of the "
                "same release as mergewise_torch"
            )
        plan: dict[str, Any] = json.loads(done.stdout)
        return plan
