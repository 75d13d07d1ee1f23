# SPDX-License-Identifier: Apache-2.0
"""Tests that mergewise_report and mergewise_track have no import cycles, between the packages or among modules."""

import ast
import graphlib
import os
import subprocess
import sys
from pathlib import Path

import pytest
from mergewise_report import cli

REPORTS = Path(__file__).parents[1]
MODULES = {
    ".".join(file.relative_to(REPORTS).with_suffix("").parts).removesuffix(".__init__"): file
    for package in ("mergewise_report", "mergewise_track")
    for file in (REPORTS / package).rglob("*.py")
}


def imports_of(module):
    """Includes the imports inside functions and those only for type checkers."""
    names = set()
    for node in ast.walk(ast.parse(MODULES[module].read_text("utf-8"))):
        if isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"{module} has a relative import"
            names |= {node.module, *(f"{node.module}.{alias.name}" for alias in node.names)}
    return names & MODULES.keys()


def test_the_report_package_does_not_import_the_tracking_package():
    assert "mergewise_report.outputs" in imports_of("mergewise_track.output")
    assert [
        (module, name)
        for module in MODULES
        if module.startswith("mergewise_report")
        for name in imports_of(module)
        if name.startswith("mergewise_track")
    ] == []


def test_no_modules_import_each_other():
    graphlib.TopologicalSorter({module: imports_of(module) for module in MODULES}).prepare()


@pytest.mark.parametrize(
    ("words", "code", "said"), [("history --help", 0, "baseline"), ("compare a b", 3, "a does not")]
)
def test_the_report_command_runs_tracking_commands_and_ignores_the_working_directory(tmp_path, words, code, said):
    (tmp_path / "argparse.py").write_text("raise SystemExit(99)")
    script = tmp_path / "bin/mergewise-report"
    script.parent.mkdir()
    script.write_text("import sys\nfrom mergewise_report.cli import main\nsys.exit(main())\n")
    done = subprocess.run(
        [sys.executable, script, *words.split()],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        env={**os.environ, "PYTHONPATH": str(REPORTS)},
        check=False,
    )
    assert done.returncode == code and said in done.stdout + done.stderr


def test_a_caller_in_python_gets_the_exit_code_of_a_tracking_command(tmp_path, capfd):
    assert cli.main(["compare", str(tmp_path / "a"), str(tmp_path / "b")]) == 3
    assert "does not exist" in capfd.readouterr().err
