# SPDX-License-Identifier: Apache-2.0
"""What `cmake --install` leaves serves another project, wherever it is moved."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from .conftest import SOURCE


def output_of(*command: str | Path) -> str:
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def prefix(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("installed")
    output_of("cmake", "--install", SOURCE / "build/release", "--prefix", folder / "first")
    return (folder / "first").rename(folder / "moved away")


@pytest.fixture(scope="module")
def consumer(prefix: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder in which tests/consumer was built."""
    build = tmp_path_factory.mktemp("consumer")
    output_of("cmake", "-S", SOURCE / "tests/consumer", "-B", build, "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}",
              "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON")
    output_of("cmake", "--build", build)
    return build


def test_a_consumer_plans_as_the_program_does(prefix: Path, consumer: Path) -> None:
    profile = SOURCE / "tests/golden/planner/edge_ddp_cap.json"
    ends, iteration = output_of(consumer / "plan_profile", profile, "optimal").splitlines()
    plan = json.loads(output_of(prefix / "bin/mergewise", "plan", "--profile", profile, "--strategy", "optimal",
                                "--format", "json"))
    assert [int(end) for end in ends.split()] == plan["groups"]
    assert float(iteration) == plan["iteration_ns"]


def test_our_warnings_and_sanitizers_do_not_reach_it(consumer: Path) -> None:
    (entry,) = json.loads((consumer / "compile_commands.json").read_text())
    assert [word for word in entry["command"].split() if word.startswith(("-W", "-fsanitize"))] == []


def test_the_package_has_five_targets_and_no_path_of_the_checkout(prefix: Path) -> None:
    text = "".join(file.read_text() for file in (prefix / "lib/cmake/mergewise").iterdir())
    assert set(re.findall(r"add_library\(mergewise::(\w+)", text)) == {"core", "config", "cost", "plan", "strategies"}
    assert str(SOURCE) not in text


def test_public_headers_include_only_public_headers(prefix: Path) -> None:
    root = prefix / "include/mergewise"
    included = {name for file in root.rglob("*.hpp") for name in re.findall(r'#include "(.+)"', file.read_text())}
    assert included
    assert [name for name in included if not (root / name).is_file()] == []


def test_the_program_knows_no_source_folder(prefix: Path) -> None:
    files = [prefix / "bin/mergewise", *prefix.glob("lib/*.so")]
    assert [file.name for file in files if bytes(SOURCE) + b"\0" in file.read_bytes()
            or bytes(SOURCE / "configs") in file.read_bytes()] == []
