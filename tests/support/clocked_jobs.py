# SPDX-License-Identifier: Apache-2.0
"""Makes the profiles that real training code runs under tests/torch/helpers/virtual_clock.py."""

import functools
import json
import math
import subprocess

import yaml
from sharded_jobs import PROGRAM, mergewise

LATENCY_NS, NS_PER_BYTE = 500e3, 2.0  # of the standard configs' link


@functools.cache
def _described(model):
    command = [PROGRAM, "describe", model, "--batch", "64", "--format", "yaml"]
    return yaml.safe_load(subprocess.run(command, capture_output=True, check=True, timeout=60).stdout)["tensors"]


def profile_of(model, ratio, ranks=2):
    """A V100's layer times are scaled to the ratio. Each half of an all-reduce takes half of its time."""
    tensors = [{**tensor, "bytes": 4 * math.prod(tensor["shape"])} for tensor in _described(model)]
    all_reduce_ns = LATENCY_NS + NS_PER_BYTE * sum(tensor["bytes"] for tensor in tensors)
    scale = all_reduce_ns / ratio / sum(tensor["backward_ns"] for tensor in tensors)
    for tensor in tensors:
        # BERT's decoder has a bias that is named after its parent, but a stand-in's modules follow the names.
        tensor["name"] = f"{tensor['layer']}.{tensor['name'].rpartition('.')[2]}"
        tensor.update({key: scale * tensor[key] for key in ("forward_ns", "backward_ns")})

    def line(latency_ns, ns_per_byte):
        return {"model": "linear", "a_ns": latency_ns, "b_ns_per_byte": ns_per_byte}

    return {
        "schema": "mergewise/profile/1",
        "name": model,
        "ranks": ranks,
        "param_dtype": "fp32",
        "tensors": tensors,
        "forward_ns": sum(tensor["forward_ns"] for tensor in tensors),
        "all_reduce": line(LATENCY_NS, NS_PER_BYTE),
        "reduce_scatter": line(LATENCY_NS / 2, NS_PER_BYTE / 2),
        "all_gather": line(LATENCY_NS / 2, NS_PER_BYTE / 2 * ranks),
    }


def plan_for(directory, profile, *flags, **options):
    """Returns what `mergewise plan` prints as JSON."""
    (directory / "profile.json").write_text(json.dumps(profile))
    words = (f"--option={name}={str(value).lower()}" for name, value in options.items())
    return mergewise("plan", "--profile", directory / "profile.json", *flags, *words)
