# SPDX-License-Identifier: Apache-2.0
"""Gives the map of named facts that says what a result measured. docs/schema/result.schema.json lists the names.

The binary stores the map. For the files of earlier releases, this module repeats the rules of bench/result/facts.cpp.
"""

import json
from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import PurePosixPath
from typing import Any

Facts = dict[str, Any]

CONFIG = "config."
# These facts only name a run or choose its cases, so a comparison of the cases covers them.
CHOOSING_CASES = (
    "config.compressors",
    "config.grad_dtype",
    "config.name",
    "config.nccl_sweep",
    "config.ranks",
    "config.strategies",
    "config.strategies_by_compressor",
    "config.workloads",
)
_IRRELEVANT_KEYS = ("budget", "deadline", "description")
# Earlier releases lacked these keys, and did what their defaults do.
_LATER_DEFAULTS = {
    "accumulation": 1,
    "activity": False,
    "buffers": "slice",
    "grad_dtype": "fp32",
    "graphs": False,
    "nvtx": "off",
    "placement": "spread",
}
_LATER_COMPUTE = {"precision": "fp32", "priority": "normal"}
_COPIED = {
    "ranks": "setup/ranks",
    "ranks_per_host": "setup/ranks_per_host",
    "models": "setup/networks",
    "nccl_network": "environment/nccl_transport/network",
    "version.mergewise": "environment/mergewise/version",
    "version.commit": "environment/mergewise/git_revision",
    "version.method": "method",
    "version.driver": "environment/gpu/driver",
    **{f"version.{name}": f"environment/gpu/libraries/{name}" for name in ("nccl", "cublas", "cudnn")},
}
# These variables only name a place, choose what is logged, or get a new value in every job.
_IDLE_BEGINNINGS = (
    "CUDA_CACHE_",
    "CUDA_MPS_",
    "CUDA_PATH",
    "CUDA_VISIBLE_",
    "FI_LOG_",
    "NCCL_COMM_ID",
    "NCCL_DEBUG",
    "NCCL_HOSTID",
    "NCCL_PROFILER_",
    "OMP_PLACES",
    "SLURM_",
    "UCX_LOG_",
)
_IDLE_ENDINGS = ("_DIR", "_FILE", "_HOME", "_ROOT", "_VERSION", "_VNI")
# These look like those, but choose NCCL's routes and settings, or a process's share of a GPU.
_STEERING = ("CUDA_MPS_ACTIVE_THREAD_PERCENTAGE", "NCCL_CONF_FILE", "NCCL_GRAPH_FILE", "NCCL_TOPO_FILE")


def facts_of(document: Mapping[str, Any]) -> Facts:
    """What the result does not record is left out, and so are the keys that its config does not set."""
    variables = _of_variables(_at(document, "environment/settings"))
    if isinstance(stored := document.get("facts"), dict):
        # The first release with facts left some variables out.
        return stored | {
            group: own | stored[group] for group, own in variables.items() if isinstance(stored.get(group), dict)
        }
    copied = {name: value for name, path in _COPIED.items() if (value := _at(document, path)) is not None}
    return _of_setup(document) | copied | _of_config(document) | variables


def flattened(facts: Facts, prefix: str = "") -> Iterator[tuple[str, str]]:
    """Yields the innermost values as text, with names such as `config.nccl.max_ctas`."""
    for name, value in facts.items():
        if isinstance(value, dict):
            yield from flattened(value, f"{prefix}{name}.")
        else:
            yield prefix + name, value if isinstance(value, str) else json.dumps(value, separators=(",", ":"))


def _at(document: object, path: str) -> Any:
    for key in path.split("/"):
        document = document.get(key) if isinstance(document, Mapping) else None
    return document


def _entries(value: object, kind: type) -> list[Any]:
    return [entry for entry in value if isinstance(entry, kind)] if isinstance(value, list) else []


def _of_config(document: Mapping[str, Any]) -> Facts:
    if not isinstance(config := document.get("config"), dict) or not config:
        return {}
    if not document.get("simulated"):
        compute = config.get("compute")
        config = _LATER_DEFAULTS | config | {"compute": _LATER_COMPUTE | (compute if isinstance(compute, dict) else {})}
    if "workloads" in config:
        config = config | {
            "workloads": [
                entry | {key: PurePosixPath(str(entry[key])).name for key in entry.keys() & {"file", "profile"}}
                for entry in _entries(config["workloads"], dict)
            ]
        }
    return {CONFIG + key: value for key, value in config.items() if key not in _IRRELEVANT_KEYS and value is not None}


def _of_setup(document: Mapping[str, Any]) -> Facts:
    if not isinstance(setup := document.get("setup"), dict):
        return {}
    commands = (command.partition("=") for command in _entries(setup.get("strategy_commands"), str))
    facts = {"repeats": setup.get("repeats", ""), "commands": {name.strip(): text for name, _, text in commands}}
    for machine in _entries(setup.get("machines"), dict):
        for key, value in machine.items():
            kinds = facts.setdefault(f"machine.{key}", [])
            kinds += [value] * (value not in kinds)
    # Older results do not record it, but a case on all ranks names their hosts.
    for case in _entries(document.get("cases"), dict):
        if case.get("ranks") == setup.get("ranks") and (hosts := _entries(case.get("hosts"), str)):
            facts["ranks_per_host"] = sorted(Counter(hosts).values(), reverse=True)
    return facts


def _of_variables(settings: object) -> Facts:
    if not isinstance(settings, dict):
        return {}
    facts: Facts = {"variables": {}, "interfaces": {}}
    for name, value in settings.items():
        if name in _STEERING or not (name.startswith(_IDLE_BEGINNINGS) or name.endswith(_IDLE_ENDINGS)):
            facts["interfaces" if name.endswith(("_IFNAME", "_IFACE")) else "variables"][name] = value
    return facts
