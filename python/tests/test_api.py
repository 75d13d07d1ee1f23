# SPDX-License-Identifier: Apache-2.0
"""Checks what `import mergewise` offers. The tests' own Python has no PyTorch, like that of a benchmark's user."""

import inspect
import logging
import pydoc
import re
import subprocess
import sys
from pathlib import Path

import mergewise
import mergewise_torch
import pytest
from mergewise_torch import output

ROOT = Path(__file__).resolve().parents[2]
FUNCTIONS = [
    mergewise.tune,
    mergewise.compress_gradients,
    mergewise.find_buckets,
    mergewise.compression,
    mergewise.defer_updates,
    mergewise_torch.load_plan,
]


@pytest.fixture(autouse=True)
def without_torch(monkeypatch):
    monkeypatch.setitem(sys.modules, "torch", None)


@pytest.mark.parametrize("package", [mergewise, mergewise_torch])
def test_dir_and_help_show_every_public_name(package):
    page = pydoc.render_doc(package, renderer=pydoc.plaintext)
    assert {"tune", "find_buckets", "compression", "Tuning", "CompressionState"} <= set(package.__all__)
    for name in set(package.__all__) - {"__version__"}:
        assert name in dir(package) and re.search(rf"^    (class )?{name}\(", page, re.MULTILINE), name
    assert (Path(package.__file__).parent / "py.typed").exists()
    assert not hasattr(package, "tuen")


@pytest.mark.parametrize("directory", ["python", "reports"])
def test_importing_never_imports_torch(tmp_path, directory):
    (tmp_path / "torch.py").write_text("raise SystemExit('torch was imported')")
    code = "import mergewise; from mergewise import tune, find_buckets, compression, Tuning, BucketError"
    subprocess.run([sys.executable, "-BSc", code], cwd=tmp_path, env={"PYTHONPATH": str(ROOT / directory)}, check=True)


@pytest.mark.parametrize(
    "name",
    [
        "tune",
        "compress_gradients",
        "find_buckets",
        "compression",
        "CompressionState",
        "MergedAllReduce",
        "defer_updates",
    ],
)
def test_a_call_without_pytorch_says_how_to_get_it(name):
    with pytest.raises(ImportError, match=f"{name} needs PyTorch.*pip install torch"):
        getattr(mergewise_torch, name)(object(), 1)


@pytest.mark.parametrize("function", FUNCTIONS)
def test_a_public_function_documents_every_parameter(function):
    arguments = re.search(r"Args:\n(.*)Returns:\n.*Raises:\n", inspect.getdoc(function), re.DOTALL)[1]
    assert re.findall(r"^    \**(\w+): ", arguments, re.MULTILINE) == list(inspect.signature(function).parameters)


@pytest.mark.parametrize(
    ("name", "base"),
    [
        ("BucketError", RuntimeError),
        ("CompressionError", RuntimeError),
        ("PlanError", ValueError),
        ("UnusedParameterError", RuntimeError),
    ],
)
def test_our_errors_share_a_base_and_keep_their_own(name, base):
    assert {mergewise.MergewiseError, base} <= set(getattr(mergewise_torch, name).__mro__)


def test_the_changelog_begins_with_this_release():
    newest_release = re.search(r"^## (\S+)", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE)[1]
    assert mergewise.__version__ == newest_release


@pytest.fixture
def logger(monkeypatch):
    logger = logging.getLogger("mergewise")
    monkeypatch.setattr(logger, "handlers", [])
    yield logger
    logger.setLevel(logging.NOTSET)


def test_messages_are_printed_until_the_logger_is_configured(logger, capsys):
    output.info("100 %s printed")
    assert capsys.readouterr().out == "mergewise: 100 %s printed\n"
    logger.addHandler(logging.StreamHandler(sys.stderr))
    output.info("100 %s logged")
    assert capsys.readouterr() == ("", "100 %s logged\n")


def test_a_level_silences_messages_or_sends_them_to_the_root_logger(logger, capsys, caplog):
    logger.setLevel(logging.WARNING)
    output.info("silenced")
    logger.setLevel(logging.INFO)
    output.info("logged")
    assert capsys.readouterr().out == "" and caplog.messages == ["logged"]


@pytest.mark.filterwarnings("error")
def test_a_warning_never_raises(capsys):
    output.warn("shown")
    assert capsys.readouterr().err == "mergewise: shown\n"
