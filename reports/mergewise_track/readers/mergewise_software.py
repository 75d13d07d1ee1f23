# SPDX-License-Identifier: Apache-2.0
"""Turns the facts of a result or a calibration into the software and settings that a comparison lists."""

from collections.abc import Mapping
from typing import Any

from mergewise_report.facts import CHOOSING_CASES, CONFIG, Facts, flattened
from mergewise_report.secret_variables import environment_without_secrets, without_secrets
from mergewise_report.stored_labels import Communicator

from mergewise_track.cases import COMMAND, RUN, SCRIPT, Fields, nonempty_fields, option_key

# Histories have these facts under shorter names. The others get an owner, so that an entry of an earlier build,
# which has none of that owner's, does not count as changed.
_SHORT_NAMES = {
    "version.mergewise": "mergewise",
    "version.commit": "revision",
    "version.driver": "driver",
    "version.blas": "BLAS",
    "version.cublas": "cuBLAS",
    "version.cudnn": "cuDNN",
    "nccl_network": "NCCL's network",
    "config.accumulation": "accumulation",
    "config.buffers": "buffers",
    **{
        f"config.compute.{key}": key
        for key in ("mode", "accelerator", "precision", "priority", "convolutions", "compressors")
    },
}
# Entries that have the config's other keys may lack these, so their owner is the run.
_LINK = ("config.link.a_us", "config.link.gbps", "config.link.ranks")
# These describe all named networks of a run. A case has its own network in its name and its machine.
_NETWORKS = ("config.link.clusters", "config.link.bandwidths_gbps", "config.link.network_latency_us", "link_costs")
_OF_RULES = {"commands": COMMAND, "scripts": SCRIPT}


def _key(name: str) -> str:
    group, _, member = name.partition(".")
    if group in ("variables", "interfaces"):
        return member
    if name in _SHORT_NAMES:
        return _SHORT_NAMES[name]
    if name.startswith(CONFIG) and name not in _LINK:
        return option_key("the config", member)
    return option_key(RUN, name)


def _readable(name: str, value: Any) -> Any:
    if name == "version.commit":
        return str(value)[:10]
    if name == "repeats":
        return value or "none"
    if not name.startswith("machine.") or not isinstance(value, list):
        return value
    if name == "machine.memory_bytes":  # Hosts of one kind differ by what their firmware keeps for itself.
        value = [f"{size:.2g}" if isinstance(size, int | float) else size for size in value]
    return " and ".join(sorted({"none" if kind is None else str(kind) for kind in value}))


def _beside_facts(environment: Mapping[str, Any]) -> Fields:
    """Returns what may explain a change, but is no fact because runs that differ in it can be pooled."""
    environment = environment_without_secrets(environment)
    build, host, gpu, variables = (environment.get(key) or {} for key in ("mergewise", "host", "gpu", "settings"))
    return nonempty_fields(
        {
            **variables,
            "SLURM_JOB_ID": None,
            "host": host.get("name"),
            "kernel": host.get("kernel"),
            "libc": host.get("libc"),
            "clock": "virtual" if gpu.get("virtual_clock") else None,
            "compiler": build.get("compiler"),
            "build": build.get("build_type"),
        }
    )


def software_of(facts: Facts, environment: Mapping[str, Any], communicator: Communicator) -> Fields:
    """Returns what the cases with this communicator share. The facts that choose the cases show in their names."""
    shared = {
        name: _readable(name, value) for name, value in facts.items() if name not in (*CHOOSING_CASES, *_OF_RULES)
    }
    if isinstance(variables := shared.get("variables"), dict):
        shared["variables"] = without_secrets(variables)
    found = _beside_facts(environment)
    if communicator.nccl_version:  # Older results have the version only here, and histories only for such cases.
        found["NCCL"] = str(shared.pop("version.nccl", communicator.nccl_version))
    return found | nonempty_fields({_key(name): text for name, text in flattened(shared) if name not in _NETWORKS})


def rule_of(facts: Facts, strategy: str) -> Fields:
    """Returns the command of a user's strategy, and the digest of its script."""
    return nonempty_fields(
        {
            option_key(strategy, key): own.get(strategy)
            for name, key in _OF_RULES.items()
            if isinstance(own := facts.get(name), dict)
        }
    )
