# SPDX-License-Identifier: Apache-2.0
"""Reads what `mergewise_steps` adds to the JSON of Google Benchmark."""

from dataclasses import replace

from msgspec import Struct

from mergewise_track import trust
from mergewise_track.cases import RUN, Measurement, option_key
from mergewise_track.details import Details
from mergewise_track.readers import methods


class Context(Struct):
    mergewise_device: str | None = None
    mergewise_compute: str | None = None
    mergewise_hosts: str | None = None
    mergewise_link: str | None = None
    mergewise_host_names: str | None = None
    mergewise_nccl: str | None = None
    mergewise_version: str | None = None
    # Earlier builds lack these.
    mergewise_method: str = "1"
    mergewise_nccl_network: str | None = None
    mergewise_priority: str | None = None
    mergewise_variables: str | None = None


class Case(Struct):
    plan: str
    fitted: bool


def software_of(context: Context) -> dict[str, str | None]:
    return {
        "NCCL": context.mergewise_nccl,
        "mergewise": context.mergewise_version,
        # A fact of the run counts as changed only if both sides record it.
        option_key(RUN, "network for NCCL"): context.mergewise_nccl_network,
        option_key(RUN, "variables"): context.mergewise_variables,
    }


def with_details(
    step: Measurement, context: Context, case: Case | None, words: set[str], buckets: object
) -> Measurement:
    """Adds the plan and the doubts. `words` are those of its rows' labels. Files of earlier builds have no `case`."""
    is_fitted = case.fitted if case else "/ratio:" in step.fields["name"]
    plans = {f"{case.plan} {buckets:g}": round(buckets)} if case and isinstance(buckets, int | float) else {}
    has_real_gemms = (context.mergewise_compute or "").startswith("real GEMMs")
    details = Details(
        plans=dict.fromkeys(plans, 1),
        buckets=plans,
        distrust=tuple(sorted(words & trust.MEANINGS.keys())),
        fitted_step=is_fitted,
        work=methods.work_of_steps(int(context.mergewise_method), has_real_gemms),
    )
    throttling = {"throttling": "yes"} if "throttled" in words else {}
    return replace(step, software=step.software | throttling, details=details)
