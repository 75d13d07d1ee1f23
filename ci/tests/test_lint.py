# SPDX-License-Identifier: Apache-2.0
"""Every check of ci/lint.sh passes on a clean tree and fails, naming the file, on one seeded fault."""

import shutil

import pytest

# Written in two pieces, so that the checks do not find them here.
MISSPELT = "t" + "eh"
MACHINE_PATH = "/ho" + "me/alice/x"
SPDX = "SPDX-License-" + "Identifier: Apache-2.0"

# check -> (file, what it becomes from its present text)
FAULTS = {
    "whitespace": ("bench/core/thing.cpp", lambda text: text.replace("mergewise {\n", "mergewise { \n", 1)),
    "whitespace (tab)": ("configs/good.json", lambda text: "{\n\t\"a\": 1}\n"),
    "whitespace (no line feed)": ("configs/README.md", lambda text: "Configs."),
    "spdx": ("bench/core/thing.hpp", lambda text: text.replace(SPDX, "A licence")),
    "paths": ("configs/good.yaml", lambda text: f"{text}file: {MACHINE_PATH}\n"),
    "configs (JSON)": ("configs/good.json", lambda text: '{"name": }\n'),
    "configs (JSON, key twice)": ("configs/good.json", lambda text: '{"a": 1, "a": 2}\n'),
    "configs (YAML)": ("configs/good.yaml", lambda text: "name: [\n"),
    "configs (YAML, key twice)": ("configs/good.yaml", lambda text: "name: a\nname: b\n"),
    "readmes": ("bench/README.md", lambda text: None),
    "layers": ("bench/core/thing.cpp", lambda text: f'#include "bench/plan/plan.hpp"\n{text}'),
    "layers (source)": ("bench/core/thing.hpp", lambda text: f'{text}#include "bench/core/thing.cpp"\n'),
    "spelling": ("configs/README.md", lambda text: f"{MISSPELT} configs.\n"),
    "shell": ("ci/bad.sh", lambda text: f"#!/usr/bin/env bash\n# {SPDX}\nrm $1\n"),
    "format": ("bench/core/thing.cpp", lambda text: text.replace("  return", "return").replace("{ return", "{return")),
    "ruff": ("ci/new.py", lambda text: "import os\n"),
    "ruff (format)": ("ci/new.py", lambda text: "SIZES = [ 1,2 ]\n"),
    "ruff (test)": ("tests/test_new.py", lambda text: "import os\n"),
    "mypy": ("ci/new.py", lambda text: "def half(x):\n    return x / 2\n"),
    "layers (Python)": ("python/mergewise_torch/unheard_of.py", lambda text: "import os\n"),
    "headers": ("bench/core/thing.hpp", lambda text: text.replace("#include <string>\n\n", "")),
    "tidy (name)": ("bench/core/thing.cpp", lambda text: text.replace("{ return", "{\n  int Bad = 1;\n  (void)Bad;\n  return")),
    "tidy (fault)": ("bench/core/thing.cpp",
                     lambda text: text.replace("{ return", '{\n  const std::string s = "a";\n  return s + std::string("b", 900);\n  return')),
    "tidy (header)": ("bench/core/thing.hpp", lambda text: text.replace("name_of_thing();", "name_of_thing();\nusing namespace std;")),
    "tidy (compiler)": ("bench/core/thing.cpp", lambda text: text.replace("return", "return nothing +")),
}


def test_clean_tree_passes(repository):
    done = repository.lint()
    assert done.returncode == 0, done.stdout + done.stderr
    assert "lint: all fine" in done.stdout


@pytest.mark.parametrize("fault", FAULTS)
def test_fault_fails_and_names_the_file(repository, fault):
    name, change = FAULTS[fault]
    path = repository.root / name
    text = change(path.read_text() if path.exists() else "")
    if text is None:
        path.unlink()
    else:
        repository.write(name, text)
    check = fault.split()[0]
    done = repository.lint(check)
    assert done.returncode == 1, done.stdout + done.stderr
    where = name.removesuffix("/README.md") if check == "readmes" else name
    assert f"{where}:" in done.stdout + done.stderr
    assert done.stdout.endswith(f"lint: FAILED: {check}\n")


def test_every_check_has_a_fault(repository):
    listed = repository.lint("--list").stdout.split()
    assert set(listed) - {fault.split()[0] for fault in FAULTS} == {"size"}


