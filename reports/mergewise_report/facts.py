# SPDX-License-Identifier: Apache-2.0
"""Describes the map of named facts that says what a result measured. docs/schema/result.schema.json lists the names.

The binary stores the map in a result, but not in a calibration. For that, this module repeats the rules by which
bench/result/facts.cpp takes facts from the environment.
"""

import json
from collections.abc import Iterator, Mapping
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
_COPIED = {
    "nccl_network": "nccl_transport/network",
    "version.mergewise": "mergewise/version",
    "version.commit": "mergewise/git_revision",
    "version.blas": "blas",
    "version.driver": "gpu/driver",
    **{f"version.{name}": f"gpu/libraries/{name}" for name in ("nccl", "cublas", "cudnn")},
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


def of_environment(environment: object) -> Facts:
    """Returns the versions, the network and the variables. What the environment does not record is left out."""
    return copied(environment, _COPIED) | of_variables(environment)


def copied(document: object, paths: Mapping[str, str]) -> Facts:
    """Returns the value at each fact's path, such as `gpu/driver`, if the document has one."""
    return {name: value for name, path in paths.items() if (value := _at(document, path)) is not None}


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


def of_variables(environment: object) -> Facts:
    if not isinstance(settings := _at(environment, "settings"), dict):
        return {}
    facts: Facts = {"variables": {}, "interfaces": {}}
    for name, value in settings.items():
        if name in _STEERING or not (name.startswith(_IDLE_BEGINNINGS) or name.endswith(_IDLE_ENDINGS)):
            facts["interfaces" if name.endswith(("_IFNAME", "_IFACE")) else "variables"][name] = value
    return facts
