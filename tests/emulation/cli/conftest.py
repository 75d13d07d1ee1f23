# SPDX-License-Identifier: Apache-2.0
"""Fixtures that run the `mergewise` binary on the emulated GPUs of tests/emulation/ptx."""

import json
import os
import platform
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import jsonschema
import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "support"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cli"))
from hollow import OTHER_NCCL, allow_open_files
from needs import BUILD, need_gpu_module

ROOT = Path(__file__).resolve().parents[3]
MODULE = BUILD / "lib/mergewise_gpu.so"
EMULATED_DIRECTORY = Path(os.environ.get("MERGEWISE_EMULATED_BUILD", BUILD), "emulated")


class Machine:
    """Runs commands in a directory of its own. Keywords in capitals are variables, others are keys of the config."""

    program = EMULATED_DIRECTORY / "bin/mergewise"

    def __init__(self, directory: Path) -> None:
        self.directory = directory

    def start(self, *command: object, **variables: str) -> subprocess.Popen[str]:
        kept = {name: value for name, value in os.environ.items() if name.startswith(("PATH", "PTX_", "OPENBLAS_"))}
        kept["MERGEWISE_REPORT"] = "off"
        return subprocess.Popen(
            list(map(str, command)),
            cwd=self.directory,
            env=kept | variables,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )

    def call(self, *command: object, status: int = 0, timeout: float = 600, **variables: str) -> str:
        """All that it printed."""
        with self.start(*command, **variables) as process:
            try:
                output = "".join(process.communicate(timeout=timeout))
            finally:
                process.kill()
        assert process.returncode == status, output
        return output

    def config(self, **keys: Any) -> Path:
        config = {
            "name": "tiny",
            "workloads": [{"file": str(ROOT / "configs/models/tiny.yaml")}],
            "strategies": ["wfbp"],
            "device": "cuda",
            "collective": "nccl",
            "ranks": [1],
            "compute": {"mode": "timed"},
            "iterations": {"block": 1, "max": 1},
        }
        path = self.directory / "config.yaml"
        path.write_text(json.dumps(config | keys))
        return path

    def run(self, *arguments: object, status: int = 0, **keywords: Any) -> str:
        variables = {name: keywords.pop(name) for name in list(keywords) if name.isupper()}
        config = self.config(**keywords)
        return self.call(self.program, "run", config, "--out", ".", *arguments, status=status, **variables)

    def result(self) -> dict[str, Any]:
        """Held to its schema."""
        result = json.loads((self.directory / "result.json").read_text())
        schema = json.loads((ROOT / "docs/schema/result.schema.json").read_text())
        schema["$defs"]["profile"] = json.loads((ROOT / "docs/schema/profile.schema.json").read_text())
        jsonschema.Draft202012Validator(schema).validate(result)
        return result

    def verified(self) -> set[tuple[str, str]]:
        return {(case["strategy"], case["compressor"]) for case in self.result()["cases"] if case["verified"]}

    def calls(self, rank: int) -> set[tuple[int, str]]:
        """GPU and name of what a rank called, under PTX_CALLS=."""
        lines = (self.directory / f"calls.{rank}").read_text().splitlines()
        return {(int(gpu), name) for gpu, name in (line.split(" ", 1) for line in lines)}

    def page(self) -> str:
        self.call(
            sys.executable,
            "-m",
            "mergewise_report",
            "html",
            "result.json",
            "-o",
            "report.html",
            PYTHONPATH=str(ROOT / "reports"),
        )
        return (self.directory / "report.html").read_text()

    def compressors(self) -> list[str]:
        listed = json.loads(self.call(self.program, "list", "compressors", "--format", "json"))
        return [entry["id"] for entry in listed["compressors"]]


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    need_gpu_module(EMULATED_DIRECTORY.parent / "lib/mergewise_gpu.so")
    assert Machine.program.exists(), "run ci/setup.sh --tests and ci/build.sh release emulated"
    return Machine(tmp_path)


@pytest.fixture(scope="session")
def version():
    """The version of the NCCL under the hollow GPUs, such as (2, 28, 9)."""
    if platform.machine() != "x86_64":
        pytest.skip("the hollow GPUs rewrite x86-64 code")
    if not MODULE.exists():
        pytest.skip("the program was built without nvcc or NCCL")
    loaded = subprocess.run(["ldd", MODULE], env=os.environ | OTHER_NCCL, capture_output=True, text=True, check=True)
    library = re.search(r"libnccl\.so\.2 => (\S+)", loaded.stdout)[1]
    assert library.startswith(OTHER_NCCL.get("LD_LIBRARY_PATH", ""))
    for file in (library, MODULE):
        if ".symtab" not in subprocess.run(["readelf", "-S", file], capture_output=True, text=True, check=True).stdout:
            pytest.skip(f"the hollow GPUs need the symbols of {file}, which is stripped")
    allow_open_files()
    script = f"import ctypes as c; v = c.c_int(); c.CDLL({library!r}).ncclGetVersion(c.byref(v)); print(v.value)"
    code = int(subprocess.run(["python3", "-c", script], capture_output=True, text=True, check=True).stdout)
    return code // 10000, code // 100 % 100, code % 100
