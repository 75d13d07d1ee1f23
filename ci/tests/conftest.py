# SPDX-License-Identifier: Apache-2.0
"""A small repository with the project's own ci/ in it, where every check passes until a test seeds a fault."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

# The programs under test must not wrap their output. Importing readline, as pytest does, sets this behind os.environ.
os.environ.pop("COLUMNS", None)
os.unsetenv("COLUMNS")

SOURCE = Path(__file__).resolve().parents[2]
SPDX = "SPDX-License-Identifier: Apache-2.0"

HEADER = f"""// {SPDX}
// A thing.
#pragma once

#include <string>

namespace mergewise {{

[[nodiscard]] std::string name_of_thing();

}}  // namespace mergewise
"""

BODY = f"""// {SPDX}
#include "bench/core/thing.hpp"

namespace mergewise {{

std::string name_of_thing() {{ return "thing"; }}

}}  // namespace mergewise
"""

CMAKE = f"""# {SPDX}
cmake_minimum_required(VERSION 4.4)
project(small LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
include_directories(${{PROJECT_SOURCE_DIR}})
add_library(mergewise_core STATIC bench/core/thing.cpp)
"""

FILES = {
    "CMakeLists.txt": CMAKE,
    "bench/README.md": "The suite.\n",
    "bench/core/thing.hpp": HEADER,
    "bench/core/thing.cpp": BODY,
    "configs/README.md": "Configs.\n",
    "configs/good.yaml": "name: good\nranks: [4]\n",
    "configs/good.json": '{"name": "good"}\n',
    ".gitignore": "/build/\n/.venv/\n/.venv-torch\n__pycache__/\n",
}


class Repository:
    """A folder under git with helpers to change and check it."""

    def __init__(self, root):
        self.root = root

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def replace(self, name, old, new):
        text = (self.root / name).read_text()
        assert old in text
        self.write(name, text.replace(old, new))

    def commit(self):
        subprocess.run(["git", "add", "--all"], cwd=self.root, check=True)
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "--quiet",
                        "--no-gpg-sign", "--message=test"], cwd=self.root, check=True)

    def lint(self, *checks):
        return subprocess.run(["ci/lint.sh", *checks], cwd=self.root, capture_output=True, text=True,
                              env={**os.environ, "CCACHE_DIR": str(self.root.parent / "cache")})


@pytest.fixture
def repository(tmp_path):
    root = tmp_path / "repository"
    root.mkdir()
    small = Repository(root)
    for name, text in FILES.items():
        small.write(name, text)
    # The last one imports the packages of reports/, which this repository lacks.
    left_out = shutil.ignore_patterns("tests", "__pycache__", "figures")
    shutil.copytree(SOURCE / "ci", root / "ci", ignore=left_out)
    shutil.copytree(SOURCE / ".ci", root / ".ci")
    for name in (".clang-format", ".clang-tidy", "CMakePresets.json", "ruff.toml", "mypy.ini"):
        shutil.copy(SOURCE / name, root / name)
    (root / ".venv/bin").mkdir(parents=True)
    for name in (".venv/bin/ruff", ".venv/bin/mypy", ".venv-torch"):
        (root / name).symlink_to(SOURCE / name)
    subprocess.run(["git", "init", "--quiet", "."], cwd=root, check=True)
    return small
