# SPDX-License-Identifier: Apache-2.0
"""Reads what `mergewise_steps` adds to the JSON of Google Benchmark."""

from dataclasses import replace

from msgspec import Struct

from mergewise_track import trust
from mergewise_track.cases import NETWORK_COSTS, RUN, Measurement, nonempty_fields, option_key
from mergewise_track.details import Details, share
from mergewise_track.readers import methods


class Context(Struct):
    mergewise_device: str | None = None
    mergewise_compute: str | None = None
    mergewise_hosts: str | None = None
    mergewise_link: str | None = None
    mergewise_host_names: str | None = None
    mergewise_nccl: str | None = None
    mergewise_blas: str | None = None
    mergewise_version: str | None = None
    # Earlier builds lack these.
    mergewise_method: str = "1"
    mergewise_min_latency: str | None = None
    mergewise_nccl_network: str | None = None
    mergewise_priority: str | None = None
    mergewise_variables: str | None = None


class Case(Struct):
    plan: str
    fitted: bool
    link_costs: str | None = None  # The digest of its named network's costs. The context's covers all networks.


class Counters(Struct, kw_only=True):
    """Other programs may have counters of these names, with any value."""

    buckets: object = None
    hidden: object = None


def software_of(context: Context) -> dict[str, str | None]:
    return {
        "NCCL": context.mergewise_nccl,
        "BLAS": context.mergewise_blas,
        "mergewise": context.mergewise_version,
        # A fact of the run counts as changed only if both sides record it.
        option_key(RUN, "network for NCCL"): context.mergewise_nccl_network,
        option_key(RUN, "variables"): context.mergewise_variables,
        option_key(RUN, "min_latency"): context.mergewise_min_latency,
    }


def with_details(
    step: Measurement, context: Context, case: Case | None, words: set[str], counters: Counters
) -> Measurement:
    """Adds the plan and the doubts. `words` are those of its rows' labels. Files of earlier builds have no `case`."""
    is_fitted = case.fitted if case else "/ratio:" in step.fields["name"]
    buckets, hidden = counters.buckets, counters.hidden
    plans = {f"{case.plan} {buckets:g}": round(buckets)} if case and isinstance(buckets, int | float) else {}
    method, is_on_named_network = int(context.mergewise_method), "/network:" in step.fields["name"]
    details = Details(
        plans=dict.fromkeys(plans, 1),
        buckets=plans,
        distrust=tuple(sorted(words & trust.MEANINGS.keys())),
        fitted_step=is_fitted,
        work=methods.work_of_steps(
            method,
            has_real_gemms=(context.mergewise_compute or "").startswith("real GEMMs"),
            on_gpus=(context.mergewise_device or "").startswith("cuda"),
            has_emulated_link=is_on_named_network or (context.mergewise_link or "").startswith("emulated"),
        ),
        timeline=methods.timeline_of(method),
        hidden=share(hidden) if isinstance(hidden, int | float) else None,
        machine_bound=is_on_named_network and "machine_bound" in words,
    )
    throttling = {"throttling": "yes"} if "throttled" in words else {}
    costs = nonempty_fields({NETWORK_COSTS: case and case.link_costs})
    return replace(step, machine=step.machine | costs, software=step.software | throttling, details=details)
