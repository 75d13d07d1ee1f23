# SPDX-License-Identifier: Apache-2.0
"""Checks that a directory of C++ tests cannot drop out of the sanitizers' lists in ci/test.sh unnoticed."""

import re

from .conftest import SOURCE

# These need CUDA or NVTX, or test pure computations that the sanitized binary also runs.
NOT_SANITIZED = {
    "contract/strategies",
    "unit/config",
    "unit/core",
    "unit/cost",
    "unit/plan",
    "unit/stats",
    "unit/strategies",
    "unit/result",
    "unit/runtime/activity",
    "unit/runtime/nvtx",
    "unit/emulation/ptx",
}


def test_every_directory_of_cpp_tests_is_sanitized_or_named_here() -> None:
    lists = dict(re.findall(r'\[(asan|asan_long|tsan)\]="([^"]+)"', (SOURCE / "ci/test.sh").read_text()))
    tests = SOURCE / "tests"
    directories = {
        file.parent.relative_to(tests).as_posix()
        for file in tests.rglob("CMakeLists.txt")
        if "mergewise_test(" in file.read_text() and file.parent.name != "cuda"
    } | {"multirank"}
    assert {*lists["asan"].split(), *lists["asan_long"].split()} == directories - NOT_SANITIZED
    assert set(lists["tsan"].split()) < directories
