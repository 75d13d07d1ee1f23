# SPDX-License-Identifier: Apache-2.0
"""Runs the program, and makes configs small enough for tests."""

from __future__ import annotations

import functools
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

# For processes.py and needs.py, whatever pytest's import mode.
sys.path[:0] = [str(Path(__file__).parent), str(Path(__file__).parents[1] / "support")]
sys.path.append(str(Path(__file__).parents[2] / "examples"))  # for simulated_traces.py
# The copy of our packages in .venv would not find this checkout's binary.
sys.path.insert(0, str(Path(__file__).parents[2] / "reports"))

from processes import ROOT  # noqa: E402

# A report takes longer than most tests.
os.environ["MERGEWISE_REPORT"] = "off"

PROGRAM = Path(os.environ.get("MERGEWISE_PROGRAM", ROOT / "build/release/bin/mergewise"))

# Whatever started pytest must not look like a launcher to the program.
LAUNCHER_PREFIXES = ("RANK", "WORLD_SIZE", "LOCAL_RANK", "MASTER_", "OMPI_", "PMI", "SLURM_", "MERGEWISE_LOCAL")


def clean_environment(**extra: str) -> dict[str, str]:
    kept = {k: v for k, v in os.environ.items() if not k.startswith(LAUNCHER_PREFIXES)}
    # These tests measure CPUs, and must print the same on a host that has GPUs.
    return {**kept, "CUDA_VISIBLE_DEVICES": "", **extra}


class Program:
    """The program under test; every call has a deadline, so that nothing hangs for ever."""

    path = PROGRAM
    environment = staticmethod(clean_environment)

    @functools.cached_property
    def sanitized(self) -> bool:
        return b"AddressSanitizer" in subprocess.run([PROGRAM, "--version"], capture_output=True, timeout=120,
                                                     env=clean_environment(ASAN_OPTIONS="help=1"), check=False).stderr

    def run(self, *arguments: object, timeout: float = 120, **environment: str) -> subprocess.CompletedProcess:
        if self.sanitized:
            timeout *= 5  # That program is instrumented and mostly not optimized.
        return subprocess.run(
            [str(PROGRAM), *map(str, arguments)],
            capture_output=True, text=True, timeout=timeout, env=clean_environment(**environment), check=False)

    def json(self, *arguments: object) -> dict:
        done = self.run(*arguments)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def start(self, *arguments: object, **environment: str) -> subprocess.Popen:
        return subprocess.Popen(
            [str(PROGRAM), *map(str, arguments)],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=clean_environment(**environment))


@pytest.fixture(scope="session")
def program() -> Program:
    assert PROGRAM.exists(), f"{PROGRAM} is not built: run ci/build.sh"
    return Program()


@pytest.fixture
def make_config(tmp_path: Path):
    """Writes a model of a few small tensors and a run config for it; returns the config's path."""

    def make(name: str = "small", tensors: list[tuple[int, float]] | None = None, **changes: object) -> Path:
        model = {
            "schema": "mergewise/model/1", "name": name, "batch": 2, "forward_ms": 1.0,
            "tensors": [{"name": f"t{i}", "bytes": size, "backward_ms": time_ms}
                        for i, (size, time_ms) in enumerate(tensors or [(4000, 0.5), (400, 0.2), (40000, 1.0)])]}
        (tmp_path / f"{name}.model.yaml").write_text(json.dumps(model))
        config = {
            "name": name, "workloads": [{"file": f"{name}.model.yaml"}],
            "strategies": ["wfbp", "single", "ddp", "mg_wfbp", "optimal"], "ranks": [2],
            "iterations": {"block": 2, "max": 10, "target": 0.5}, "seed": 3, **changes}
        path = tmp_path / f"{name}.yaml"
        path.write_text(json.dumps(config))
        return path

    return make


@pytest.fixture
def disproved_costs(make_config, tmp_path: Path) -> Path:
    """A run of a profile whose link is faster, and whose top-k is slower, than those that it gets."""

    def line(latency_ns: float, ns_per_byte: float) -> dict:
        return {"model": "linear", "a_ns": latency_ns, "b_ns_per_byte": ns_per_byte}

    profile = {
        "schema": "mergewise/profile/1", "name": "given", "ranks": 2, "forward_ns": 1e6,
        "tensors": [{"name": f"t{i}", "bytes": 40000, "backward_ns": 5e6} for i in range(3)],
        "all_reduce": line(1e6, 20), "all_gather": line(1e6, 20),
        "compressors": {"topk": {"compress": line(4e7, 0.04), "decompress": line(2e5, 0.01)}}}
    (tmp_path / "given.json").write_text(json.dumps(profile))
    return make_config("disproved", workloads=[{"profile": "given.json"}], strategies=["ddp", "wfbp"],
                       compressors=["none", "topk"], link={"a_us": 1000, "gbps": 0.02},
                       iterations={"block": 1, "max": 5})


@pytest.fixture
def long_config(make_config):
    """A run that would go on for minutes: for tests that end it."""
    return make_config("long", iterations={"block": 2, "max": 100000, "target": 1e-9}, deadline="10s",
                       workloads=[{"file": "long.model.yaml"}])