def test_older_python_is_outside_both_checks_and_tests_need_no_types(repository):
    repository.write("reports/mergewise_report/cli.py", "import os\ndef half(x): return x / 2\n")
    for name in ("tests/cli/test_new.py", "reports/tests/test_new.py"):
        repository.write(name, "def half(x):\n    return x / 2\n")
    done = repository.lint("ruff", "mypy")
    assert done.returncode == 0 and "NOT CHECKED" not in done.stdout, done.stdout + done.stderr


def test_mypy_sees_pytorch_or_says_that_it_does_not(repository, monkeypatch):
    repository.write("ci/new.py", "import torch\n\nSIZE: str = torch.zeros(3).numel()\n")
    done = repository.lint("mypy")
    assert done.returncode == 1 and "ci/new.py:3: error: Incompatible types" in done.stdout, done.stdout + done.stderr
    monkeypatch.setenv("MERGEWISE_NEW_TORCH_PYTHON", "nowhere/python")
    monkeypatch.delenv("CI", raising=False)
    done = repository.lint("mypy")
    assert done.returncode == 0 and "NOT CHECKED" in done.stdout and "without PyTorch's types" in done.stderr
    monkeypatch.setenv("CI", "true")
    assert repository.lint("mypy").returncode == 1


def test_what_is_precompiled_for_some_headers_hides_no_missing_include_of_another(repository):
    for name in ("a", "b", "d"):
        repository.write(f"bench/core/{name}.hpp", "#include <string>\n#include <vector>\nstd::vector<int> all();\n")
    repository.write("bench/core/c.hpp", "#include <string>\nstd::vector<int> all();\n")
    done = repository.lint("headers")
    assert done.returncode == 1
    assert {line.split(":")[0] for line in done.stdout.splitlines() if "error:" in line} == {"bench/core/c.hpp"}


def test_cuda_headers_are_checked_with_the_toolkit_or_reported_as_unchecked(repository, monkeypatch, tmp_path):
    repository.write("bench/core/gpu.hpp", "#include <cuda_of_this_test.h>\nStream first();\n")
    toolkit = tmp_path / "toolkit"
    monkeypatch.setenv("CUDACXX", str(toolkit / "bin/nvcc"))
    monkeypatch.delenv("CI", raising=False)
    done = repository.lint("headers")
    assert done.returncode == 0 and "NOT CHECKED" in done.stdout and "1 of the headers need nvcc" in done.stderr
    monkeypatch.setenv("CI", "true")
    assert repository.lint("headers").returncode == 1

    for name in ("bin", "targets/linux/include"):
        (toolkit / name).mkdir(parents=True)
    (toolkit / "bin/nvcc").touch(0o755)
    (toolkit / "targets/linux/include/cuda_of_this_test.h").write_text("struct Stream;\n")
    done = repository.lint("headers")
    assert done.returncode == 0, done.stdout + done.stderr


def test_size_is_said_but_does_not_fail(repository):
    repository.write("bench/core/long.hpp", f"// {SPDX}\n" + "// line\n" * 400)
    done = repository.lint("size")
    assert done.returncode == 0
    assert "bench/core/long.hpp:1: 401 lines" in done.stdout


def test_tidy_remembers_what_passed_and_looks_again_when_a_header_changes(repository):
    assert repository.lint("tidy").returncode == 0
    cache = repository.root.parent / "cache/mergewise-lint"
    records = set(cache.iterdir())
    assert records
    shutil.rmtree(repository.root / "build")
    repository.root = repository.root.rename(repository.root.with_name("another_checkout"))
    assert repository.lint("tidy").returncode == 0
    assert set(cache.iterdir()) == records
    repository.replace("bench/core/thing.hpp", "name_of_thing();", "name_of_thing();\nvoid Bad();")
    assert repository.lint("tidy").returncode == 1
    assert repository.lint("tidy").returncode == 1, "what failed is not remembered"


def test_all_checks_run_before_the_verdict(repository):
    repository.write("configs/good.json", "{")
    repository.write("configs/README.md", "Configs. \n")
    done = repository.lint("whitespace", "configs", "layers")
    assert "lint: layers     ok" in done.stdout
    assert done.stdout.endswith("lint: FAILED: whitespace configs\n")


def test_unknown_check_is_a_usage_error(repository):
    done = repository.lint("nothing")
    assert done.returncode == 2
    assert "whitespace" in done.stderr
