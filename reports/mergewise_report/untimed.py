# SPDX-License-Identifier: Apache-2.0
"""Separates the cases whose times say nothing about speed, because their GPUs were emulated or shared.

A report shows only whether such cases passed verification.
"""

from dataclasses import replace

from mergewise_report.result_types import Case, Result

# Maps a result flag to the title and text of its warning.
_REASONS = {
    "pretended": (
        "Emulated GPUs.",
        "The GPUs were emulated by a PTX interpreter on a CPU. That shows whether the sums are right, and nothing "
        "about speed, so no time is shown.",
    ),
    "shared_gpu": (
        "Ranks shared a GPU.",
        "The ranks were time-sliced on one GPU. That shows whether the sums are right, and nothing about speed, "
        "so no time is shown.",
    ),
}


def is_untimed(case: Case) -> bool:
    return any(flag in _REASONS for flag in case.flags)


def reasons(result: Result) -> list[tuple[str, str]]:
    return [reason for flag, reason in _REASONS.items() if any(flag in case.flags for case in result.cases)]


def verdicts(result: Result) -> list[Case]:
    return [case for case in result.cases if is_untimed(case)]


def timed_part(result: Result) -> Result:
    """Returns the result without the untimed cases, and without the costs that were calibrated for them."""
    # A run that ended early may have costs, but no case to carry the flag.
    gpu = result.environment.get("gpu")
    if not verdicts(result) and not (isinstance(gpu, dict) and gpu.get("name") == "Fake GPU"):
        return result
    cases = tuple(case for case in result.cases if not is_untimed(case))
    kept = {case.profile for case in cases}
    return replace(
        result,
        cases=cases,
        profiles={key: profile for key, profile in result.profiles.items() if key in kept},
        calibrations=tuple(one for one in result.calibrations if one.profile in kept),
    )
