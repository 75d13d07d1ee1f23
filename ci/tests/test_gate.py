# SPDX-License-Identifier: Apache-2.0
"""ci/gate.py finds what its list lacks, and names the listed tests of the second tier."""

import os
import shutil
import subprocess
import sys

import pytest

from .conftest import SOURCE

FILES = {
    "ci/gate.toml": """
[commands]
plan = ["tests/cli/test_a.py::test_plan"]
"history add" = ["tests/cli/test_a.py::test_add"]
[python]
tune = ["tests/torch/test_b.py"]
""",
    "mergewise": """#!/bin/sh
case "$*" in
  --help) printf 'Commands:\\n  plan  Plans\\n  history  Stores\\n' ;;
  'history --help') printf 'Commands:\\n  add  Adds\\n' ;;
esac
""",
    "python/mergewise/__init__.py": '__version__ = "1"\n__all__ = ["__version__"]\n',
    "python/mergewise_torch/__init__.py": 'tune = fuse = print\nFailure = OSError\n__all__ = ["tune", "Failure"]\n',
    "tests/cli/test_a.py": """import pytest
def test_plan(): pass
@pytest.mark.slow
def test_plan_long(): pass
@pytest.mark.extended
def test_add(): pass
""",
    "tests/torch/test_b.py": """import pytest
@pytest.mark.parametrize("case", ["a b", pytest.param("c", marks=pytest.mark.nightly)])
def test_tune(case): pass
""",
}


@pytest.fixture
def check(repository):
    for name, text in FILES.items():
        repository.write(name, text).chmod(0o755)
    shutil.copy(SOURCE / "pytest.ini", repository.root)
    return lambda: subprocess.run(
        [sys.executable, "ci/gate.py"],
        cwd=repository.root,
        capture_output=True,
        text=True,
        env={**os.environ, "MERGEWISE_PROGRAM": str(repository.root / "mergewise")},
    )


def test_the_sample_has_the_listed_tests_of_the_second_tier_only(check):
    done = check()
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.splitlines() == ["tests/cli/test_a.py::test_add", "tests/torch/test_b.py::test_tune[a b]"]


@pytest.mark.parametrize(
    ("file", "old", "new", "said"),
    [
        ("mergewise", "Plans", "Plans\\n  fuse  Fuses", "`fuse` has no test in the gate: list one under [commands]"),
        ("mergewise", "Adds", "Adds\\n  drop  Drops", "`history drop` has no test"),
        ("mergewise", "  plan  Plans\\n", "", "`plan`, which the product does not have"),
        ("python/mergewise_torch/__init__.py", '"tune"', '"tune", "fuse"', "`fuse` has no test in the gate"),
        ("ci/gate.toml", '"tests/torch/test_b.py"', "", "`tune` has no test"),
        ("ci/gate.toml", "test_b.py", "test_c.py", "there is no test tests/torch/test_c.py"),
        (
            "ci/gate.toml",
            "test_b.py",
            "test_b.py::test_tune[a]",
            "there is no test tests/torch/test_b.py::test_tune[a]",
        ),
        ("ci/gate.toml", "[python]", "[python", "line 5"),
        ("tests/cli/test_a.py", "test_plan(", "test_plans(", "there is no test tests/cli/test_a.py::test_plan:"),
        ("tests/cli/test_a.py", "extended", "nightly", "test_add runs only nightly"),
        ("tests/cli/test_a.py", "import pytest", "import nothing", "No module named 'nothing'"),
    ],
)
def test_a_gap_in_the_list_fails_and_is_named(repository, check, file, old, new, said):
    repository.replace(file, old, new)
    done = check()
    assert (done.returncode, done.stdout) == (1, "")
    assert said in done.stderr and done.stderr.count("ci/gate.toml: ") == 1
