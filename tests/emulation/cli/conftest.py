# SPDX-License-Identifier: Apache-2.0
"""Fixtures that run the `mergewise` binary on the emulated GPUs of tests/emulation/ptx."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import jsonschema
import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "support"))
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "cli"))
from needs import BUILD, need_gpu_module

ROOT = Path(__file__).resolve().parents[3]
EMULATED_DIRECTORY = Path(os.environ.get("MERGEWISE_EMULATED_BUILD", BUILD), "emulated")


class Machine:
    """Runs commands in a directory of its own. Keywords in capitals are variables, others are keys of the config."""

    program = EMULATED_DIRECTORY / "bin/mergewise"

    def __init__(self, directory: Path) -> None:
        self.directory = directory

    def start(self, *command: object, **variables: str) -> subprocess.Popen[str]:
        kept = {name: value for name, value in os.environ.items() if name.startswith(("PATH", "PTX_", "OPENBLAS_"))}
        kept["MERGEWISE_REPORT"] = "off"
        return subprocess.Popen(list(map(str, command)), cwd=self.directory, env=kept | variables, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def call(self, *command: object, status: int = 0, **variables: str) -> str:
        """All that it printed."""
        with self.start(*command, **variables) as process:
            try:
                output = "".join(process.communicate(timeout=600))
            finally:
                process.kill()
        assert process.returncode == status, output
        return output

    def config(self, **keys: Any) -> Path:
        config = {"name": "tiny", "workloads": [{"file": str(ROOT / "configs/models/tiny.yaml")}],
                  "strategies": ["wfbp"], "device": "cuda", "collective": "nccl", "iterations": {"block": 1, "max": 1}}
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
        self.call(sys.executable, "-m", "mergewise_report", "html", "result.json", "-o", "report.html",
                  PYTHONPATH=str(ROOT / "reports"))
        return (self.directory / "report.html").read_text()

    def compressors(self) -> list[str]:
        listed = json.loads(self.call(self.program, "list", "compressors", "--format", "json"))
        return [entry["id"] for entry in listed["compressors"]]


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    need_gpu_module(EMULATED_DIRECTORY.parent / "lib/mergewise_gpu.so")
    assert Machine.program.exists(), "run ci/setup.sh --tests and ci/build.sh release emulated"
    return Machine(tmp_path)
