# SPDX-License-Identifier: Apache-2.0
"""What a build compiles again after an edit, and in another checkout."""

import json
import os
import shlex
import subprocess
from pathlib import Path

import pytest

from .conftest import SOURCE

NAMES = [f"part {number}.cpp" for number in range(14)]


@pytest.fixture
def build(repository):
    """Builds a library in a subdirectory, and returns the names of its objects that were compiled."""
    for name in NAMES:
        repository.write(f"bench/parts/{name}", "")
    repository.write("bench/parts/CMakeLists.txt", "file(GLOB sources *.cpp)\nadd_library(parts ${sources})\n")
    repository.replace(
        "CMakeLists.txt",
        "add_library(mergewise_core STATIC bench/core/thing.cpp)",
        f"add_subdirectory(bench/parts)\ninclude([[{SOURCE}/cmake/MergewiseEditedSources.cmake]])",
    )
    repository.commit()

    def objects():
        return {(file.name, file.stat().st_mtime_ns) for file in repository.root.glob("build/release/bench/**/*.o")}

    def run(quick="ON", alone="ON"):
        before = objects()
        variables = {"MERGEWISE_QUICK_BUILD": quick, "MERGEWISE_EDITED_ALONE": alone}
        subprocess.run(["ci/build.sh"], cwd=repository.root, check=True, env=os.environ | variables)
        return {name.split(".")[0] for name, _ in objects() - before}

    assert run() == {"unity_0_cxx"}
    return run


def test_by_default_a_build_is_the_same_before_and_after_a_commit(repository, build):
    repository.write(f"bench/parts/{NAMES[3]}", "int first;\n")
    assert build(alone="") == {"unity_0_cxx"}
    repository.commit()
    assert build(alone="") == set()


def test_an_edited_source_is_compiled_alone_until_it_is_committed(repository, build):
    repository.write(f"bench/parts/{NAMES[3]}", "int first;\n")
    repository.write("bench/parts/new.cpp", "")
    (repository.root / "bench/parts" / NAMES[4]).unlink()
    assert build() == {"unity_0_cxx", "part_3", "new"}
    repository.write(f"bench/parts/{NAMES[3]}", "int second;\n")
    assert build() == {"part_3"}
    repository.commit()
    assert build() == {"unity_0_cxx"}


def test_only_the_latest_edits_leave_their_unit_and_only_in_a_quick_build(repository, build):
    for number, name in enumerate(NAMES):
        file = repository.write(f"bench/parts/{name}", "\n")
        if number in (5, 6):
            os.utime(file, (1, 1))
    assert build(quick="OFF") == {"unity_0_cxx"}
    assert build() == {"unity_0_cxx", *(f"part_{number}" for number in range(14) if number not in (5, 6))}


def test_only_two_small_sources_are_compiled_with_the_path_of_the_checkout():
    """The compiler cache makes other arguments relative, but no definition."""
    commands = json.loads((SOURCE / "build/release/compile_commands.json").read_text())
    assert {
        Path(entry["file"]).name
        for entry in commands
        for word in shlex.split(entry["command"])
        if word.startswith("-D") and f'"{SOURCE}' in word
    } == {"paths.cpp", "source_directory.cpp"}
